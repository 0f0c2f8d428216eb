// Tests final cancellations, and the kit's warning of a handler that swallows a cancellation.
import assert from 'node:assert/strict'
import { after, test, type TestContext } from 'node:test'
import * as pawl from '../dist/esm/index.js'
import { testKit } from '../dist/esm/testing.js'
import { recorder, work } from './support.js'

const logger = recorder()
const kit = await testKit(undefined, { serve: [], logger })
after(() => kit.close())

const ledger: string[] = []
const entry = (name: string, options = {}) => pawl.step(name, options, () => void ledger.push(name))
const [release, fallback, cleanUp] = [entry('release'), entry('fallback'), entry('clean_up')]
const reserve = entry('reserve', { compensation: release })
const charge = pawl.step('charge', (): null => assert.fail('the provider is down'))
let count = 0

/** Starts an order whose charge keeps failing. The handler receives the error of a cancellation. */
async function start(t: TestContext, handler: (error: unknown) => unknown, declare = pawl.durableFn) {
  const order = declare(`order_${++count}`, async () => {
    await reserve()
    await charge().catch(handler)
  })
  ledger.length = logger.lines.length = 0
  await work(t, { serve: [order, reserve, release, charge, fallback, cleanUp] }).ready
  const run = await kit.start(order, undefined)
  await kit.advance(0)
  return run
}

test('after a final cancellation, only shielded calls run, and a return compensates', async (t) => {
  const run = await start(t, async () => {
    await fallback().catch(() => {})
    await pawl.shield(cleanUp)
  })
  await run.cancel({ final: true })
  await assert.rejects(run.result(), { status: 'TERMINATED' })
  assert.deepEqual([ledger, (await run.get()).canceled], [['reserve', 'clean_up', 'release'], true])
})

test('a bulk cancellation can be final', async (t) => {
  const run = await start(t, () => fallback())
  assert.equal((await kit.client.bulk('cancel', [run.id], { final: true })).size, 0)
  await assert.rejects(run.result(), { status: 'TERMINATED' })
  assert.deepEqual(ledger, ['reserve', 'release'])
})

test('a function continues after a plain cancellation, and the kit warns with the line', async (t) => {
  const run = await start(t, () => fallback())
  assert.equal((await run.get()).caughtCancellations, undefined)
  await run.cancel()
  await run.result()
  assert.deepEqual([ledger, (await run.get()).caughtCancellations], [['reserve', 'fallback'], 1])
  assert.equal(logger.lines.length, 1)
  assert.match(logger.lines.join(), /cancellation of charge .* calls fallback at final-cancellation.test.js:\d+;/)
})

const rethrow = (error: unknown) => Promise.reject(error)
const handlers: [behaviour: string, warns: boolean, (error: unknown) => unknown, declare?: typeof pawl.durableFn][] = [
  ['returns', true, () => {}],
  [
    'treats every CallError as a failure',
    true,
    (error) => (error instanceof pawl.CallError ? fallback() : rethrow(error)),
  ],
  ['tests for Canceled', false, (error) => error instanceof pawl.Canceled && fallback()],
  ['calls pawl.canceled', false, () => pawl.canceled() && fallback()],
  ['handles only StepFailed', false, (error) => (error instanceof pawl.StepFailed ? fallback() : rethrow(error))],
  ['shields its clean-up', false, (error) => pawl.shield(cleanUp).then(() => rethrow(error))],
  ['is classic', false, () => fallback(), pawl.fn],
]

for (const [behaviour, warns, handler, declare] of handlers) {
  test(`the kit ${warns ? 'warns' : 'does not warn'} of a handler that ${behaviour}`, async (t) => {
    const run = await start(t, handler, declare)
    await run.cancel()
    await run.result().catch((error: unknown) => assert.ok(error instanceof pawl.ExecutionFailed))
    assert.equal(logger.lines.filter((line) => line.includes('without testing for it')).length, Number(warns))
  })
}

test('explore warns of a swallowed cancellation, and passes', async (t) => {
  const careless = pawl.durableFn('careless', () => pawl.sleep('1h').catch(() => {}))
  await work(t, { serve: [careless] }).ready
  await kit.explore(careless, undefined, { check() {} })
  assert.match(logger.lines.join(), /careless: .* returns from the code that is declared at .*final-cancellation/)
})
