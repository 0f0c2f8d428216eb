import assert from 'node:assert/strict'
import { test } from 'node:test'
import { create } from '@bufbuild/protobuf'
import { type WorkRequest, WorkRequestSchema, WorkResponseSchema } from '../dist/esm/gen/worker_pb.js'
import type { Command, WorkStreamConfig, WorkStreamEvent } from '../dist/esm/work-stream/messages.js'
import { WorkStream } from '../dist/esm/work-stream/work-stream.js'

const registration: WorkStreamConfig['registration'] = { steps: [], functions: [] }
const config = { leaseMillis: 1000, registration } as WorkStreamConfig

test('other reports pass a large report that was interrupted on two streams', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval'] })
  const events: WorkStreamEvent[] = []
  const stream = new WorkStream(config, (posted) => events.push(...posted))
  const reconnect = () => {
    const sent = { held: [] as unknown[], reports: [] as unknown[] }
    stream.streamEnded()
    stream.attach({
      send({ hello, reports = [] }) {
        sent.held.push(...(hello?.held ?? []).map(({ taskId }) => taskId))
        sent.reports.push(...reports.map(({ taskId }) => taskId))
      },
      congested: () => false,
      close() {},
    })
    return sent
  }
  const complete = (handle: number, bytes: number): Command => {
    return { type: 'release', handle, verdict: { case: 'complete', value: { output: 'x'.repeat(bytes) } } }
  }
  reconnect()
  stream.receive(create(WorkResponseSchema, { tasks: [{ taskId: 'large' }, { taskId: 'small' }] }))
  stream.execute({ capacity: 0, commands: [complete(1, 600_000), complete(2, 500_000)] })
  assert.deepEqual(reconnect().reports, ['large', 'small'])
  for (let i = 0; i < 2; i++) {
    const sent = reconnect()
    t.mock.timers.tick(2999)
    assert.deepEqual(sent, { held: ['large', 'small'], reports: ['small'] })
    t.mock.timers.tick(3000)
    assert.deepEqual(sent.reports, ['small', 'large'])
  }
  const warnings = events.flatMap((event) => (event.type === 'warning' ? event.message : []))
  assert.match(warnings.join('\n'), /^a large report for task large was interrupted repeatedly.*$/)
})

test('results wait for the link, and keep their slots and leases until they are acknowledged', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval'] })
  const events: WorkStreamEvent[] = []
  const sent: WorkRequest[] = []
  let allowed = 2
  const stream = new WorkStream(config, (posted) => events.push(...posted))
  const send = (message: object) => void sent.push(create(WorkRequestSchema, message))
  const last = () => {
    const { credit, reports, heartbeat } = sent.at(-1) as WorkRequest
    return [credit, reports.map(({ lease }) => lease), heartbeat?.received, heartbeat?.leases]
  }
  const acknowledged = () => events.filter(({ type }) => type === 'acknowledged').length
  stream.attach({ send, congested: () => sent.length >= allowed, close() {} })
  stream.receive(create(WorkResponseSchema, { tasks: [7n, 8n, 9n].map((lease) => ({ taskId: `t${lease}`, lease })) }))
  const verdict = { case: 'complete', value: { output: 'x'.repeat(2 << 20) } } as const
  const results = [1, 2].map((handle): Command => ({ type: 'release', handle, verdict, holdsSlot: true }))
  stream.execute({ capacity: 5, commands: results })
  assert.deepEqual(last(), [1, [7n], undefined, undefined])
  t.mock.timers.tick(500)
  allowed = Infinity
  stream.execute({ capacity: 5, commands: [{ type: 'renew', handle: 3 }] })
  assert.deepEqual(last(), [1, [9n, 8n], 1n, [7n, 8n, 9n]])
  assert.equal(acknowledged(), 0)
  stream.receive(create(WorkResponseSchema, { results: [{ call: 1n }] }))
  assert.equal(acknowledged(), 1)
  t.mock.timers.tick(500)
  assert.deepEqual(last(), [0, [], 2n, [8n, 9n]])
})

test('a renewal that finds its lease stale reports the loss', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval'] })
  const events: WorkStreamEvent[] = []
  const stream = new WorkStream(config, (posted) => events.push(...posted))
  stream.attach({ send() {}, congested: () => false, close() {} })
  stream.receive(create(WorkResponseSchema, { tasks: [{ taskId: 'kept' }, { taskId: 'lost' }] }))
  stream.execute({ capacity: 2, commands: [1, 2].map((handle): Command => ({ type: 'renew', handle })) })
  events.length = 0
  stream.receive(create(WorkResponseSchema, { results: [{ call: 1n }, { call: 2n, error: { code: 'stale_lease' } }] }))
  assert.deepEqual(events, [
    { type: 'renewed', handle: 1, cancelRequested: false, dropped: false },
    { type: 'lost', handle: 2 },
  ])
})
