import assert from 'node:assert/strict'
import { once } from 'node:events'
import http from 'node:http'
import net from 'node:net'
import { test, type TestContext } from 'node:test'
import * as pawl from '../dist/esm/index.js'
import { cluster, collect, gate, recorder, until, work } from './support.js'

const { address, control, client } = await cluster(3)
const [node = ''] = address.split(',')
const [host, port] = node.split(':')
const logger = recorder()

const add = pawl.step('add', (n: number) => n + 1)
const quick = pawl.fn('quick', async (n: number) => add(await add(n)))
const waiting = pawl.fn('waiting', () => pawl.waitFor('go'))
const serve = [add, quick, waiting]

async function listen(t: TestContext, server: net.Server): Promise<string> {
  const sockets: net.Socket[] = []
  server.on('connection', (socket: net.Socket) => sockets.push(socket))
  t.after(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `127.0.0.1:${(server.address() as net.AddressInfo).port}`
}

/** A TCP proxy that can discard the node's responses, like a network that fails in one direction. */
async function lossyProxy(t: TestContext) {
  const proxy = { silent: false, address: '' }
  const server = net.createServer((near) => {
    const far = net.connect(Number(port), host)
    near.pipe(far).on('data', (data: Buffer) => proxy.silent || near.write(data))
    near.on('error', () => {}).on('close', () => far.destroy())
    far.on('error', () => near.destroy())
  })
  proxy.address = await listen(t, server)
  return proxy
}

test('a start whose response is lost moves to another address, and is applied once', async (t) => {
  work(t, { address, serve })
  for (const method of ['start', 'run'] as const) {
    const proxy = await lossyProxy(t)
    const lossy = new pawl.Client({ address: [proxy.address, (await lossyProxy(t)).address], discovery: false, logger })
    await lossy.run(quick, 0)
    proxy.silent = true
    const began = performance.now()
    await quick[method](1, { client: lossy, correlation: method })
    t.diagnostic(`${method}: ${Math.round(performance.now() - began)} ms`)
    assert.ok(performance.now() - began > 1000, 'the request did not use the proxy')
    assert.equal((await collect(client.search(`correlationId = ${method}`))).length, 1)
    lossy.close()
  }
})

test('results, streams and watches continue across a failover', async (t) => {
  const failedOver = gate()
  const talk = pawl.step('talk', async () => {
    await pawl.emit('one')
    await failedOver.opened
    await pawl.emit('two')
  })
  const f = pawl.fn('talking', () => talk())
  work(t, { address, serve: [f, talk, ...serve] })
  const pending = client.run(waiting, undefined, { key: 'pending' })
  const run = await client.start(f, undefined)
  const changes = collect(run.watch())
  const words = []
  for await (const { data } of run.stream()) {
    if (words.push(data) > 1) continue
    await fetch(`${control}/failover`, { method: 'POST' })
    failedOver.open()
  }
  assert.deepEqual(words, ['one', 'two'])
  assert.equal((await changes).findLast((change) => change.status)?.status, 'COMPLETED')
  const existing = await client.start(waiting, undefined, { key: 'pending', ifExists: 'return-existing' })
  await existing.signal('go', 7)
  assert.deepEqual([existing.existing, await pending], [true, 7])
})

test('an AbortSignal ends every kind of wait', async () => {
  const run = await client.start(waiting, undefined)
  const options = () => ({ signal: AbortSignal.timeout(20) })
  await assert.rejects(run.result(options()), { name: 'TimeoutError' })
  await assert.rejects(collect(run.watch(options())), { name: 'TimeoutError' })
  await assert.rejects(collect(run.stream(options())), { name: 'TimeoutError' })
  await assert.rejects(client.run(waiting, undefined, options()), { name: 'TimeoutError' })
  await assert.rejects(run.get({ signal: AbortSignal.abort() }), { name: 'AbortError' })
})

test('operations on a function', async (t) => {
  let broken = true
  const flaky = pawl.step('flaky', () => (broken ? Promise.reject(new pawl.Terminal('broken')) : 'fixed'))
  const f = pawl.fn('operated', async () => [await pawl.waitFor('go'), await flaky()])
  const v2 = pawl.fn('operated', { version: 2 }, () => ['v2'])
  await work(t, { address, serve: [f, v2, flaky] }).ready
  const run = await client.start(f, undefined, { key: 'k' })
  await assert.rejects(client.start(f, undefined, { key: 'k' }), { code: 'already_exists', executionId: run.id })
  await run.pause({ reason: 'audit' })
  assert.ok((await run.why()).some(({ kind }) => kind === 'paused'))
  await run.resume()
  await run.signal('go', 1)
  await assert.rejects(run.result(), { status: 'FAILED', reason: /flaky failed: Terminal: broken/ })
  broken = false
  await run.retry()
  assert.deepEqual(await run.result(), [1, 'fixed'])
  await run.rerun({ from: 'go', taskInput: { result: 2 } })
  assert.deepEqual(await run.result(), [2, 'fixed'])
  await run.restart()
  await run.upgrade({ version: 2 })
  assert.deepEqual(await f.execution(run.id, { client }).result(), ['v2'])
  await run.delete({ tree: true })
  await assert.rejects(run.get(), { code: 'not_found', definite: true })

  const canceled = await client.start(f, undefined)
  await canceled.cancel({ reason: 'changed my mind' })
  await assert.rejects(canceled.result(), { status: 'TERMINATED', reason: /changed my mind/ })
})

test('operations on a JSON workflow', async () => {
  const tasks = ['a', 'b', 'c', 'd'].map((name) => ({ name, taskReferenceName: name, type: 'WAIT' }))
  await assert.rejects(client.apply({ name: 'bad', tasks: [{}] }), (e: pawl.PawlError) => e.problems.length > 0)
  await client.apply({ name: 'waits', version: 1, tasks })
  const run = await client.start('waits', { customer: 'bob' })
  await run.skip('b', { output: { skipped: true } })
  await run.signal('a', { result: 1 })
  assert.deepEqual((await run.waitForTask('a'))?.output, { result: 1 })
  await run.jump('d')
  await run.setVariables({ n: 1 })
  await run.resetCallbacks()
  await run.retryNow()
  assert.ok(await run.message({ hello: 1 }))
  assert.deepEqual(await run.state(), { n: 1 })
  assert.deepEqual((await collect(run.tasks())).map((t) => `${t.ref} ${t.status}`).sort(), [
    'a COMPLETED',
    'b SKIPPED',
    'c CANCELED',
    'd IN_PROGRESS',
  ])
  assert.deepEqual(
    (await collect(client.search('input.customer = bob'))).map((e) => e.id),
    [run.id],
  )
  assert.deepEqual(
    [...(await client.bulk('resume', [run.id]))].map(([id, e]) => [id, e.code]),
    [[run.id, 'conflict']],
  )
  await run.terminate()
  assert.equal((await client.bulk('delete', [run.id])).size, 0)
})

test('schedules', async (t) => {
  const report = pawl.fn('report', ({ region }: { region: string }) => region)
  await work(t, { address, serve: [report] }).ready
  const { schedules } = client
  await schedules.put('yearly', report, {
    cron: '0 3 1 7 *',
    zone: 'Asia/Tokyo',
    input: { region: 'eu' },
    overlap: 'SKIP',
  })
  assert.equal((await schedules.get('yearly')).nextRun?.getUTCHours(), 18)
  await schedules.pause('yearly')
  assert.deepEqual(
    (await collect(schedules.list())).map((s) => [s.name, s.paused]),
    [['yearly', true]],
  )
  await schedules.resume('yearly')
  assert.equal(await client.execution(await schedules.run('yearly'), report).result(), 'eu')
  await schedules.delete('yearly')
  await assert.rejects(schedules.get('yearly'), { code: 'not_found' })
})

test('behind an HTTP/1.1 proxy, the client works and the worker names the requirement', async (t) => {
  const server = http.createServer((request, response) => {
    const { method, headers, url: path } = request
    const forward = http.request({ host, port, method, headers, path }, (answer) => {
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers))
    })
    request.pipe(forward).on('error', () => response.destroy())
  })
  const options = { address: await listen(t, server), discovery: false, logger }
  const proxied = new pawl.Client(options)
  work(t, { address, serve })
  assert.deepEqual(await Promise.all([proxied.run(quick, 1), proxied.run(quick, 2)]), [3, 4])
  assert.ok((await collect((await proxied.start(quick, 1)).watch())).length > 0)
  await assert.rejects(pawl.serve({ ...options, serve }), { code: 'no_streams', message: /needs HTTP\/2.*grpc_pass/ })
})

test('a closed client fails its open calls', async () => {
  const own = new pawl.Client({ address, logger })
  const result = own.run(waiting, undefined, { correlation: 'closing' })
  await until(async () => (await collect(client.search('correlationId = closing'))).length > 0)
  own.close()
  await assert.rejects(result, { code: 'closed' })
})
