import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as pawl from '../dist/esm/index.js'
import { testKit } from '../dist/esm/testing.js'
import { recorder } from './support.js'

const keys: string[] = []
const charge = pawl.step('charge', (cents: number) => keys.push(pawl.attempt().idempotencyKey) && cents)
const renew = pawl.fn('renew', async (cents: number) => {
  pawl.setState({ stage: 'trial' })
  await pawl.sleep('30 days')
  pawl.setState({ stage: 'paying' })
  return charge(cents)
})
const unstable = pawl.fn('unstable', async () => charge(Math.random()))
const logger = recorder()

test('the kit skips time, and mocks a step that is retried', async (t) => {
  const kit = await testKit(t, { logger })
  const inputs: number[] = kit.mock(charge, () => (inputs.length < 3 ? Promise.reject(new Error('down')) : 1))
  const run = await kit.start(renew, 500)
  await kit.advance('29 days')
  assert.deepEqual(await run.state(), { stage: 'trial' })
  assert.equal(await run.result(), 1)
  assert.deepEqual(inputs, [500, 500, 500])
})

test('a step runs again with the same key after a crash and a failover', async (t) => {
  const kit = await testKit(t, { logger, nodes: 3 })
  keys.length = 0
  kit.crashAfter(charge)
  const run = await kit.start(renew, 500)
  await kit.killLeader()
  assert.equal(await run.result(), 500)
  assert.deepEqual(keys, [keys[0], keys[0]])
})

test('the kit reports unrecorded values, endless waits and crashes that never happened', async () => {
  const forever = pawl.fn('forever', () => pawl.waitFor('never'))
  const kit = await testKit(undefined, { logger })
  try {
    await assert.rejects(
      kit.run(unstable, undefined),
      /not deterministic: the replay calls charge with other arguments.*: input.result has .+, but the previous run has/,
    )
    await assert.rejects(kit.run(forever, undefined), /never/)
    kit.crashAfter(charge)
  } finally {
    await assert.rejects(kit.close(), /the crash after charge never happened/)
  }
  await assert.rejects(testKit(undefined, { binary: './missing' }), /set PAWL_BINARY/)
})

test('the kit skips time over a debounce, a Retry-After, a rate and an open breaker', async (t) => {
  const pay = pawl.fn('pay', (cents: number) => charge(cents))
  const kit = await testKit(t, { logger })
  const circuitBreaker = { failures: 1, of: 1, openSeconds: 3600, maxOpenSeconds: 3600 }
  const rules = { rate: { limit: 1, seconds: 600 }, circuitBreaker, retryAfter: { maxSeconds: 86400 } }
  await kit.client.apply({ policy: 'bank', taskTypes: ['charge'], ...rules })
  await kit.client.apply({ policy: 'bursts', workflows: ['pay'], debounce: { seconds: 600 } })
  const errors = [new pawl.RetryAfter('5 hours'), new Error('down')]
  const inputs = kit.mock(charge, (cents) => (errors.length ? Promise.reject(errors.shift()) : cents))
  const run = await kit.start(pay, 5)
  for (const [calls, time] of (['9m', '4h', '90m'] as const).entries()) {
    await kit.advance(time)
    assert.equal(inputs.length, calls)
  }
  assert.equal(await run.result(), 5)
  assert.equal(await kit.run(pay, 6), 6)
})
