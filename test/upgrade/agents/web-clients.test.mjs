// Runs agents with a stream transform on the current SDK, and reads their answers with toUIMessageStream of each SDK.
// The arguments are the directories of the SDKs, starting with the current one.
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { test } from 'node:test'

const sdks = process.argv.slice(2)
const load = (sdk, path) => createRequire(`${sdk}/package.json`)(path)
const [ai, { z }, pawl, { durable, stepsOf }, { testKit }] = [
  'ai',
  'zod',
  './dist/esm/index.js',
  './dist/esm/ai.js',
  './dist/esm/testing.js',
].map((path) => load(sdks[0], path))

const usage = { inputTokens: { total: 1 }, outputTokens: { total: 1 } }
const text = (delta) => ({ type: 'text-delta', id: '0', delta })
const finish = (unified) => ({ type: 'finish', usage, finishReason: { unified } })
const lookup = { type: 'tool-call', toolCallId: 'call', toolName: 'lookup', input: '{}' }

/** Returns a model that calls a tool and then answers. Its first stream breaks. */
function scriptedModel() {
  const responses = [
    [text('broken 99')],
    [text('checking 12'), lookup, finish('tool-calls')],
    [text('account '), text('1234'), finish('stop')],
  ]
  const doStream = async () => {
    const chunks = [{ type: 'text-start', id: '0' }, ...responses.shift()]
    return { stream: ai.simulateReadableStream({ chunks }) }
  }
  const identity = { specificationVersion: 'v4', provider: 'test', modelId: 'scripted', supportedUrls: {} }
  return { ...identity, doGenerate: doStream, doStream }
}

function redact() {
  return new globalThis.TransformStream({
    transform: (part, output) =>
      output.enqueue(part.type === 'text-delta' ? { ...part, text: part.text.replace(/\d/g, '#') } : part),
  })
}

/** Returns the text parts that a browser shows. */
async function shownText(sdk, address, id, options) {
  const client = new (load(sdk, './dist/esm/index.js').Client)({ address })
  const stream = load(sdk, './dist/esm/ai.js').toUIMessageStream(client.execution(id), 0, options)
  let parts = []
  for await (const message of ai.readUIMessageStream({ stream, terminateOnError: true })) parts = message.parts
  client.close()
  return parts.filter(({ type }) => type === 'text').map((part) => part.text)
}

const agents = ['text', 'text-and-tools'].map((publish) => {
  const tools = { lookup: ai.tool({ inputSchema: z.object({}), execute: () => 'found' }) }
  const settings = durable(publish, { model: scriptedModel(), tools }, { publish })
  const call = { ...settings, prompt: 'Which account?', stopWhen: ai.isStepCount(2), experimental_transform: redact }
  return { publish, fn: pawl.fn(publish, async () => ai.streamText(call).text) }
})

test('every client shows transformed text once, after a retry and a crash', { timeout: 120_000 }, async (t) => {
  const kit = await testKit(t)
  for (const { publish, fn } of agents) {
    kit.crashAfter(stepsOf(publish).at(-1))
    const execution = await kit.start(fn, undefined)
    assert.equal(await execution.result(), 'account ####')
    for (const sdk of sdks) {
      for (const oneAnswer of [false, true]) {
        const shown = await shownText(sdk, kit.address, execution.id, { oneAnswer })
        assert.deepEqual(shown, ['checking ##', 'account ####'], `${sdk}, publish: ${publish}`)
      }
    }
  }
})
