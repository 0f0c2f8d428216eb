// Tests of the checks for common mistakes, and of recorded values.
import assert from 'node:assert/strict'
import { createHash, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { test } from 'node:test'
import { z } from 'zod'
import * as pawl from '../dist/esm/index.js'
import { decode } from '../dist/esm/payload.js'
import { Connection } from '../dist/esm/rpc/connection.js'
import { resolveSettings } from '../dist/esm/rpc/settings.js'
import { Catalog } from '../dist/esm/spec.js'
import { Claims } from '../dist/esm/work-stream/claims.js'
import { Dispatcher } from '../dist/esm/worker/dispatcher.js'
import { Story } from './story.js'
import { cluster, collect, gate, recorder, until, work } from './support.js'

const { address, client } = await cluster()
const a = pawl.remoteStep('a')

test('a native timer beside a call stalls, unless it was cleared', async (t) => {
  let timer: NodeJS.Timeout | undefined
  t.after(() => clearTimeout(timer))
  const story = new Story(() => Promise.race([a(0), new Promise((resolve) => (timer = setTimeout(resolve, 60_000)))]))
  assert.match(await story.replay(), /stall: .*setTimeout.*guards.test.js.*use pawl.sleep/)
  assert.equal(await story.replay(() => a(clearTimeout(setTimeout(() => {})))), 'a')
})

test('a short native timer fires before any result, and stalls only in a race', async () => {
  const delay = () => new Promise((resolve) => setTimeout(resolve, 1))
  assert.equal(await new Story(() => Promise.all([a(0), delay().then(a)])).replay(), 'a a__2')
  assert.match(await new Story(() => Promise.race([a(0), delay()])).replay(), /stall: .*setTimeout/)
})

test('a client request in a function stalls, even without await', async () => {
  const story = new Story(async () => void client.execution('x').signal('credit', 5))
  assert.match(await story.replay(), /stall: a function must not use a client.* Signal request/)
})

test('calling two steps with the same name stalls', async () => {
  const story = new Story(() => Promise.all(['A', 'B'].map((bank) => pawl.step('send', () => bank)())))
  assert.match(await story.replay(), /stall: the step send is declared twice/)
})

test('new values derive from the seed', async () => {
  const story = new Story(async () => [pawl.uuid(), pawl.random()])
  story.valueSeed = Buffer.from('seed').toString('hex')
  const [uuid, random] = JSON.parse(await story.replay().then((report) => report.replace('uuid random ', ''))).result
  const hash = (ref: string) => createHash('sha256').update(`seed${ref}`).digest()
  assert.equal(z.uuidv4().parse(uuid).slice(-12), hash('uuid').toString('hex', 10, 16))
  assert.equal(random, Number(hash('random').readBigUInt64BE() >> 11n) / 2 ** 53)
})

test('the type hints of Python are ignored', () => {
  assert.equal(decode('{"result":1,"pawl.types":{}}', {}), 1)
})

test('generated defaults of inputs, signals and results are the same in every replay', async (t) => {
  const schema = z
    .object({ id: z.string().default(() => randomUUID()), at: z.date().default(() => new Date()) })
    .readonly()
  const seen = new Set<string>()
  const load = pawl.step('load', { output: z.array(schema) }, () => [{}])
  const f = pawl.fn('defaults', { input: schema }, async (input) => {
    seen.add(JSON.stringify([input, await load(), await pawl.waitFor('s', { schema })]))
    await load()
  })
  work(t, { address, serve: [f, load], hooks: { eagerReplay: true } })
  const run = await client.start(f, {})
  await run.signal('s', {})
  await run.result()
  assert.equal(seen.size, 1)
})

test('a function waits for the next signal after a bad one', async (t) => {
  const f = pawl.fn('weigh', () => pawl.waitFor('parcel', { schema: z.object({ weight: z.number() }) }))
  work(t, { address, serve: [f] })
  const run = await client.start(f, undefined)
  await run.signal('parcel', { weight: 'heavy' })
  await run.signal('parcel', { weight: 2 })
  assert.deepEqual(await run.result(), { weight: 2 })
  assert.match((await collect(run.tasks())).map((task) => task.reason).join(), /field weight/)
})

test('a result that is not JSON stalls, and a forced cancellation compensates', async (t) => {
  const keys = new Set<string>()
  let refunds = 0
  const refund = pawl.step('refund', () => {
    keys.add(pawl.attempt().compensatedKey)
    if (++refunds === 1) throw new pawl.Terminal('the bank is closed')
  })
  const charge = pawl.step('charge', { compensation: refund }, () => (keys.add(pawl.attempt().idempotencyKey), NaN))
  const f = pawl.fn('fallback', () => charge().catch(() => 0))
  work(t, { address, serve: [f, charge, refund] })
  const run = await client.start(f, undefined)
  await until(async () => (await run.get()).stallReason.includes('NaN is not JSON'))
  await run.cancel({ force: true })
  await assert.rejects(run.result(), { status: 'TERMINATED' })
  assert.equal((await run.get()).failedCompensations, 1)
  assert.equal(await run.compensate(), 1)
  await assert.rejects(run.result(), { status: 'TERMINATED' })
  assert.deepEqual([(await run.get()).failedCompensations, refunds, keys.size], [0, 2, 1])
})

test('compensate can leave earlier rounds in effect', async (t) => {
  const refunded: number[] = []
  const refund = pawl.step('refund_month', (month: number) => void refunded.push(month))
  const f = pawl.fn('subscription', async (month: number) => {
    pawl.compensate(refund, month)
    if (month === 2) throw new pawl.Terminal('declined')
    return pawl.continueWith(month + 1)
  })
  work(t, { address, serve: [f, refund] })
  const run = await client.start(f, 1)
  await assert.rejects(run.result(), { status: 'FAILED' })
  assert.equal(await run.compensate({ discardEarlierRounds: true }), 0)
  await assert.rejects(run.result(), { status: 'FAILED' })
  assert.deepEqual([(await run.get()).failedCompensations, refunded], [0, [2]])
})

test('compensate changes only the named compensations', async (t) => {
  const refunded: number[] = []
  const refund = pawl.step('refund_period', (month: number) => void refunded.push(month))
  const f = pawl.fn('membership', async (month: number) => {
    pawl.compensate(refund, month)
    if (month === 4) throw new pawl.Terminal('declined')
    return pawl.continueWith(month + 1)
  })
  work(t, { address, serve: [f, refund] })
  const run = await client.start(f, 1)
  const listed = async () => (await run.compensations()).map(({ number }) => number)
  await assert.rejects(run.result(), { status: 'FAILED' })
  assert.deepEqual(await listed(), [3, 2, 1])
  for (const options of [{ run: [] }, { run: undefined }, { dismiss: [1.5] }, { run: [1], discardEarlierRounds: true }])
    await assert.rejects(run.compensate(options), TypeError)
  assert.equal(await run.compensate({ run: [2], dismiss: [3] }), 1)
  await assert.rejects(run.result(), { status: 'FAILED' })
  await assert.rejects(run.compensate({ run: [2] }), { code: 'conflict' })
  assert.deepEqual([await listed(), refunded], [[1], [4, 2]])
})

test('a running step sees a cancellation, but is not aborted', async (t) => {
  const started = gate()
  const watch = pawl.step('watch', async () => {
    const attempt = pawl.attempt()
    started.open()
    await once(attempt.cancelSignal, 'abort')
    return [attempt.cancelRequested, attempt.signal.aborted]
  })
  const f = pawl.fn('watching', () => watch())
  work(t, { address, serve: [f, watch] })
  const run = await client.start(f, undefined)
  await started.opened
  await run.cancel()
  assert.deepEqual(await run.result(), [true, false])
})

test('the cause of an error is in the task and in the log', async (t) => {
  const logger = recorder()
  const wrap = pawl.step('wrap', () =>
    Promise.reject(new pawl.Terminal('declined', { cause: new RangeError('limit') })),
  )
  work(t, { address, serve: [wrap], logger })
  await assert.rejects(client.run(wrap, undefined), /declined; caused by RangeError: limit/)
  assert.match(logger.lines.join(), /caused by RangeError: limit/)
})

test('after a pause of the process, a step starts only if its lease is confirmed', async (t) => {
  const started: number[] = []
  const catalog = new Catalog([pawl.step('late', (n: number) => void started.push(n))])
  const commands: string[] = []
  const connection = new Connection(resolveSettings({ address }), () => {})
  const claims = new Claims()
  const dispatcher = new Dispatcher(
    catalog,
    connection,
    { concurrency: 2, logger: recorder(), hooks: {}, middleware: [], resources: new Map() },
    claims,
    (sent) => commands.push(...sent.commands.map((command) => command.type)),
  )
  t.after(() => (dispatcher.kill(), connection.close()))
  const later = performance.now() + 20_000
  t.mock.method(performance, 'now', () => later)
  const task = { taskId: '', executionId: '', lease: 1n, type: 'late', ref: '', retry: 0, idempotencyKey: '' }
  for (const handle of [claims.offer(0), claims.offer(1)]) {
    dispatcher.handle({
      type: 'task',
      task: { ...task, handle, input: `{"result":${handle}}`, replay: false, step: true },
    })
  }
  await until(() => commands.length === 2)
  dispatcher.handle({ type: 'lost', handle: 1 })
  dispatcher.handle({ type: 'renewed', handle: 2, cancelRequested: false, dropped: false })
  assert.deepEqual(commands, ['renew', 'renew'])
  await until(() => commands.length === 4)
  assert.deepEqual(started, [2])
})
