// Tests GOAWAY, keepalive, timeouts and retries against a real node behind a proxy.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { constants, type ServerHttp2Stream } from 'node:http2'
import { test, type TestContext } from 'node:test'
import { create, toBinary } from '@bufbuild/protobuf'
import { ClusterService } from '../dist/esm/gen/cluster_pb.js'
import { ErrorDetailSchema } from '../dist/esm/gen/common_pb.js'
import { ExecutionService } from '../dist/esm/gen/execution_pb.js'
import { TaskService } from '../dist/esm/gen/task_pb.js'
import { WorkerService } from '../dist/esm/gen/worker_pb.js'
import * as pawl from '../dist/esm/index.js'
import { Nodes } from '../dist/esm/rpc/nodes.js'
import { Connection } from '../dist/esm/rpc/connection.js'
import { type ConnectionOptions, resolveSettings } from '../dist/esm/rpc/settings.js'
import { startProxy } from './proxy.js'
import { cluster, until, work } from './support.js'

const { address, client } = await cluster()

async function connect(t: TestContext, options: ConnectionOptions = {}) {
  const proxy = await startProxy(t, address)
  const connection = new Connection(resolveSettings({ address: proxy.address, discovery: false, ...options }), () => {})
  t.after(() => connection.close())
  const status = () => connection.call(ClusterService.method.status, {})
  // A poll is not idempotent, so a retry cannot hide a broken connection.
  const poll = async () => {
    const held = proxy.hold('Poll')
    const result = connection.call(TaskService.method.poll, { types: ['empty'], worker: 'w', count: 1 }).then(
      () => 'ok',
      (error: Error) => error.message,
    )
    return { result, ...(await held) }
  }
  // The acknowledgement of the second ping proves that the client has read the GOAWAY.
  const goAway = async () => {
    const [session] = proxy.sessions
    session?.goaway()
    for (let i = 0; i < 2; i++) await new Promise((resolve) => session?.ping(resolve))
  }
  await status()
  return { proxy, connection, status, poll, goAway }
}

function reject(stream: ServerHttp2Stream, code: string): void {
  const detail = toBinary(ErrorDetailSchema, create(ErrorDetailSchema, { code, message: code, definite: true }))
  const details = [{ type: ErrorDetailSchema.typeName, value: Buffer.from(detail).toString('base64') }]
  stream.resume().respond({ ':status': 503, 'content-type': 'application/json' })
  stream.end(JSON.stringify({ code: 'unavailable', details }))
}

test('after a GOAWAY, an open call finishes and a new call uses a new connection', async (t) => {
  const { proxy, status, poll, goAway } = await connect(t)
  const { result, stream, forward } = await poll()
  await goAway()
  await status()
  assert.equal(proxy.sessions.length, 2)
  proxy.probes = 0
  await until(() => proxy.probes >= 4 || stream.closed) // Four probes outlast the keepalive timeout.
  forward()
  assert.equal(await result, 'ok')
})

test('a dead connection is detected while it drains', async (t) => {
  const { proxy, poll, goAway } = await connect(t)
  const { result } = await poll()
  await goAway()
  proxy.freeze()
  assert.match(await result, /no response for/)
})

test('closing a client also closes its draining connections', async (t) => {
  const { connection, status, poll, goAway } = await connect(t)
  const { result } = await poll()
  await goAway()
  await status()
  connection.close()
  assert.match(await result, /closed/)
})

test('a refused stream is retried even if the call is not idempotent', async (t) => {
  const { result, stream } = await (await connect(t)).poll()
  stream.close(constants.NGHTTP2_REFUSED_STREAM)
  assert.equal(await result, 'ok')
})

test('a blocked event loop does not fail a healthy connection', async (t) => {
  const { proxy, poll } = await connect(t)
  const { result, forward } = await poll()
  await new Promise((resolve) => proxy.sessions[0]?.once('ping', resolve))
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1700)
  forward()
  assert.equal(await result, 'ok')
})

test('the keepalive timeout comes from the option or the environment', () => {
  const millis = (text: string, options = {}) =>
    resolveSettings(options, { PAWL_KEEPALIVE_TIMEOUT: text }).keepaliveMillis
  for (const [text, want] of Object.entries({ '': 1400, '0': 0, '0s': 0, '500ms': 500, '1m1.5s': 61_500 })) {
    assert.equal(millis(text), want)
  }
  assert.equal(millis('5s', { keepaliveTimeout: 0 }), 0)
  for (const text of ['30', '-1s', 'off']) assert.throws(() => millis(text), /PAWL_KEEPALIVE_TIMEOUT/)
  for (const keepaliveTimeout of [-1, '-1s']) assert.throws(() => millis('', { keepaliveTimeout }), /negative/)
})

test('a connection fails after the configured keepalive timeout', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const { proxy, poll } = await connect(t, { keepaliveTimeout: '30s' })
  const { result } = await poll()
  proxy.freeze()
  t.mock.timers.tick(31_000)
  assert.match(await result, /no response for 30\.\d seconds/)
})

test('a keepalive timeout of 0 turns pings off', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const { proxy, poll } = await connect(t, { keepaliveTimeout: 0 })
  const { result, forward } = await poll()
  t.mock.timers.tick(600_000)
  forward()
  assert.deepEqual([await result, proxy.probes], ['ok', 0])
})

test('without pings, a timeout replaces a dead connection', async (t) => {
  const { proxy, poll, status } = await connect(t, { keepaliveTimeout: 0 })
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const { result } = await poll()
  proxy.freeze()
  t.mock.timers.tick(70_000)
  assert.match(await result, /timed out/)
  await status()
  assert.equal(proxy.sessions.length, 2)
})

test('a Work stream times out only if it has no response headers', async (t) => {
  const { proxy, connection, status } = await connect(t)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const open = async () => {
    const held = proxy.hold('Work')
    return { ...(await connection.open(WorkerService.method.work, () => {})), ...(await held) }
  }
  const [accepted, stuck] = [await open(), await open()]
  accepted.stream.respond()
  await status()
  t.mock.timers.tick(10_000)
  for (const stream of [accepted, stuck]) stream.abort()
  assert.match(String(await stuck.ended), /no response headers within 10 seconds/)
  assert.equal((await accepted.ended)?.code, 'canceled')
})

test('the client retries the errors that the manual marks as retryable', async (t) => {
  const { proxy, status } = await connect(t)
  const manual = readFileSync(new URL('../../../docs/codes.md', import.meta.url), 'utf8')
  const rows = [...manual.matchAll(/^\| `(\w+)` \| \d{3} \|.*$/gm)]
  assert.ok(rows.length > 30, `found ${rows.length} error codes, want more than 30`)
  for (const [row, code = ''] of rows) {
    proxy.intercepts.set('Status', (stream) => reject(stream, code))
    // The codes canceled and deadline end one attempt, and not the whole call.
    if (/\bRetry\b/.test(row) || ['canceled', 'deadline'].includes(code)) await status()
    else await assert.rejects(status(), { code })
    assert.equal(proxy.intercepts.size, 0)
  }
})

test('a dry run that loses its stream has changed nothing', async (t) => {
  const { proxy, connection } = await connect(t)
  for (const dryRun of [false, true]) {
    proxy.intercepts.set('Retry', (stream) => {
      proxy.intercepts.set('Retry', (next) => reject(next, 'permission_denied'))
      stream.on('error', () => {}).close(constants.NGHTTP2_INTERNAL_ERROR)
    })
    await assert.rejects(connection.call(ExecutionService.method.retry, { dryRun }), { definite: dryRun })
  }
})

test('a starting worker survives busy', async (t) => {
  const proxy = await startProxy(t, address)
  for (const method of ['Status', 'Register', 'Work']) proxy.intercepts.set(method, (stream) => reject(stream, 'busy'))
  const greet = pawl.fn('greet', () => 'hello')
  const worker = work(t, { address: proxy.address, discovery: false, serve: [greet] })
  assert.equal(await Promise.race([worker.stopped, worker.ready.then(() => client.run(greet, undefined))]), 'hello')
  assert.equal(proxy.intercepts.size, 0)
})

test('a silent node is selected again after its probe has found another cluster', () => {
  const nodes = new Nodes(resolveSettings({}, {}))
  const given = nodes.pick()
  nodes.identify(given, 'old', true)
  nodes.discover('127.0.0.1:2')
  given.silent = true
  assert.throws(() => nodes.identify(given, 'new', true), { code: 'cluster_replaced' })
  assert.equal(nodes.pick(), given)
})
