// Tests of the reports about network I/O and randomness in function code, without a server.
import assert from 'node:assert/strict'
import { randomInt, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer, get } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { after, test } from 'node:test'
import { BasicTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-base'
import { z } from 'zod'
import * as pawl from '../dist/esm/index.js'
import { currentBranch } from '../dist/esm/replay/branch.js'
import { Story } from './story.js'

const paths: unknown[] = []
const server = createServer((request, response) => response.end(String(paths.push(request.url))))
await once(server.listen(0, '127.0.0.1'), 'listening')
const { port } = server.address() as AddressInfo
const url = `http://127.0.0.1:${port}`
after(() => server.close().closeAllConnections())

const strictStory = (body: () => unknown) =>
  Object.assign(new Story(async () => void (await body())), { options: { strict: true } })

test('a strict function stalls at the line that draws a random value', async () => {
  for (const draw of [() => Math.random(), () => randomUUID(), () => randomInt(9), () => crypto.randomUUID()]) {
    assert.match(await strictStory(draw).replay(), /stall: .*draws a random value at .*nondeterminism.test.[jt]s:\d+/)
  }
})

test('a strict function stalls instead of sending a request', async () => {
  const socket = connect(port, '127.0.0.1')
  await once(socket, 'connect')
  for (const send of [() => fetch(`${url}/pay`), () => get(`${url}/pay`), () => socket.write('')]) {
    assert.match(await strictStory(send).replay(), /stall: .*uses the network at .*nondeterminism.test.[jt]s:\d+/)
  }
  socket.destroy()
  await fetch(`${url}/outside`)
  assert.deepEqual(paths, ['/outside'])
})

test('another function continues with a warning', async () => {
  const story = new Story(async () => Math.random() < 1 && [...currentBranch()!.machine.warnings])
  assert.match(await story.replay(), /^{"result":\["the function draws a random value/)
})

test('recorded values and exporters are not reported, but code in a span is', async () => {
  const exports: Promise<unknown>[] = []
  const exporter = { export: () => void exports.push(fetch(`${url}/${Math.random()}`)), shutdown: async () => {} }
  const tracer = new BasicTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).getTracer('test')
  const step = pawl.remoteStep('a', { output: z.object({ id: z.string().default(() => randomUUID()) }) })
  const story = strictStory(async () => [tracer.startSpan('span').end(), pawl.uuid(), pawl.random(), await step(0)])
  await story.replay()
  assert.match(await story.end(['a', {}]), /"result":null/)
  assert.ok((await Promise.all(exports)).length > 0)
  assert.match(await strictStory(() => tracer.startActiveSpan('span', () => Math.random())).replay(), /stall/)
})

test('a module can be exempted', async (t) => {
  process.env.PAWL_UNCHECKED_MODULES = 'metrics, nondeterminism.test'
  t.after(() => delete process.env.PAWL_UNCHECKED_MODULES)
  assert.equal(await strictStory(() => Math.random()).replay(), '{"result":null}')
})
