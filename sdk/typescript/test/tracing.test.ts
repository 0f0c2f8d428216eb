// Propagation of the trace context, with only the OpenTelemetry API. make ship-tracing tests the exported spans.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { after, test } from 'node:test'
import { context, createTraceState, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import * as pawl from '../dist/esm/index.js'
import { startServer } from '../dist/esm/server-process.js'
import { cluster, gate, until, work } from './support.js'

context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())

// The receiver never responds.
const receiver = createServer((socket) => socket.unref().on('error', () => {}))
await once(receiver.listen(0, '127.0.0.1').unref(), 'listening')
const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(OTEL|PAWL)_/.test(name)))
env.OTEL_EXPORTER_OTLP_ENDPOINT = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}`
const flags = ['--nodes=1', '--listen=127.0.0.1:0', '--output=json', '--log-level=error']
const node = await startServer<{ addresses: [string] }>(['dev', ...flags], { env })
after(() => node.stop('SIGKILL'))
const [address] = node.ready.addresses
const client = new pawl.Client({ address })
const untraced = await cluster()
await client.apply({ name: 'probe', tasks: [{ name: 'noop', taskReferenceName: 'noop', type: 'NOOP' }] })
await until(async () => {
  const { id } = await client.start('probe')
  return (await client.api.executions.get({ executionId: id })).execution?.traceId
})

function asCaller<T>(digit: number, body: () => T, traceState = createTraceState('vendor=1')): T {
  const span = { traceId: String(digit).repeat(32), spanId: '7'.repeat(16), traceFlags: 1, traceState }
  return context.with(trace.setSpanContext(context.active(), span), body)
}

function seen() {
  const { traceId = '', spanId = '', traceFlags = 0, traceState } = trace.getSpanContext(context.active()) ?? {}
  return { trace: traceId.slice(0, 2), spanId, sampled: traceFlags === 1, state: traceState?.serialize() ?? '' }
}

const report = pawl.step('report', seen)

test('concurrent steps keep the contexts of their callers', async (t) => {
  const together = gate()
  let running = 0
  const step = pawl.step('together', async () => {
    if (++running === 2) together.open()
    await together.opened
    return seen()
  })
  work(t, { address, serve: [step] })
  const results = await Promise.all([
    asCaller(1, () => client.run(step, undefined)),
    asCaller(2, async () => (await client.start(step, undefined)).result()),
  ])
  assert.deepEqual(
    results.map(({ trace, sampled, state }) => `${trace} ${sampled} ${state}`),
    ['11 true vendor=1', '22 true vendor=1'],
  )
})

test('a body and its branches are sampled once, and each local step has its own span', async (t) => {
  const points: (ReturnType<typeof seen> & { point: number })[] = []
  const fn = pawl.fn('points', async () => {
    const steps = []
    for (const point of [0, 1, 2]) {
      const visit = () => {
        points.push({ point, ...seen() })
        return report()
      }
      steps.push(await (point === 1 ? pawl.spawn(visit) : visit()))
    }
    return steps
  })
  work(t, { address, serve: [fn, report], hooks: { eagerReplay: true } })
  const steps = await asCaller(3, () => client.run(fn, undefined))
  assert.ok(points.length > 3)
  assert.deepEqual(
    points.flatMap(({ point, sampled }) => (sampled ? point : [])),
    [0, 1, 2],
  )
  assert.ok([...points, ...steps].every(({ trace, state }) => trace === '33' && state === 'vendor=1'))
  assert.equal(new Set([...points, ...steps].map(({ spanId }) => spanId)).size, 4)
})

test('a tracestate that is not a valid header does not fail a start', async (t) => {
  work(t, { address, serve: [report] })
  const state = Object.assign(createTraceState(), { serialize: () => 'vendor=a\nb' })
  const result = await (await asCaller(4, () => client.start(report, undefined), state)).result()
  assert.deepEqual([result.trace, result.state], ['44', ''])
})

test('a task without a trace does not inherit the context of its worker', async (t) => {
  asCaller(5, () => work(t, { address: untraced.address, serve: [report] }))
  assert.equal((await untraced.client.run(report, undefined)).spanId, '')
})
