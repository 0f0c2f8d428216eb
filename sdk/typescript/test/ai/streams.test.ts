// Tests the chunks that clients receive. differential.test.ts covers combinations of transforms and sub-agents.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as ai from 'ai'
import { durable, inFunction, stepsOf, toUIMessageStream } from '../../dist/esm/ai.js'
import * as pawl from '../../dist/esm/index.js'
import { collect, productionHooks, work } from '../support.js'
import { attemptsOf, kit, order, prompt, rawText, serve, toolOf } from './fixtures.js'
import { transforms } from './generated-agents.js'
import { scriptedModel } from './model-server.js'

const secret = { text: 'account 1234' }
const redacted = { prompt, experimental_transform: transforms.redact }

async function answerOf(run: pawl.Execution<unknown>, oneAnswer = true) {
  const stream = toUIMessageStream(run, 0, { oneAnswer })
  const { parts = [] } = (await collect(ai.readUIMessageStream({ stream, terminateOnError: true }))).at(-1) ?? {}
  return parts.flatMap((part) =>
    'text' in part ? part.text : 'output' in part ? [[part.input, part.output]] : ([] as unknown[]),
  )
}

test('an answer has transformed text and tool results, without the text of a sub-agent or a failed attempt', async (t) => {
  const { model } = await scriptedModel(t, [
    { ...secret, fault: 'close' },
    { reasoning: 'pin 99', calls: { delegate: order } },
    { text: 'internal' },
    secret,
  ])
  const inner = durable('answer_inner', { model })
  const delegate = inFunction(toolOf(async () => (await ai.streamText({ ...inner, prompt }).text).length))
  const tools: ai.ToolSet = { delegate }
  const agent = new ai.ToolLoopAgent(durable('answer', { model, tools }, { publish: 'text-and-tools' }))
  const run = await serve(t, async () => (await agent.stream(redacted)).text).start()
  await run.result()
  assert.deepEqual(await answerOf(run), ['pin ##', [order, 8], 'account ####'])
  assert.doesNotMatch(await rawText(run), /\d|internal/)
})

test('a crash after the publication does not duplicate the text', async (t) => {
  const { model } = await scriptedModel(t, [secret])
  const settings = durable<ai.ToolSet>('crashed', { model })
  kit.crashAfter(stepsOf('crashed').at(-1)!)
  const run = await serve(t, () => ai.streamText({ ...settings, ...redacted }).text).start()
  await run.result()
  assert.deepEqual([await answerOf(run, false), (await attemptsOf(run, 'crashed.io')).length], [['account ####'], 2])
})

test('no combination of settings publishes unredacted text', async (t) => {
  const { model } = await scriptedModel(t, Array(9).fill(secret))
  const settings = durable('hidden', { model })
  const silent = durable('silent', { model }, { publish: 'none' })
  const wrapStream: ai.LanguageModelMiddleware['wrapStream'] = async ({ doStream }) => {
    const redact = new TransformStream({
      transform: (part, output) => output.enqueue({ ...part, delta: part.delta?.replace(/\d/g, '#') }),
    })
    return { stream: (await doStream()).stream.pipeThrough(redact) }
  }
  let options: Parameters<typeof ai.streamText>[0]
  const { start } = serve(t, () => ai.streamText(options).text, productionHooks)
  for (options of [
    { ...redacted, model: settings.model },
    { ...redacted, ...settings, telemetry: { functionId: 'own' } },
    { ...redacted, ...durable('hidden', { model, telemetry: { recordInputs: false, recordOutputs: false } }) },
    { ...settings, prompt, model: ai.wrapLanguageModel({ model: Object(settings.model), middleware: { wrapStream } }) },
  ]) {
    assert.equal(await rawText(await start()), 'account ####')
  }
  options = { ...silent, prompt }
  assert.equal(await rawText(await start()), '')
  options = { ...redacted, ...settings, telemetry: { isEnabled: false } }
  await assert.rejects((await start()).result(), /experimental_transform needs the telemetry/)
  options = { ...settings, prompt, telemetry: { isEnabled: false } }
  const strict = pawl.fn('unobserved', { strict: true }, async () => ai.streamText(options).text)
  work(t, { serve: [strict, ...stepsOf('hidden')] })
  await assert.rejects(kit.run(strict, undefined), /cannot record the end of this run/)
})

test('a parallel run without a transform keeps its live tokens', async (t) => {
  const { model } = await scriptedModel(t, [secret, secret])
  const [live, filtered] = [durable('unfiltered', { model }), durable('filtered', { model })]
  const run = await serve(t, () =>
    Promise.all(
      [
        { ...live, prompt },
        { ...filtered, ...redacted },
      ].map((call) => collect(ai.streamText(Object(call)).textStream)),
    ),
  ).start()
  const refs = (await collect(run.stream())).map(({ ref }) => ref)
  assert.deepEqual(new Set(refs), new Set(['unfiltered.model', 'filtered.io__1__text.model']))
})

test('transformed text is published while a tool waits, and a cancellation ends the run', async (t) => {
  const { model } = await scriptedModel(t, [{ ...secret, calls: { wait: order } }])
  const tools: ai.ToolSet = { wait: inFunction(toolOf(() => pawl.waitFor('approve'))) }
  const settings = durable('waiting', { model, tools })
  const run = await serve(t, () => ai.streamText({ ...settings, ...redacted }).text).start()
  for await (const { data } of run.stream<{ type: string }>()) if (data.type === 'finish') break
  await run.cancel()
  await assert.rejects(run.result(), { status: 'TERMINATED' })
  assert.equal(await rawText(run), 'account ####')
})

test('smoothStream splits the text without waiting for its delays', async (t) => {
  const { model } = await scriptedModel(t, [{ text: 'one moment', calls: { pay: order } }, { text: 'it is paid' }])
  let payments = 0
  const agent = new ai.ToolLoopAgent(durable('smooth', { model, tools: { pay: toolOf(() => ++payments) } }))
  const run = await serve(t, async () => {
    const result = await agent.stream({ prompt, experimental_transform: ai.smoothStream({ delayInMs: 3_600_000 }) })
    return collect(result.textStream)
  }).start()
  assert.deepEqual([await run.result(), payments], [['one ', 'moment', 'it ', 'is ', 'paid'], 1])
  assert.deepEqual(await answerOf(run), ['one moment', 'it is paid'])
})

test('a client reads text in the format of the Python adapters, which has no start or finish chunk', async (t) => {
  const publish = pawl.step('python.io', (delta: string) => pawl.emit({ type: 'text', delta }))
  kit.crashAfter(publish)
  const run = await serve(t, async () => [await publish('first'), await publish('second')].length).start()
  await run.result()
  assert.deepEqual(await answerOf(run, false), ['first', 'second'])
})
