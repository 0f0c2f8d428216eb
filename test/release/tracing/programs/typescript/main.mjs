// The TypeScript worker and caller of the tracing tests; see ../../doc.go.
import { setTimeout } from 'node:timers/promises'
import { trace } from '@opentelemetry/api'
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-proto'
import { BatchSpanProcessor, NodeTracerProvider } from '@opentelemetry/sdk-trace-node'
import * as pawl from '../../../../../sdk/typescript/dist/esm/index.js'

const [prefix, command, one, two] = process.argv.slice(2)
const provider = new NodeTracerProvider({ spanProcessors: [new BatchSpanProcessor(new OTLPTraceExporter())] })
provider.register()
const tracer = trace.getTracer('test')

const mark = (name, owner, point) =>
  tracer.startSpan(name, { attributes: { 'test.owner': owner, 'test.point': point } }).end()
const body = (point) => mark('user body', pawl.executionId(), point)
const within = (name, call) => tracer.startActiveSpan(name, (span) => call().finally(() => span.end()))

const step = (failures) => async () => {
  await setTimeout(20) // Other tasks start meanwhile.
  mark('user step', pawl.attempt().taskId, 0)
  if (pawl.attempt().number <= failures) throw new Error('private reason')
  return {}
}

const work = pawl.step(`${prefix}_work`, step(0))
const flaky = pawl.step(`${prefix}_flaky`, step(1))

const child = pawl.fn(`${prefix}_child`, async () => {
  body(0)
  await work({})
  body(1)
  return {}
})

pawl.fn(`${prefix}_flow`, async () => {
  body(0)
  await flaky({})
  body(1)
  await pawl.waitFor('go')
  body(2)
  await pawl.spawn(async () => {
    body(3)
    await work({})
  })
  body(4)
  await pawl.sleep('50ms')
  body(5)
  await child({})
  body(6)
  return {}
})

if (command === 'call') {
  const client = new pawl.Client()
  const first = await within('user start', () => client.start(one))
  await within('user signal', () => first.signal('go'))
  await within('user run', () => client.run(two))
  await first.result()
} else {
  await pawl.serve({ hooks: command === 'replay' ? { eagerReplay: true, keepMillis: 0 } : {} })
}
await provider.shutdown()
