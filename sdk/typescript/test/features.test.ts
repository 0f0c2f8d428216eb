// Step defaults, triggers, request context, checkpoints, task logs and skipped time.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, test } from 'node:test'
import * as pawl from '../dist/esm/index.js'
import { startServer } from '../dist/esm/server-process.js'
import { testKit } from '../dist/esm/testing.js'
import { startProxy } from './proxy.js'
import { collect, gate, recorder, until, work } from './support.js'

const kit = await testKit(undefined, { serve: [] })
after(() => kit.close())
const { client } = kit

test("step defaults follow the code, until an operator's edit overrides them", async (t) => {
  const logger = recorder()
  const attempts = async (options: pawl.StepDefaults) => {
    const flaky = pawl.step('flaky', options, () => Promise.reject(new Error('down')))
    const worker = work(t, { serve: [flaky], logger })
    const run = await kit.start(flaky, undefined)
    await assert.rejects(run.result(), /down/)
    await worker.stop()
    return (await collect(run.tasks())).length
  }
  assert.equal(await attempts({ retries: 0 }), 1)
  assert.equal(await attempts({}), 6)
  await client.apply({ name: 'flaky', retryCount: 1 }, { overwrite: true })
  assert.equal(await attempts({ retries: 3 }), 2)
  assert.equal(logger.lines.filter((line) => /flaky/.test(line) && !/failed in execution/.test(line)).length, 1)
})

test('triggers start a function once they are registered, and stop when they are removed', async (t) => {
  const report = (triggers: pawl.Trigger<{ shop: number }>[]) =>
    pawl.fn('report', { triggers }, (input: { shop: number }) => ({ by: pawl.context()['pawl.trigger'], ...input }))
  const nightly = pawl.cron('nightly', '0 2 * * *', { input: { shop: 7 } })
  const serve = [report([nightly, pawl.event('large', 'conductor:shop', { condition: '$.shop > 1' })])]
  await work(t, { serve }).ready
  assert.deepEqual(await collect(client.schedules.list()), [])
  assert.deepEqual(await pawl.register({ serve }), [])
  for (const shop of [1, 2]) await client.api.events.publish({ event: 'conductor:shop', payload: `{"shop":${shop}}` })
  await kit.advance('1 day')
  const outputs = new Set<string>()
  await until(async () => {
    for await (const { id } of client.search('workflowType = report'))
      outputs.add(pawl.stringifyJson(await kit.execution(id).result()))
    return outputs.size > 1
  })
  assert.deepEqual([...outputs].sort(), ['{"by":"report.large","shop":2}', '{"by":"report.nightly","shop":7}'])
  const invalid = pawl.cron('invalid', 'never', { input: { shop: 1 } })
  await assert.rejects(pawl.register({ serve: [report([nightly, invalid])] }), (error: Error) =>
    error.message.startsWith(invalid.location),
  )
  await pawl.register({ serve: [report([])] })
  await kit.advance(0) // A run that has just started must end before its worker does.
  assert.deepEqual(await collect(client.schedules.list()), [])
})

test('the request context reaches steps, children and their starts, but no other execution', async (t) => {
  const job = pawl.step('job', () => pawl.context())
  const starter = pawl.step('starter', () => job.run(undefined))
  const child = pawl.fn('child', () => starter())
  const parent = pawl.fn('parent', async () => {
    assert.throws(() => pawl.withContext({}, () => {}), /cannot change/)
    return [pawl.context(), await job(), await child()]
  })
  pawl.withContext({ leaked: 'yes' }, () => work(t, { serve: [job, starter, child, parent] }))
  const seen = await pawl.withContext({ tenant: 'a', user: 'x' }, () =>
    kit.run(parent, undefined, { context: { user: 'y' } }),
  )
  assert.deepEqual(seen, Array(3).fill({ tenant: 'a', user: 'y' }))
  assert.deepEqual(await kit.run(parent, undefined), [{}, {}, {}])
  await assert.rejects(job.run(undefined, { context: { id: 7 as never } }), /id has type number/)
})

test('the newest checkpoint survives a failure and a snooze', async (t) => {
  const seen: unknown[] = []
  const errors = [new Error('down'), new pawl.Snooze('1h')]
  const copy = pawl.step('copy', () => {
    const page = pawl.lastCheckpoint<number>() ?? 0
    seen.push(page)
    for (const value of [page + 1, page + 2, undefined]) pawl.checkpoint(value)
    if (errors.length > 0) throw errors.shift()
    return pawl.lastCheckpoint()
  })
  const copying = pawl.fn('copying', () => copy())
  work(t, { serve: [copy, copying] })
  assert.equal(await kit.run(copying, undefined), 6)
  assert.deepEqual(seen, [0, 2, 4])
})

test('a step without progress times out, and its late checkpoint is refused', async (t) => {
  const timedOut = gate()
  let late: Promise<void> | undefined
  const hang = pawl.step('hang', { progressTimeout: '1s', retries: { count: 100, delay: 0 } }, async () => {
    if (!late) await (late = timedOut.opened.then(() => (pawl.checkpoint('late'), pawl.flush())))
    return pawl.lastCheckpoint()
  })
  await work(t, { serve: [hang] }).ready
  const run = await hang.start(undefined)
  assert.equal(await run.result(), null)
  assert.match((await collect(run.tasks()))[0]!.reason, /progress/)
  timedOut.open()
  await assert.rejects(late!, { name: 'AbortError', message: /lost its lease/ })
})

test('a task log keeps the newest lines, and counts the dropped ones', async (t) => {
  const chatty = pawl.step('chatty', () => {
    for (let line = 1; line <= 1200; line++) pawl.attempt().log(`line ${line}`)
    return pawl.attempt().taskId
  })
  work(t, { serve: [chatty] })
  const taskId = await kit.run(chatty, undefined)
  const read = async () => (await client.api.tasks.logs({ taskId })).lines.map(({ text }) => text)
  await until(async () => (await read()).length > 0)
  const lines = await read()
  assert.deepEqual([lines[0], lines[1], lines.at(-1)], ['pawl: 201 log lines were dropped', 'line 202', 'line 1200'])
})

test('now follows skipped time', async (t) => {
  const count = pawl.fn('count', async () => {
    const end = pawl.now().getTime() + 2.5 * 86_400_000
    let days = 0
    for (; days < 6 && pawl.now().getTime() < end; days++) await pawl.sleep('1 day')
    return days
  })
  work(t, { serve: [count] })
  assert.equal(await kit.run(count, undefined), 3)
})

test('an older server refuses new features, and still serves programs that use none', async (t) => {
  const proxy = await startProxy(t, kit.address)
  // A node, unlike a restarting proxy, names its cluster.
  const notFound = { ':status': 404, 'pawl-cluster': (await kit.client.api.cluster.status()).clusterId }
  const without = (method: string) => {
    proxy.intercepts.set(method, (stream) => stream.resume().respond(notFound, { endStream: true }))
    return { address: proxy.address, discovery: false }
  }
  const single = pawl.step('single', { retries: 0 }, () => 1)
  await assert.rejects(work(t, { ...without('Features'), serve: [single] }).stopped, /not support step defaults/)
  await assert.rejects(
    new pawl.Client(without('Features')).run(single, undefined, { context: { a: 'b' } }),
    /not support request context/,
  )
  const build = 'shop/a'
  await assert.rejects(work(t, { ...without('Features'), serve: [single], build }).stopped, /not support builds/)
  await assert.rejects(new pawl.Client(without('Features')).run(single, undefined, { build }), /not support builds/)
  const unsupported = /not support interaction.*upgrade the servers/
  const counter = pawl.entity('Counter', { count: 0 }, { add: (state) => ++state.count })
  await assert.rejects(work(t, { ...without('Features'), serve: [counter] }).stopped, unsupported)
  await assert.rejects(new pawl.Client(without('Features')).run(single, undefined, { delay: '1h' }), unsupported)
  await assert.rejects(new pawl.Client(without('Features')).execution('1').signal('a', 1, { key: 'k' }), unsupported)
  const pinned = pawl.fn('pinned', () => single.options({ domain: 'host-7' })())
  const stall = new Promise<pawl.Stall>((onStall) => work(t, { ...without('Features'), serve: [pinned], onStall }))
  const stalled = await pinned.start()
  assert.match((await stall).message, unsupported)
  await stalled.terminate()
  const plain = pawl.step('plain', () => 1)
  work(t, { ...without('RegisterSteps'), serve: [plain] })
  assert.equal(await plain.run(undefined), 1)
})

test('a worker and a client follow a restarted development server, but no other cluster', async (t) => {
  const dev = async () => {
    const server = await startServer<{ addresses: [string] }>([
      'dev',
      '--nodes=1',
      '--listen=127.0.0.1:0',
      '--output=json',
      '--log-level=error',
    ])
    t.after(() => server.stop('SIGTERM'))
    return server.ready.addresses[0]
  }
  const [first, second] = await Promise.all([dev(), dev()])
  const proxy = await startProxy(t, first)
  const options = { address: proxy.address, discovery: false, logger: recorder() }
  let signal: AbortSignal | undefined
  const hold = pawl.step('hold', async () => void (await once((signal = pawl.attempt().signal), 'abort')))
  const yearly = pawl.fn('yearly', { triggers: [pawl.cron('new-year', '0 0 1 1 *')] }, () => 1)
  const worker = work(t, { ...options, serve: [hold, yearly] })
  const client = new pawl.Client(options)
  await worker.ready
  await client.start(hold, undefined)
  await until(() => signal)
  proxy.switchTo(second)
  await until(async () => (await collect(client.schedules.list())).length === 1)
  assert.equal(await client.run(yearly, undefined), 1)
  assert.equal(signal?.aborted, true)
  assert.equal(options.logger.lines.filter((line) => /development server has restarted/.test(line)).length, 2)
  proxy.switchTo(kit.address)
  await assert.rejects(worker.stopped, { code: 'wrong_cluster', message: /restart this program/ })
  await assert.rejects(client.start(yearly, undefined), { code: 'wrong_cluster' })
})
