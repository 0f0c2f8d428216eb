// Tests agents inside forward-only functions.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as ai from 'ai'
import { z } from 'zod'
import { durable, inFunction, stepsOf, untracked } from '../../dist/esm/ai.js'
import * as pawl from '../../dist/esm/index.js'
import { collect, productionHooks, recorder, work } from '../support.js'
import { inputSchema, kit, order, prompt, serve, serveForwardOnly, testModes, toolOf } from './fixtures.js'
import { type Reply, scriptedModel } from './model-server.js'

testModes('an agent waits at a rejected API key, and continues without repeating its tool', async (t, mode, name) => {
  const replies = [{ calls: { pay: order } }, { status: 401 }, { status: 401 }, { text: 'Paid' }]
  const { model } = await scriptedModel(t, replies)
  let payments = 0
  const settings = durable(
    name,
    { model, tools: { pay: toolOf(() => ++payments) } },
    { model: { retries: 1 }, publish: 'off' },
  )
  const body = async () => (await new ai.ToolLoopAgent(settings)[mode]({ prompt })).text
  const run = await serve(t, body, undefined, pawl.durableFn).start()
  assert.match((await kit.waitForStall(run))[0].text, /HTTP 401/)
  await run.retry()
  assert.deepEqual([await run.result(), payments], ['Paid', 1])
})

test("onError delivers the provider's error to the function", async (t) => {
  const { model } = await scriptedModel(t, [{ status: 400 }])
  const settings = durable('raising', { model }, { onError: 'raise' })
  const body = () => ai.generateText({ ...settings, prompt }).catch((error: pawl.StepFailed) => error.data)
  assert.deepEqual(await serve(t, body, undefined, pawl.durableFn).run(), { statusCode: 400 })
})

test('a permanent error inside a stream parks the call', async (t) => {
  const { model, requests } = await scriptedModel(t, [{ fault: 'error', error: { code: 'context_length_exceeded' } }])
  const settings = durable('overlong', { model }, { publish: 'off' })
  const run = await serveForwardOnly(t, () => ai.streamText({ ...settings, prompt }).text).start()
  await kit.waitForStall(run)
  assert.equal(requests.length, 1)
  await run.terminate()
})

test('an output that does not fit its schema stalls the function', async (t) => {
  const { model } = await scriptedModel(t, [{ text: '{}' }])
  const settings = { ...durable('typed', { model }), prompt, output: ai.Output.object({ schema: inputSchema }) }
  const body = async () => (await ai.generateText(settings)).output
  await assert.rejects(serve(t, body, undefined, pawl.durableFn).run(), /stalled: .*NoObjectGenerated/)
})

testModes(
  'billed failures park a model call after five retries, and HTTP errors do not count',
  async (t, mode, name) => {
    const broken: Reply[] = Array(6).fill({ text: 'partial', fault: 'close' })
    const statuses = [400, 401, 429, 500].map((status) => ({ status }))
    const { model, requests } = await scriptedModel(t, [
      broken[0]!,
      ...statuses,
      ...broken.slice(1),
      ...broken,
      { text: 'ok' },
    ])
    Object(model).config.includeUsage = true // Otherwise the status 400 repeats the request without that option.
    const agent = new ai.ToolLoopAgent(durable(name, { model }, { publish: 'off' }))
    const run = await serveForwardOnly(t, async () => (await agent[mode]({ prompt })).text).start()
    for (const count of [10, 16]) {
      await kit.waitForStall(run)
      await kit.advance('12h')
      await kit.waitForStall(run)
      assert.equal(requests.length, count)
      await run.retry()
    }
    assert.equal(await run.result(), 'ok')
  },
)

test('attempts of a model call that end without a report count as billed', async (t) => {
  const { model, requests } = await scriptedModel(t, [...Array(6).fill({ text: 'lost' }), { text: 'ok' }])
  let losses = 6
  const wrapGenerate: ai.LanguageModelMiddleware['wrapGenerate'] = async ({ doGenerate }) => {
    const result = await doGenerate()
    if (losses-- > 0) kit.crashAfter(stepsOf('silent')[0]!)
    return result
  }
  const settings = durable('silent', { model: ai.wrapLanguageModel({ model, middleware: { wrapGenerate } }) })
  const run = await serveForwardOnly(t, async () => (await ai.generateText({ ...settings, prompt })).text).start()
  await kit.waitForStall(run)
  await kit.advance('12h')
  assert.match((await kit.waitForStall(run))[0].text, /6 attempts have failed or timed out/)
  assert.equal(requests.length, 6)
  await run.retry()
  assert.equal(await run.result(), 'ok')
})

test('failed connections and a model step with its own retries are not parked after five retries', async (t) => {
  const { model, requests } = await scriptedModel(t, [
    ...Array(8).fill({ fault: 'close' }),
    { text: 'a' },
    { text: 'b' },
  ])
  let refusals = 8
  const wrapGenerate: ai.LanguageModelMiddleware['wrapGenerate'] = async ({ doGenerate }) => {
    if (refusals-- <= 0) return doGenerate()
    throw new TypeError('fetch failed', { cause: Object.assign(new Error('refused'), { code: 'ECONNREFUSED' }) })
  }
  const agents = [
    durable('patient', { model }, { model: { retries: 10 } }),
    durable('offline', { model: ai.wrapLanguageModel({ model, middleware: { wrapGenerate } }) }),
  ]
  const { start } = serveForwardOnly(t, async () => {
    for (const settings of agents) await ai.generateText({ ...settings, prompt })
  })
  const run = await start()
  await kit.advance('12h')
  await run.result()
  assert.equal(requests.length, 10)
})

testModes('an unrecordable context of any tool is refused before the first model call', async (t, mode, name) => {
  const { model, requests } = await scriptedModel(t, [{ text: 'ok' }])
  const report = ai.tool({ description: 'Reports.', inputSchema, contextSchema: z.any(), execute: () => 1 })
  const settings = durable(name, { model, tools: { report } }, { publish: 'off' })
  let seen = new Map()
  const { run } = serveForwardOnly(t, async () => {
    const call = Object({ ...settings, prompt, toolsContext: { report: { seen } } })
    return (await (mode === 'stream' ? ai.streamText(call) : ai.generateText(call))).text
  })
  await assert.rejects(run(), /tool.report: Pawl cannot record changes to context.seen/)
  assert.equal(requests.length, 0)
  seen = untracked(new Map())
  assert.equal(await run(), 'ok')
  assert.deepEqual(
    [Object(requests[0]).tools[0].function.description, settings.tools.report.description],
    ['Reports.', 'Reports.'],
  )
})

for (const [kind, declare] of Object.entries({ classic: pawl.fn, forward: pawl.durableFn })) {
  test(`a replay reports a tool that has selected the next agent in a captured variable (${kind})`, async (t) => {
    const { model } = await scriptedModel(t, [{ calls: { handOver: order } }, { text: 'Sales here.' }])
    const name = `swarm_${kind}`
    const known = pawl.declared().length
    durable(name, { model, tools: { handOver: toolOf(() => 1) } })
    const { start, worker } = serve(
      t,
      async () => {
        let instructions = 'You do triage.'
        const settings = durable(name, { model, tools: { handOver: toolOf(() => (instructions = 'You do sales.')) } })
        await ai.generateText({
          ...settings,
          prompt,
          stopWhen: ai.isStepCount(2),
          prepareStep: () => ({ instructions }),
        })
        await pawl.waitFor('next')
      },
      { ...productionHooks, keepMillis: 0 },
      declare,
    )
    const run = await start()
    await kit.advance(0)
    await worker.stop()
    const logger = recorder()
    work(t, { serve: pawl.declared().slice(known), logger })
    await run.signal('next', null)
    if (kind === 'forward') return assert.rejects(run.result(), /next agent in a captured variable/)
    await run.result()
    assert.equal(logger.lines.filter((line) => line.includes('captured variable')).length, 1)
  })

  test(`a tool that yields preliminary results is reported by name (${kind})`, async (t) => {
    const { model, requests, toolResults } = await scriptedModel(t, [{ calls: { track: order } }, { text: 'ok' }])
    const track = toolOf(async function* () {
      yield* ['loading', 'shipped']
    })
    const name = `yielding_${kind}`
    const agent = new ai.ToolLoopAgent(durable(name, { model, tools: { track } }))
    const fn = declare(name, async () => (await agent.generate({ prompt })).text)
    const logger = recorder()
    work(t, { serve: [fn, ...stepsOf(name)], logger })
    if (kind === 'forward') {
      await assert.rejects(kit.run(fn, undefined), /tool track yields preliminary results/)
      return assert.equal(requests.length, 0)
    }
    await kit.run(fn, undefined)
    assert.deepEqual(toolResults(), ['shipped'])
    assert.equal(logger.lines.filter((line) => line.includes('tool track yields')).length, 1)
  })
}

test('a tool that returns an async iterable is parked', async (t) => {
  const { model } = await scriptedModel(t, [{ calls: { track: order } }])
  let calls = 0
  const settings = durable('iterable', { model, tools: { track: toolOf(() => ReadableStream.from([++calls])) } })
  const run = await serveForwardOnly(t, async () => (await ai.generateText({ ...settings, prompt })).text).start()
  assert.match((await kit.waitForStall(run))[0].text, /tool track yields preliminary results/)
  assert.equal(calls, 1)
  await run.terminate()
})

testModes('a tool that waits in the function keeps its generated default', async (t, mode, name) => {
  const { model } = await scriptedModel(t, [{ calls: { refund: order } }, { text: 'ok' }])
  const paid: string[] = []
  const pay = pawl.step(`${name}_pay`, (reference: string) => paid.push(reference))
  const refund = inFunction(
    ai.tool({
      inputSchema: inputSchema.extend({ reference: z.string().default(() => crypto.randomUUID()) }),
      async execute({ reference }) {
        pawl.setState({ reference })
        await pawl.waitFor('approve')
        return pay(reference)
      },
    }),
  )
  const agent = new ai.ToolLoopAgent(durable(name, { model, tools: { refund } }, { publish: 'off' }))
  const run = await serveForwardOnly(t, async () => (await agent[mode]({ prompt })).text).start()
  await kit.advance(0)
  const { reference } = await run.state()
  await run.signal('approve', null)
  assert.deepEqual([await run.result(), paid], ['ok', [reference]])
})

testModes('a new transform cannot change the amount of a tool that waits in the function', async (t, mode, name) => {
  const { model } = await scriptedModel(t, [{ calls: { refund: { amount: 10 } } }])
  let factor = 1
  const refund = inFunction(
    ai.tool({
      inputSchema: z.object({ amount: z.number().transform((amount) => amount * factor) }),
      execute: ({ amount }) => pawl.waitFor('approve').then(() => amount),
    }),
  )
  const agent = new ai.ToolLoopAgent(durable(name, { model, tools: { refund } }, { publish: 'off' }))
  const run = await serveForwardOnly(t, async () => (await agent[mode]({ prompt })).text).start()
  await kit.advance(0)
  factor = 100
  await run.signal('approve', null)
  await assert.rejects(run.result(), /different input.*tool refund/)
})

test('a streamed array stalls if its elements would differ in a replay', async (t) => {
  const { model } = await scriptedModel(t, Array(3).fill({ text: '{"elements": [{"amount":5}, {"amount":6}]}' }))
  const settings = durable('elements', { model }, { publish: 'off' })
  const amounts = z.object({ amount: z.number() })
  let element: z.ZodType = amounts
  const { start, run } = serveForwardOnly(t, async () => {
    const seen = await collect(
      ai.streamText({ ...settings, prompt, output: ai.Output.array({ element }) }).elementStream,
    )
    await pawl.waitFor('ok')
    return seen
  })
  const [unchanged, changed] = [await start(), await start()]
  await unchanged.signal('ok', null)
  assert.deepEqual(await unchanged.result(), [{ amount: 5 }, { amount: 6 }])
  await kit.advance(0)
  element = amounts.transform(({ amount }) => ({ amount: amount * 100 }))
  await changed.signal('ok', null)
  await assert.rejects(changed.result(), /different array elements/)
  element = amounts.extend({ id: z.string().default(() => crypto.randomUUID()) })
  await assert.rejects(run(), /streamed Output.array generates a value/)
})
