// Covers signals that do not fit the schema of a forward-only function.
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { z } from 'zod'
import * as pawl from '../dist/esm/index.js'
import { resolveWhenIdle, type Run, Site, untilReason, untilStall } from './releases.js'

type Handler = (error: unknown) => unknown

const unhandled: Handler = (error) => Promise.reject(error)
const refund = pawl.step('refund', () => {})

/** Returns code that sums the lengths of its signals. handle receives the error of a wait. */
function shipping(schema: z.ZodType, handle = unhandled): pawl.Declaration[] {
  const main = pawl.durableFn('shipping', async (waits: number) => {
    let sum = 0
    try {
      for (let i = 0; i < waits; i++) sum += String(await pawl.waitFor('shipped', { schema, timeout: '6h' })).length
    } catch (error) {
      return handle(error)
    }
    return sum
  })
  return [main, refund]
}

/** Starts code that expects a number, and sends it a text with a key. */
async function unreadableShipment(t: TestContext, waits: number, code = shipping(z.number())) {
  const site = await Site.open(t)
  await site.deploy(...code)
  const run = await site.client.start(pawl.remoteFn('shipping'), waits)
  await run.signal('shipped', 'P7', { key: 'k' })
  assert.match((await untilReason(run, 'unreadable_signal')).text, /1 signal named "shipped".*expected number/)
  return { site, run }
}

test('a fix receives each unreadable signal once', async (t) => {
  const { site, run } = await unreadableShipment(t, 3)
  await run.signal('shipped', 'P7', { key: 'k' })
  await run.signal('shipped', 'P88')
  await site.skip('1h')
  await site.deploy(...shipping(z.string()))
  await resolveWhenIdle(run, 'shipped', 'again')
  await run.signal('shipped', 'P7', { key: 'k' })
  await run.signal('shipped', 'P999')
  assert.equal(await run.result(), 9)
  assert.ok((await run.why()).every(({ kind }) => kind !== 'unreadable_signal'))
})

test('a valid signal ends a wait that keeps an unreadable one', async (t) => {
  const { run } = await unreadableShipment(t, 1)
  await run.signal('shipped', 1234, { key: 'k' })
  assert.equal(await run.result(), 4)
})

const endings: Record<string, [act: (site: Site, run: Run) => Promise<void>, want: RegExp]> = {
  fix: [(site, run) => site.deploy(...shipping(z.string())).then(() => run.retry()), /^2$/],
  'valid signal': [(_, run) => run.signal('shipped', 1234), /^4$/],
  decision: [(_, run) => resolveWhenIdle(run, 'shipped', { error: '' }), /arrived in time/],
  cancellation: [(_, run) => run.cancel(), /canceled/i],
}

for (const [name, [act, want]] of Object.entries(endings)) {
  test(`the timeout of a wait with an unreadable signal stalls until a ${name}`, async (t) => {
    const { site, run } = await unreadableShipment(t, 1)
    await site.skip('7h')
    await untilStall(run, /cannot read the signal "shipped"/)
    await act(site, run)
    assert.match(await run.result().then(String, String), want)
  })
}

/** These programs of release 0.6.0 expect invalid signals, and must end as before. */
const handlers: Record<string, [handle: Handler, want: RegExp]> = {
  'catches the timeout': [(error) => (error instanceof pawl.TimedOut ? -1 : unhandled(error)), /^-1$/],
  'catches BadSignal': [() => -1, /^-1$/],
  'converts the timeout to Terminal': [
    (cause) => unhandled(cause instanceof pawl.TimedOut ? new pawl.Terminal('not shipped', { cause }) : cause),
    /not shipped/,
  ],
}

for (const [name, [handle, want]] of Object.entries(handlers)) {
  test(`a function that ${name} ends, and why lists the signal`, async (t) => {
    const { site, run } = await unreadableShipment(t, 1, shipping(z.number(), handle))
    await site.skip('7h')
    assert.match(await run.result().then(String, String), want)
    await untilReason(run, 'unreadable_signal')
  })
}

test('a timeout fails a function that has made an effect since, even in another branch', async (t) => {
  const main = pawl.durableFn('shipping', async () => {
    try {
      await pawl.spawn(() => pawl.waitFor('shipped', { schema: z.number(), timeout: '6h' }))
    } catch (error) {
      if (error instanceof pawl.TimedOut) await refund()
      throw error
    }
  })
  const { site, run } = await unreadableShipment(t, 1, [main, refund])
  await site.skip('7h')
  await assert.rejects(run.result(), /arrived in time/)
})
