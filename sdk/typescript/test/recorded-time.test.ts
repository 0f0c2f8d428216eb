// Tests the clock of forward-only functions.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { Activation } from '../dist/esm/activation.js'
import { DrainItem_Status } from '../dist/esm/gen/drain_pb.js'
import * as pawl from '../dist/esm/index.js'
import { spec } from '../dist/esm/spec.js'
import { testKit } from '../dist/esm/testing.js'
import { gate, productionHooks, recorder, work } from './support.js'

const NativeDate = Date
const realNow = Date.now
const charge = pawl.step('charge', (amount: number) => amount)
const rental = pawl.durableFn('rental', async () => {
  const start = Date.now()
  await pawl.waitFor('returned')
  return charge(Math.floor((Date.now() - start) / 3_600_000))
})
const { now } = Date
class Stamp extends Date {}
const late = await import('./date-helpers.js')

const kit = await testKit(undefined, { serve: [], logger: recorder() })
after(() => kit.close())
const isRecent = (millis: number) => Math.abs(millis - realNow()) < 60_000

test('a rental is billed for the time that it has waited', async (t) => {
  work(t, { serve: [rental, charge] })
  const run = await kit.start(rental, undefined)
  await kit.advance('1230m')
  await run.signal('returned')
  assert.equal(await run.result(), 20)
})

test('all forms of Date agree, and other code keeps the system clock', async (t) => {
  const step = pawl.step('clock', () => Date.now())
  const inline = pawl.inlineStep<number>('inline_clock')
  const classic = pawl.fn('classic', () => isRecent(now()))
  const format = new Intl.DateTimeFormat('en', { dateStyle: 'full' })
  const forms = pawl.durableFn('forms', async () => {
    await pawl.sleep('30 days')
    const [time, date, stamp] = [Date.now(), new Date(), new Stamp()]
    assert.ok(!isRecent(time) && Math.abs(Number(pawl.now()) - time) < 60_000)
    assert.deepEqual([+date, +stamp, now(), NativeDate.now(), +new Date(5)], [time, time, time, time, 5])
    assert.deepEqual([Date(), format.format()], [String(date), format.format(time)])
    assert.deepEqual(format.formatToParts(), format.formatToParts(time))
    assert.ok(date instanceof NativeDate && stamp instanceof Stamp && stamp instanceof Date)
    assert.ok(new NativeDate(0) instanceof Date && date.constructor === Date && !(date instanceof Stamp))
    return [isRecent(await step()), isRecent(await inline(() => +new Date())), await classic()]
  })
  work(t, { serve: [forms, step, inline, classic] })
  assert.deepEqual(await kit.run(forms, undefined), [true, true, true])
  assert.ok(isRecent(Date.now()) && isRecent(+new Stamp()))
})

test('the helpers of a later module recognize a date', async (t) => {
  const recognize = () => [...late.recognize(new Date()), late.clone({ at: new Date() }).at instanceof Date]
  const compares = pawl.durableFn('compares', recognize)
  work(t, { serve: [compares] })
  const expected = Array<boolean>(8).fill(true)
  assert.deepEqual([await kit.run(compares, undefined), recognize()], [expected, expected])
})

test('the subclasses and aliases of a later module read recorded time', async (t) => {
  const read = () => {
    const Copy = new Date(0).constructor as DateConstructor
    return [new late.LateStamp(), new late.LateClock(), new late.dependencies.Clock(), new Copy()].map(Number)
  }
  const aliases = pawl.durableFn('aliases', async () => {
    await pawl.sleep('30 days')
    return read().map((millis) => millis - Date.now())
  })
  assert.ok(read().every(isRecent))
  work(t, { serve: [aliases] })
  assert.deepEqual(await kit.run(aliases, undefined), [0, 0, 0, 0])
})

test('code that continues while its function waits reads recorded time', async () => {
  const { opened, open } = gate()
  let time: Promise<number> | undefined
  const waits = pawl.durableFn('waits', () => {
    time = opened.then(() => +new Date())
    return pawl.waitFor('end')
  })
  const history = { executionId: 'x', input: '{}', calls: [], known: 0, beganMillis: 7n }
  const code = new Activation(waits[spec], history, { declares: () => true }, recorder())
  await new Promise((idle) => code.run(idle))
  open()
  assert.equal(await time, 7)
})

for (const [mode, hooks] of Object.entries({ loaded: productionHooks, replayed: undefined })) {
  test(`every kind of replay reads the times of a ${mode} run`, async (t) => {
    const reads: Set<number>[] = []
    const read = (position: number) => ((reads[position] ??= new Set()).add(Date.now()), Date.now())
    const inline = pawl.inlineStep<number>('captured', { retries: { count: 1, delay: '1h' } })
    const meter = pawl.entity(
      `Meter_${mode}`,
      {},
      { read: () => charge(read(5)).then(() => pawl.sleep('1h')) },
      { rules: '0.6' },
    )
    const fn = pawl.durableFn(mode, async () => {
      await charge(read(0))
      await charge(0) // The code does not read the clock before this call.
      await Promise.all([charge(read(1)).then(() => read(2)), charge(1), pawl.sleep('1h')])
      const time = read(3)
      assert.equal(await inline(() => (pawl.attempt().number > 1 ? time : assert.fail('first attempt'))), time)
      await meter('a').read()
      await charge(read(4))
      await pawl.waitFor('end')
      return read(6)
    })
    const serve = [fn, charge, inline, meter]
    const { builds } = kit.client.api
    await work(t, { serve, hooks: hooks && { ...hooks, keepMillis: 50 }, build: `${mode}/a` }).ready
    await work(t, { serve, build: `${mode}/b` }).ready
    await builds.promote({ name: `${mode}/a` })
    const run = await kit.start(fn, undefined)
    await kit.advance('4h')
    const logger = recorder()
    assert.deepEqual([await pawl.check({ serve, logger }), logger.lines], [[], []])
    await builds.promote({ name: `${mode}/b` })
    const { item } = await builds.replay({ executionId: run.id, target: `${mode}/b` })
    assert.equal(item?.status, DrainItem_Status.MOVABLE, item?.reason)
    await run.signal('end')
    await run.result()
    const outcome = await pawl.replay(await run.record(), { serve })
    outcome.assertSame()
    assert.deepEqual(
      reads.map(({ size }) => size),
      [1, 1, 1, 1, 1, 1, 1],
    )
  })
}

test('a recording without calls keeps its time, even under fake timers', async (t) => {
  const instant = pawl.durableFn('instant', () => [Date.now(), +new Date()])
  const worker = work(t, { serve: [instant] })
  const run = await kit.start(instant, undefined)
  await run.result()
  const recording = await run.record()
  await worker.stop()
  t.mock.timers.enable({ apis: ['Date'], now: 7 })
  const outcome = await pawl.replay(recording, { serve: [instant] })
  outcome.assertSame()
  assert.equal(Date.now(), 7)
})

test('a run is reloaded if it reads a time that only the server knows', async () => {
  const history = { executionId: 'x', input: '{}', calls: [], known: 0 }
  const code = new Activation(rental[spec], history, { declares: () => true }, recorder())
  code.clock?.takeForReport()
  await new Promise((idle) => code.run(idle))
  assert.deepEqual([code.faultKind, code.outbox.pending], ['reload', false])
})

test('a cancellation before the first call has the same time in each replay', async (t) => {
  const times = new Set<number>()
  const early = pawl.durableFn('early', () => {
    pawl.cancelSignal().addEventListener('abort', () => times.add(Date.now()))
    return pawl.sleep('1h')
  })
  const run = await kit.start(early, undefined)
  await run.cancel()
  work(t, { serve: [early] })
  await assert.rejects(run.result(), { status: 'TERMINATED' })
  assert.equal(times.size, 1)
})

test('other clocks stall the function', async (t) => {
  const clocks = [
    () => performance.now(),
    () => process.hrtime(),
    () => process.hrtime.bigint(),
    () => process.uptime(),
  ]
  const fn = pawl.durableFn('other_clocks', (i: number) => String(clocks[i]?.()))
  const classic = pawl.fn('strict_clocks', { strict: true }, () => clocks.map((read) => read()).length)
  work(t, { serve: [fn, classic] })
  for (const i of clocks.keys())
    await assert.rejects(kit.run(fn, i), /unrecorded clock at .*recorded-time.test.js:\d+.*use Date.now/)
  assert.equal(await kit.run(classic, undefined), 4)
})

test('check warns of the aliases that precede the first declaration', async () => {
  const logger = recorder()
  await pawl.check({ serve: [rental], logger })
  assert.deepEqual(
    logger.lines.map((line) => line.includes('alias or subclass of Date')),
    [true, true],
  )
})
