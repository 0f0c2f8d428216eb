import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as pawl from '../dist/esm/index.js'
import { cluster, until, work } from './support.js'

const { address, control, client } = await cluster(3)

const staged = pawl.durableFn('staged', async (round: number) => {
  pawl.setState({ round, link: null })
  const command = await pawl.waitFor<string>('go')
  if (command === 'continue') pawl.continueWith(round + 1)
  if (command !== 'publish') return
  pawl.setState({ link: `pay/${round}` })
  await pawl.waitFor('go')
})

test('a wait for state continues across a failover and continueWith', async (t) => {
  work(t, { address, serve: [staged] })
  const run = await client.start(staged, 0)
  const link = run.waitForState('link')
  assert.equal(await run.waitForState('round'), 0)
  assert.ok((await fetch(`${control}/failover`, { method: 'POST' })).ok)
  await run.signal('go', 'continue')
  await until(async () => (await run.state()).round === 1)
  await run.signal('go', 'publish')
  assert.equal(await link, 'pay/1')
})

test('a wait for state ends with the execution or the timeout', async (t) => {
  work(t, { address, serve: [staged] })
  const [completed, terminated] = await Promise.all([client.start(staged, 7), client.start(staged, 7)])
  const signal = AbortSignal.timeout(100)
  await assert.rejects(completed.waitForState('toString', { signal }), (error) => error === signal.reason)
  await Promise.all([
    assert.rejects(completed.waitForState('link'), { code: 'conflict', message: /without the state value 'link'/ }),
    assert.rejects(terminated.waitForState('link'), pawl.ExecutionFailed),
    completed.signal('go', 'end'),
    terminated.terminate(),
  ])
  assert.equal(await completed.waitForState('round'), 7)
})

test('a timeout reports the stall', async (t) => {
  const stalling = pawl.durableFn('stalling', async () => {
    throw new TypeError('typo')
  })
  work(t, { address, serve: [stalling] })
  const run = await client.start(stalling, undefined, { key: 'once' })
  await until(async () => (await run.get()).stalled)
  const waits = [
    (signal: AbortSignal) => run.result({ signal }),
    (signal: AbortSignal) => run.waitForState('link', { signal }),
    (signal: AbortSignal) => client.run(stalling, undefined, { key: 'once', ifExists: 'return-existing', signal }),
  ]
  for (const wait of waits) {
    let error: unknown
    // The look-up is best effort, so a busy machine may miss one.
    await until(async () => {
      error = await wait(AbortSignal.timeout(300)).catch((thrown: unknown) => thrown)
      return error instanceof DOMException && 'stallReason' in error
    })
    const message = new RegExp(`typo.*pawl execution why ${run.id}`, 's')
    await assert.rejects(Promise.reject(error), { name: 'TimeoutError', message, stallReason: /typo/ })
  }
})
