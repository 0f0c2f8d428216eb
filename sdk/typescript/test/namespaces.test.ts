import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import http2 from 'node:http2'
import { test, type TestContext } from 'node:test'
import { fromBinary, toBinary } from '@bufbuild/protobuf'
import { ListFeaturesResponseSchema } from '../dist/esm/gen/function_pb.js'
import * as pawl from '../dist/esm/index.js'
import { startServer } from '../dist/esm/server-process.js'
import { testKit } from '../dist/esm/testing.js'
import { listen } from './proxy.js'
import { cluster, collect, recorder, until, work } from './support.js'

const { address } = await cluster()
const sleeper = pawl.fn('sleeper', () => pawl.sleep('1 hour'))

async function create(namespace: string, maxOpen = 0n): Promise<pawl.Client> {
  const client = new pawl.Client({ address, namespace })
  await client.api.namespaces.create({ name: namespace, maxOpen })
  return client
}

function setEnvironment(t: TestContext, name: string, value: string): void {
  process.env[name] = value
  t.after(() => Reflect.deleteProperty(process.env, name))
}

/** Starts a proxy that ignores the namespace, as a development server of version 0.5.0 does. */
async function startOldServer(t: TestContext) {
  /** If current is set, the proxy passes the header and the feature on. */
  const old = { address: '', node: address, current: false, calls: new Set<string>() }
  const server = http2.createServer().on('session', (session) => t.after(() => session.destroy()))
  server.on('stream', (stream, headers) => {
    const method = headers[':path']?.split('/').pop() ?? ''
    if (!old.current) {
      old.calls.add(method)
      delete headers['pawl-namespace']
    }
    const upstream = http2.connect(`http://${old.node}`).on('error', () => stream.destroy())
    stream.on('error', () => {}).on('close', () => upstream.destroy())
    const request = stream.pipe(upstream.request(headers)).on('error', () => stream.destroy())
    request.on('response', (response) => {
      delete response['content-length']
      const respond = (body: Uint8Array) => {
        if (!old.current && method === 'Features' && response[':status'] === 200) {
          const list = fromBinary(ListFeaturesResponseSchema, body)
          list.features = list.features.filter((name) => name !== 'namespaces')
          body = toBinary(ListFeaturesResponseSchema, list)
        }
        stream.respond({ ...response, 'pawl-development': 'true' })
        stream.end(body)
      }
      collect<Buffer>(request)
        .then((chunks) => respond(Buffer.concat(chunks)))
        .catch(() => stream.destroy())
    })
  })
  old.address = `127.0.0.1:${await listen(server)}`
  t.after(() => server.close())
  return old
}

test('workers with the same names get only the work of their namespace', async (t) => {
  const twin = async (namespace: string) => {
    const client = await create(namespace)
    const charge = pawl.step('charge', () => ({ namespace, key: pawl.attempt().idempotencyKey }))
    const order = pawl.fn('order', () => charge())
    await work(t, { address, namespace, name: 'twin', serve: [order, charge] }).ready
    return { client, start: () => client.start(order, undefined, { key: 'same' }) }
  }
  const [red, blue] = [await twin('red'), await twin('blue')]
  const [first, second] = [await red.start(), await blue.start()]
  const results = [await first.result(), await second.result()] as const
  assert.deepEqual([results[0].namespace, results[1].namespace], ['red', 'blue'])
  assert.notEqual(results[0].key, results[1].key)
  assert.ok((await first.record()).length > 0)
  await assert.rejects(blue.client.execution(first.id).result(), { code: 'not_found' })
})

test('an implicit client in a step has the namespace of the worker', async (t) => {
  setEnvironment(t, 'PAWL_ADDR', address)
  const client = await create('implicit')
  const starter = pawl.step('starter', async () => (await sleeper.start(undefined)).id)
  work(t, { namespace: 'implicit', serve: [starter, sleeper] })
  await client.execution(await client.run(starter, undefined)).terminate()
})

test('an unknown namespace fails calls and stops workers', async (t) => {
  const options = { address, namespace: 'absent' }
  const client = new pawl.Client(options)
  const refusal = { code: 'no_namespace', message: /pawl namespace create absent/, definite: true }
  await assert.rejects(client.start(sleeper, undefined), refusal)
  await assert.rejects(client.run(sleeper, undefined), refusal)
  await assert.rejects(work(t, { ...options, serve: [sleeper] }).stopped, refusal)
})

test('deleting a namespace stops its workers', async (t) => {
  const client = await create('temporary')
  const worker = work(t, { address, namespace: 'temporary', serve: [pawl.step('unused', () => 1)] })
  const stopped = assert.rejects(worker.stopped, { code: 'no_namespace' })
  await until(async () => (await client.api.workers.list()).workers.length > 0)
  await client.api.namespaces.delete({ name: 'temporary' })
  await stopped
})

test('the quota refuses a start definitely', async () => {
  const client = await create('small', 1n)
  await client.start(sleeper, undefined)
  const refusal = { quotaExceeded: true, definite: true, temporary: false }
  await assert.rejects(client.start(sleeper, undefined), refusal)
  await assert.rejects(client.run(sleeper, undefined), refusal)
})

test('advice in a stall reason keeps the namespace', async (t) => {
  const client = await create('advice')
  const broken = pawl.fn('broken', () => Promise.reject(new TypeError('read `pawl execution why`')))
  const stalls: pawl.Stall[] = []
  await work(t, { address, namespace: 'advice', serve: [broken], onStall: (stall) => stalls.push(stall) }).ready
  await client.start(broken, undefined)
  await until(() => stalls.length > 0)
  assert.match(stalls[0]?.message ?? '', /`pawl execution why --namespace advice`/)
})

test('a server that ignores the namespace receives no scoped request', async (t) => {
  const old = await startOldServer(t)
  const options = { address: old.address, namespace: 'red', discovery: false }
  const client = new pawl.Client(options)
  const calls = [
    client.start(sleeper, undefined),
    client.run(sleeper, undefined),
    work(t, { ...options, serve: [sleeper] }).stopped,
  ]
  const refusal = { code: 'namespaces_unsupported', message: /needs Pawl 0\.6\.0/, definite: true }
  await Promise.all(calls.map((call) => assert.rejects(call, refusal)))
  assert.deepEqual([...old.calls].sort(), ['Features', 'Status'])
})

test('the namespace is confirmed again after a development server restarts', async (t) => {
  await create('restarted')
  const old = Object.assign(await startOldServer(t), { current: true })
  const client = new pawl.Client({ address: old.address, namespace: 'restarted', discovery: false, logger: recorder() })
  await client.api.queues.list()
  const second = await startServer(['sandbox', '--skip-time', '--nodes', '1'])
  t.after(() => second.stop())
  Object.assign(old, { node: second.ready.addr, current: false })
  await assert.rejects(client.api.queues.list(), { code: 'namespaces_unsupported' })
})

test('the default namespace needs no feature check', async (t) => {
  const old = await startOldServer(t)
  for (const namespace of [undefined, '', 'default']) {
    await new pawl.Client({ address: old.address, namespace, discovery: false }).api.queues.list()
  }
  assert.deepEqual([...old.calls].sort(), ['List', 'Status'])
})

test('the option and the test kit override the environment', async (t) => {
  setEnvironment(t, 'PAWL_NAMESPACE', 'absent')
  await assert.rejects(new pawl.Client({ address }).api.queues.list(), { code: 'no_namespace' })
  await new pawl.Client({ address, namespace: '' }).api.queues.list()
  const kit = await testKit(t, { serve: [sleeper] })
  await work(t, { serve: [pawl.step('unused', () => 1)] }).ready
  await new pawl.Client().api.queues.list()
  await kit.run(sleeper, undefined)
})

test('an invalid name is rejected at construction', (t) => {
  for (const namespace of ['Red', '-a', 'a-', 'a/b', 'a\n', 'a'.repeat(64)]) {
    assert.throws(() => new pawl.Client({ address, namespace }), /^TypeError: namespace: found .* lower-case/)
    assert.throws(() => new pawl.Worker({ address, namespace, serve: [sleeper] }), /namespace: found/)
    assert.throws(() => pawl.handler({ address, namespace, maxDuration: '1 minute' }), /namespace: found/)
    setEnvironment(t, 'PAWL_NAMESPACE', namespace)
    assert.throws(() => new pawl.Client({ address }), /PAWL_NAMESPACE: found/)
  }
})

test('the first log line of a worker names its namespace', async (t) => {
  await create('logged')
  for (const [namespace, expected] of [
    ['logged', 'logged'],
    ['', 'default'],
  ] as const) {
    const logger = recorder()
    work(t, { address, namespace, logger, name: 'mailer', serve: [sleeper] })
    await until(() => logger.lines.length > 0)
    assert.deepEqual(logger.lines, [`pawl: worker mailer serves namespace ${expected}`])
  }
})

test('a serverless handler reports its namespace', async () => {
  await create('woken')
  const [body, timestamp] = ['{"type":"pawl.wake","build":"shop/1","probe":true}', `${Math.floor(Date.now() / 1000)}`]
  const signature = createHmac('sha256', 'key').update(`id.${timestamp}.${body}`).digest('base64')
  const headers = { 'webhook-id': 'id', 'webhook-timestamp': timestamp, 'webhook-signature': `v1,${signature}` }
  for (const namespace of ['woken', '']) {
    const options = { address, namespace, secret: 'key', build: 'shop/1', maxDuration: '1m', serve: [sleeper] } as const
    const response = await pawl.handler(options)(new Request('http://127.0.0.1', { method: 'POST', headers, body }))
    const expected = { type: 'pawl.wake.result', build: 'shop/1', namespace: namespace || 'default' }
    assert.deepEqual(await response.json(), expected)
  }
})
