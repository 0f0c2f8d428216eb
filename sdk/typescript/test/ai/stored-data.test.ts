// Tests the storage of tool results, errors and context changes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as ai from 'ai'
import { z } from 'zod'
import { durable, inFunction, stepsOf, untracked } from '../../dist/esm/ai.js'
import * as pawl from '../../dist/esm/index.js'
import { work } from '../support.js'
import { attemptsOf, inputSchema, kit, order, prompt, serve, testModes, toolOf } from './fixtures.js'
import { scriptedModel } from './model-server.js'

class Money {
  #cents = 150
  format() {
    return `${this.#cents} cents`
  }
  toJSON() {
    return this.#cents
  }
}

testModes('the model receives the same class instances and errors as without Pawl', async (t, mode, name) => {
  const text = (money: Money) => ({ type: 'text' as const, value: money.format() })
  const tools = {
    query: toolOf(() => ({ rows: [new Money()], parsers: [Number], error: new Error('x'), ids: new Set([1]) })),
    price: ai.tool({ inputSchema, execute: () => new Money(), toModelOutput: ({ output }) => text(output) }),
    prices: ai.tool({ inputSchema, execute: () => [new Money()], toModelOutput: ({ output }) => text(output[0]!) }),
    declined: toolOf(() => Promise.reject(Object.assign(new RangeError('no'), { code: 'E1' }))),
    rejected: toolOf(() => Promise.reject(order)),
  }
  const script = [{ calls: Object.fromEntries(Object.keys(tools).map((key) => [key, order])) }, { text: 'ok' }]
  const { model, toolResults } = await scriptedModel(t, [...script, ...script])
  const agent = new ai.ToolLoopAgent(durable(name, { model, tools }))
  const body = async () => {
    const [step] = await (await agent[mode]({ prompt })).steps
    const { error } = Object(step?.content.find((part) => part.type === 'tool-error' && part.toolName === 'declined'))
    return [error.name, error.message, error.code]
  }
  assert.deepEqual([await serve(t, body).run(), toolResults()?.sort()], [await body(), toolResults()?.sort()])
})

test('a tool runs once if its result or error cannot be stored', async (t) => {
  const circular: Record<string, unknown> = {}
  circular.self = circular
  const results = [() => circular, () => Promise.reject(circular), () => ({ toJSON: () => assert.fail('secret') })]
  const { model } = await scriptedModel(t, Array(3).fill({ calls: { pay: order } }))
  let payments = 0
  const settings = durable('unstorable', { model, tools: { pay: toolOf(() => results[payments++]?.()) } })
  const { run } = serve(t, async () => (await ai.generateText({ ...settings, prompt })).text)
  for (const expected of [1, 2, 3]) {
    await assert.rejects(run(), {
      status: 'FAILED',
      type: 'UnsupportedResult',
      reason: /pay has already run(?!.*secret)/,
    })
    assert.equal(payments, expected)
  }
})

test('a context value that is not plain data stalls before the tool runs, unless it is untracked', async (t) => {
  const { model } = await scriptedModel(t, Array(12).fill({ calls: { pay: order } }))
  const received: object[] = []
  const pay = ai.tool({
    inputSchema,
    contextSchema: z.custom<{ client: object; left: number; bytes: Uint8Array; url: URL }>(),
    execute(_, { context }) {
      received.push(Object.assign(context.client, { token: 'lazy' }))
      context.bytes[0] = --context.left
      context.url.pathname = '/paid'
    },
  })
  const settings = durable('clients', { model, tools: { pay } })
  let client = {}
  const { run } = serve(t, async () => {
    const context = { client, left: 4, bytes: Buffer.alloc(1), url: new URL('http://127.0.0.1') }
    await ai.generateText({ ...settings, toolsContext: { pay: context }, prompt })
    return [context.left, context.bytes[0], context.url.pathname]
  })
  const accessor = Object.defineProperty({}, 'left', { get: () => 4, enumerable: true })
  for (client of [{ left: 4, log() {} }, new Money(), new Proxy({}, {}), new Set(), () => {}, accessor]) {
    await assert.rejects(run(), /stall.*context\.client.*untracked/s)
    assert.equal(received.length, 0)
    untracked(client)
    assert.deepEqual(await run(), [3, 3, '/paid'])
    assert.equal(received.pop(), client)
  }
})

test('a change reaches an object that the tool also removes from its context', async (t) => {
  const { model } = await scriptedModel(t, [{ calls: { take: order } }])
  const contextSchema = z.custom<{ queue: { cart: { cents: number } }[] }>()
  const take = ai.tool({
    inputSchema,
    contextSchema,
    execute: (_, { context }) => (context.queue.pop()!.cart.cents += 500),
  })
  const settings = durable('detached', { model, tools: { take } })
  const { run } = serve(t, async () => {
    const cart = { cents: 0 }
    await ai.generateText({ ...settings, toolsContext: { take: { queue: [{ cart }] } }, prompt })
    return cart.cents
  })
  assert.equal(await run(), 500)
})

test('a context change that cannot be replayed fails the execution before the next tool runs', async (t) => {
  const { model } = await scriptedModel(t, [
    { calls: { spend: order, inline: order } },
    { calls: { mark: order, spend: order } },
  ])
  const contextSchema = z.custom<{ spent: number; seen?: Set<number> }>()
  const spend = ai.tool({ inputSchema, contextSchema, execute: (_, { context }) => context.spent++ })
  const mark = ai.tool({ inputSchema, contextSchema, execute: (_, { context }) => void (context.seen = new Set()) })
  const settings = durable('conflict', { model, tools: { spend, inline: inFunction(spend), mark } })
  const { run, start } = serve(t, async () => {
    const state = { spent: 0 }
    await ai.generateText({ ...settings, toolsContext: { spend: state, inline: state, mark: state }, prompt })
  })
  await assert.rejects(run(), { type: 'ContextConflict', reason: /context\.spent/ })
  const second = await start()
  await assert.rejects(second.result(), { type: 'UnsupportedContext', reason: /already run.*context\.seen/ })
  assert.deepEqual(await attemptsOf(second, 'conflict.tool.spend'), [])
})

testModes('invalid model output and prompt hashes do not reveal a masked value', async (t, mode, name) => {
  const truncated = '{"card":"SECRET",'
  const answers = ['{"card":"SECRET","order":1}', truncated]
  const { model } = await scriptedModel(
    t,
    answers.flatMap((text) => [{ calls: { pay: truncated } }, { text }]),
  )
  const load = pawl.step(`${name}_load`, () => ({ card: 'SECRET' }))
  const agent = new ai.ToolLoopAgent({
    ...durable(name, { model, tools: { pay: toolOf(() => 1) } }, { recordPrompts: true }),
    output: ai.Output.object({ schema: inputSchema }),
  })
  const { fn, worker, start } = serve(t, async () => (await agent[mode]({ prompt: (await load()).card })).output)
  await worker.ready
  const { definition } = await kit.client.api.definitions.get({ name: fn.name })
  const maskedFields = ['card', 'invalidJson', 'prompt']
  await kit.client.apply({ ...JSON.parse(definition?.source ?? ''), maskedFields }, { overwrite: true })
  const hashes = []
  for (const reason of [/match schema/, /could not parse/]) {
    const run = await start()
    await assert.rejects(run.result(), { type: 'AI_NoObjectGeneratedError', reason })
    const recording = await run.record()
    assert.doesNotMatch(Buffer.from(recording).toString(), /SECRET/)
    const outcome = await pawl.replay(recording)
    outcome.assertSame()
    hashes.push((await attemptsOf(run, `${name}.model`))[0]?.output.promptHashes)
  }
  assert.notDeepEqual(hashes[0], hashes[1])
})

test('reordered context keys keep their order', async (t) => {
  const { model } = await scriptedModel(t, Array(2).fill({ calls: { touch: order } }))
  const touch = ai.tool({
    inputSchema,
    contextSchema: z.custom<{ a?: number; caches: Record<string, number>[] }>(),
    execute(_, { context }) {
      for (const cache of [context, ...context.caches]) {
        delete cache.a
        Object.assign(cache, { c: 3, a: 1 })
      }
    },
  })
  const settings = durable('reordered', { model, tools: { touch } })
  const body = async () => {
    const caches: Record<string, number>[] = [
      { a: 1, c: 3 },
      { 7: 0, a: 0, b: 2 },
    ]
    const context = { a: 1, caches }
    await ai.generateText({ ...settings, toolsContext: { touch: context }, prompt })
    return JSON.stringify(context)
  }
  assert.equal(await serve(t, body).run(), await body())
})

test('a strict function masks the JSON text of an MCP result', async (t) => {
  const { model } = await scriptedModel(t, [{ calls: { find: order } }])
  const texts = [
    '{"z":1,"_secrets":"SECRET"}',
    '[ {"_secrets": "SECRET", "id": 12345678901234567891} ]',
    'prose',
    'null',
  ]
  const result = { content: texts.map((text) => ({ type: 'text', text })) }
  const settings = durable('json_text', { model, tools: { find: toolOf(() => result) } })
  const fn = pawl.fn('json_text', { strict: true }, async () => {
    const { toolResults } = await ai.generateText({ ...settings, prompt })
    return toolResults[0]?.output
  })
  work(t, { serve: [fn, ...stepsOf('json_text')] })
  const run = await kit.start(fn, undefined)
  assert.deepEqual(await run.result(), result)
  const [task] = await attemptsOf(run, 'json_text.tool.find')
  assert.match(JSON.stringify(task?.output), /^(?!.*SECRET).*prose/)
})
