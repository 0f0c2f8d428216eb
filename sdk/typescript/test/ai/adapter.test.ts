// The adapter for the Vercel AI SDK. The kit replays each function after every result and before every attempt.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as ai from 'ai'
import { MockLanguageModelV4 } from 'ai/test'
import { z } from 'zod'
import { durable, inFunction, stepsOf, toUIMessageStream } from '../../dist/esm/ai.js'
import * as pawl from '../../dist/esm/index.js'
import { collect, productionHooks, until, work } from '../support.js'
import { attemptsOf, inputSchema, kit, order, prompt, serve, testModes, toolOf } from './fixtures.js'
import { type Reply, scriptedModel } from './model-server.js'

async function lastMessage(stream: ReadableStream<ai.UIMessageChunk>) {
  const message = (await collect(ai.readUIMessageStream({ stream, terminateOnError: true }))).at(-1)
  return {
    texts: message?.parts.flatMap((part) => ('text' in part ? part.text : [])),
    cursor: Object(message?.metadata).cursor,
  }
}

testModes('only failed requests repeat after 429, 500, broken responses and a crash', async (t, mode, name) => {
  const broken = (['cut', 'close', 'error'] as const).map((fault) => ({
    fault,
    text: 'wrong words',
    calls: { refund: order },
  }))
  const { model, requests, toolResults } = await scriptedModel(t, [
    { status: 429, headers: { 'retry-after': '600' } },
    { status: 500 },
    { reasoning: 'I need data.', text: 'One moment.', calls: { lookup: order, refund: order } },
    ...broken,
    { text: 'It was refunded.', headers: { 'x-private': 'header' } },
  ])
  const keys: string[] = []
  const tools = {
    lookup: toolOf(() => ({ at: new Date(0) })),
    refund: toolOf(() => void keys.push(pawl.attempt().idempotencyKey)),
  }
  const agent = new ai.ToolLoopAgent({
    ...durable(name, { model, tools }, { recordPrompts: true }),
    instructions: 'Help.',
  })
  await kit.client.apply({ policy: name, taskTypes: [`${name}.model`], retryAfter: { maxSeconds: 3600 } })
  kit.crashAfter(stepsOf(name)[2]!)
  const run = await serve(t, async () => {
    const began = pawl.now().getTime()
    const result = await agent[mode]({ prompt })
    return [await result.text, (await result.usage).totalTokens, pawl.now().getTime() - began >= 600_000]
  }).start()
  assert.deepEqual(await run.result(), ['It was refunded.', 30, true])
  assert.deepEqual([requests.length, keys.length, keys[0]], [7, 2, keys[1]])
  assert.deepEqual(toolResults(), ['{"at":"1970-01-01T00:00:00.000Z"}', 'null'])
  const turns = (await attemptsOf(run, `${name}.model`)).filter(({ status }) => status === 'COMPLETED')
  const messages = [
    { role: 'system', text: 'Help.' },
    { role: 'user', text: prompt },
  ]
  assert.deepEqual(
    turns.map(({ input }) => input),
    [
      { model: 'small', turn: 1, prompt: messages },
      { model: 'small', turn: 2, prompt: [] },
    ],
  )
  assert.deepEqual(turns[1]?.output.usage, { input: 10, output: 5, total: 15 })
  assert.doesNotMatch(JSON.stringify(turns[1]?.output), /x-private|Where is|One moment/)
  assert.deepEqual((await pawl.replay(await run.record())).differences, [])
  if (mode === 'generate') return
  assert.match(JSON.stringify(await collect(run.stream())), /wrong/)
  assert.deepEqual((await lastMessage(toUIMessageStream(run))).texts, [
    'I need data.',
    'One moment.',
    'It was refunded.',
  ])
})

testModes('a 400 in a later turn fails the execution, and a retry continues there', async (t, mode, name) => {
  const { model, requests } = await scriptedModel(t, [
    { status: 408 },
    { calls: { lookup: order } },
    { status: 400 },
    { text: 'ok' },
  ])
  const agent = new ai.ToolLoopAgent(durable(name, { model, tools: { lookup: toolOf(() => 1) } }))
  const run = await serve(t, async () => (await agent[mode]({ prompt })).text).start()
  await assert.rejects(run.result(), { status: 'FAILED', reason: /HTTP 400/, data: { statusCode: 400 } })
  await run.retry()
  assert.deepEqual([await run.result(), requests.length], ['ok', 4])
})

testModes(
  'the model sees the same tool results as without Pawl, and only a Failure is retried',
  async (t, mode, name) => {
    const script: Reply[] = [
      { calls: { throws: order, flaky: order, yields: order, step: order, typed: { order: 1 } } },
      { text: 'ok' },
    ]
    const { model, requests } = await scriptedModel(t, [...script, ...script, ...script])
    const tools = {
      throws: toolOf(() => Promise.reject(new RangeError('no such order'))),
      flaky: toolOf(() => (pawl.attempt().number === 1 ? Promise.reject(new pawl.Failure('down')) : [1e20, NaN])),
      yields: toolOf(async function* () {
        yield* ['working', 'done']
      }),
      step: toolOf(pawl.step(`${name}_step`, (input: typeof order) => input)),
      typed: toolOf(() => 1),
    }
    const agent = new ai.ToolLoopAgent(durable(name, { model, tools }))
    const run = await serve(t, async () => (await agent[mode]({ prompt })).text).start()
    await run.result()
    for (const outside of [agent, new ai.ToolLoopAgent({ model, tools })]) await (await outside[mode]({ prompt })).text
    assert.deepEqual(requests[1]?.stream_options, mode === 'stream' ? { include_usage: true } : undefined)
    delete requests[1]?.stream_options
    const sent = (i: number) => JSON.stringify(requests[i]).replace(/call_\d/g, '')
    assert.deepEqual([sent(1), sent(3)], [sent(5), sent(5)])
    for (const [step, count] of Object.entries({ '.tool.throws': 1, '.tool.flaky': 2, '.tool.typed': 0, _step: 1 })) {
      assert.equal((await attemptsOf(run, name + step)).length, count, step)
    }
  },
)

testModes(
  'no model call starts after a cancellation, even if the tool catches it in the last turn',
  async (t, mode, name) => {
    const { model, requests } = await scriptedModel(t, Array(9).fill({ calls: { wait: order } }))
    const undone: string[] = []
    const undo = pawl.step(`${name}_undo`, (id: string) => undone.push(id))
    let [catches, turns] = [false, 0]
    const wait = toolOf(({ order }) => {
      pawl.compensate(undo, order)
      return pawl.waitFor('approved').catch((error) => catches || Promise.reject(error))
    })
    const settings = durable(name, { model, tools: { wait: inFunction(wait) } })
    const agent = new ai.ToolLoopAgent({ ...settings, stopWhen: ({ steps }) => steps.length === turns })
    const { start } = serve(t, async () => (await agent[mode]({ prompt })).text)
    for ([catches, turns] of [
      [false, 9],
      [false, 1],
      [true, 9],
      [true, 1],
    ] as const) {
      const run = await start()
      await kit.advance(0)
      await run.cancel()
      await assert.rejects(run.result(), { status: 'TERMINATED' })
    }
    assert.deepEqual([requests.length, undone.length], [4, 4])
  },
)

testModes(
  'a cancellation aborts the running request, and only shielded code can send another',
  async (t, mode, name) => {
    const { model, requests } = await scriptedModel(t, [{ text: 'Well', fault: 'hang' }, { text: 'Goodbye' }])
    const agent = new ai.ToolLoopAgent(durable(name, { model }))
    const ask = async (prompt: string) => (await agent[mode]({ prompt })).text
    const body = () =>
      ask('first')
        .catch(() => ask('again'))
        .finally(() => pawl.shield(() => ask('shielded')))
    const run = await serve(t, body, productionHooks).fn.start()
    await until(() => requests.length > 0)
    await run.cancel()
    await assert.rejects(run.result(), { status: 'TERMINATED' })
    assert.deepEqual(
      requests.map(({ messages }) => messages[0]?.content),
      ['first', 'shielded'],
    )
  },
)

testModes('a tool runs only after its approval, and its failure ends the agent', async (t, mode, name) => {
  const request = { calls: { refund: order } }
  const { model, requests } = await scriptedModel(t, [request, { text: 'denied' }, request, { text: 'paid' }, request])
  let refunds = 0
  const refund = toolOf(() => (++refunds > 1 ? Promise.reject(new pawl.Terminal('already refunded')) : 'ok'))
  const agent = new ai.ToolLoopAgent({
    ...durable(name, { model, tools: { refund } }),
    toolApproval: { refund: 'user-approval' },
  })
  const { start } = serve(t, async () => {
    const first = await agent[mode]({ prompt })
    const { approvalId } = (await first.content).find((part) => part.type === 'tool-approval-request')!
    const messages: ai.ModelMessage[] = [{ role: 'user', content: prompt }, ...(await first.responseMessages)]
    const approved = await pawl.waitFor<boolean>('decision')
    messages.push({ role: 'tool', content: [{ type: 'tool-approval-response', approvalId, approved }] })
    return (await agent[mode]({ messages })).text
  })
  const decide = async (approved: boolean) => {
    const run = await start()
    await run.signal('decision', approved)
    return run.result()
  }
  assert.deepEqual([await decide(false), refunds, await decide(true), refunds], ['denied', 0, 'paid', 1])
  await assert.rejects(decide(true), { status: 'FAILED', reason: /already refunded/ })
  assert.equal(requests.length, 5)
})

testModes(
  'an agent delegates to another, and invalid structured output fails with compensation',
  async (t, mode, name) => {
    const script: Reply[] = [{ calls: { delegate: order } }, { calls: { book: order } }, { text: 'booked' }]
    const { model, toolResults } = await scriptedModel(t, [
      ...script,
      { text: JSON.stringify(order) },
      ...script,
      { text: '{}' },
    ])
    const undone: unknown[] = []
    const compensation = pawl.step(`${name}_undo`, (call: { arguments: object }) => undone.push(call.arguments))
    const inner = new ai.ToolLoopAgent(
      durable(`${name}_inner`, { model, tools: { book: toolOf(() => 1) } }, { tools: { book: { compensation } } }),
    )
    const delegate = inFunction(toolOf(async () => (await (await inner[mode]({ prompt })).usage).totalTokens))
    const agent = new ai.ToolLoopAgent({
      ...durable(name, { model, tools: { delegate } }),
      output: ai.Output.object({ schema: inputSchema }),
    })
    const { run, start } = serve(t, async () => (await agent[mode]({ prompt })).output)
    const first = await start()
    assert.deepEqual([await first.result(), toolResults()], [order, ['30']])
    assert.match(JSON.stringify((await attemptsOf(first, `${name}.model`)).at(-1)?.output), /"text":\{"order"/)
    await assert.rejects(run(), { status: 'FAILED', type: 'AI_NoObjectGeneratedError' })
    assert.deepEqual(undone, [order])
  },
)

testModes('an oversized result fails once and names the tool', async (t, mode, name) => {
  const { model, requests } = await scriptedModel(t, [{ calls: { dump: order } }])
  const agent = new ai.ToolLoopAgent(durable(name, { model, tools: { dump: toolOf(() => 'x'.repeat(11 << 20)) } }))
  const run = await serve(t, async () => (await agent[mode]({ prompt })).text).start()
  await assert.rejects(run.result(), { type: 'TooLarge', reason: /tool\.dump/ })
  assert.deepEqual([(await attemptsOf(run, `${name}.tool.dump`)).length, requests.length], [1, 1])
})

testModes('a file is downloaded once, and a failed download ends the agent', async (t, mode, name) => {
  const { model, requests } = await scriptedModel(t, [{ calls: { lookup: order } }, { text: 'a cat' }])
  let downloads = 0
  const experimental_download = async () => {
    if (++downloads > 1) throw new pawl.Terminal('expired link')
    return [{ data: Buffer.from('pixels'), mediaType: 'image/png' }]
  }
  const agent = new ai.ToolLoopAgent(
    durable(name, { model, tools: { lookup: toolOf(() => 1) }, experimental_download }),
  )
  const file = { type: 'file', mediaType: 'image/png', data: new URL('http://127.0.0.1/cat.png') } as const
  const { run } = serve(t, async () => (await agent[mode]({ messages: [{ role: 'user', content: [file] }] })).text)
  assert.equal(await run(), 'a cat')
  await assert.rejects(run(), /expired link/)
  assert.deepEqual(
    requests.map((request) => JSON.stringify(request).includes(btoa('pixels'))),
    [true, true],
  )
})

const usage = {
  inputTokens: { total: 1, noCache: 1, cacheRead: 0, cacheWrite: 0 },
  outputTokens: { total: 1, text: 1, reasoning: 0 },
}

testModes('provider metadata and bytes reach the next request after a crash', async (t, mode, name) => {
  const providerMetadata = { provider: { signature: 'signed' } }
  const end = { usage, finishReason: { unified: 'tool-calls', raw: 'tools' } } as const
  const parts = [
    { type: 'file', mediaType: 'image/png', data: { type: 'data', data: new Uint8Array([1, 2, 3]) } },
    { type: 'tool-call', toolCallId: 'c', toolName: 'lookup', input: JSON.stringify(order), providerMetadata },
  ] as const
  const model = new MockLanguageModelV4({
    doGenerate: async () => ({
      ...end,
      warnings: [],
      content: [{ type: 'reasoning', text: 'Hm', providerMetadata }, ...parts],
    }),
    doStream: async () => ({
      stream: ai.simulateReadableStream({
        chunks: [
          { type: 'reasoning-start', id: '0' },
          { type: 'reasoning-delta', id: '0', delta: 'Hm' },
          { type: 'reasoning-delta', id: '0', delta: '', providerMetadata },
          { type: 'reasoning-end', id: '0' },
          ...parts,
          { type: 'finish', ...end },
        ],
      }),
    }),
  })
  const agent = new ai.ToolLoopAgent({
    ...durable(name, { model, tools: { lookup: toolOf(() => 1) } }),
    stopWhen: ai.isStepCount(2),
  })
  const ask = async () => (await (await agent[mode]({ prompt })).finalStep).response.timestamp instanceof Date
  kit.crashAfter(stepsOf(name)[1]!)
  assert.equal(await serve(t, ask).run(), true)
  await ask()
  const [, durably, , plainly] = [...model.doGenerateCalls, ...model.doStreamCalls]
  assert.deepEqual(durably?.prompt, plainly?.prompt)
  assert.match(JSON.stringify(durably?.prompt), /signed.*AQID.*signed/)
})

testModes('an approval keeps its id after a crash', async (t, mode, name) => {
  const request = { calls: { lookup: order, refund: order, close: order } }
  const { model } = await scriptedModel(t, [request, { text: 'paid' }])
  const called: string[] = []
  const logged = (name: string) => toolOf(() => called.push(name))
  const agent = new ai.ToolLoopAgent({
    ...durable(name, { model, tools: { lookup: logged('lookup'), refund: logged('refund'), close: logged('close') } }),
    async toolApproval({ toolCall }) {
      await pawl.sleep(1) // The framework can read ahead in the stream during this wait.
      return toolCall.toolName === 'lookup' ? 'not-applicable' : 'user-approval'
    },
  })
  const generated = new Set<string>()
  const ids: Record<string, string> = {}
  const { fn, worker, start } = serve(t, async () => {
    const first = await agent[mode]({ prompt })
    const { callId, response, content } = await first.finalStep
    generated.add(JSON.stringify([callId, response.id, response.timestamp]))
    const pending = content.filter((part) => part.type === 'tool-approval-request')
    for (const { toolCall, approvalId } of pending) ids[toolCall.toolName] ??= approvalId
    const approvedId = await pawl.waitFor<string>('approve')
    const answers = pending.map(({ approvalId }) => ({
      type: 'tool-approval-response' as const,
      approvalId,
      approved: approvalId === approvedId,
    }))
    return (await agent[mode]({ messages: [...(await first.responseMessages), { role: 'tool', content: answers }] }))
      .text
  })
  const run = await start()
  await kit.advance('1s')
  await worker.kill()
  work(t, { serve: [fn, ...stepsOf(name)] })
  await run.signal('approve', ids.refund)
  assert.deepEqual([await run.result(), called, generated.size], ['paid', ['lookup', 'refund'], 1])
})

testModes('tools change a shared context as they do without Pawl', async (t, mode, name) => {
  const script: Reply[] = [{ calls: { a: order, b: order } }, { calls: { a: order } }, { text: 'ok' }]
  const { model } = await scriptedModel(t, [...script, ...script])
  type Account = { balance: number; due?: Date }
  type State = { accounts: Account[]; used: Account[]; current?: Account; refunded?: boolean; logs?: number[][] }
  let refunds = 0
  const spend = ai.tool({
    inputSchema,
    contextSchema: z.object({ state: z.custom<State>() }),
    execute(_, { context: { state } }) {
      if (!state.refunded) refunds++
      state.refunded = true
      if (state.current) state.current.balance -= 30
      state.used.push((state.current = state.accounts.shift()!))
      delete state.current.due
      state.logs ??= Array(2).fill([])
      state.logs[0]?.push(state.current.balance)
    },
  })
  const settings = { ...durable(name, { model, tools: { a: spend, b: spend } }), stopWhen: ai.isStepCount(3) }
  const body = async () => {
    const accounts = [100, 200, 300, 400].map((balance) => ({ balance, due: new Date(0) }))
    const state = { accounts: [...accounts], used: [] }
    await (
      await ai[`${mode}Text`]({ ...settings, toolsContext: { a: { state }, b: { state } }, prompt })
    ).text
    return JSON.stringify([state, accounts])
  }
  assert.deepEqual([await serve(t, body).run(), refunds], [await body(), 1])
})

testModes('a bug in an inFunction tool stalls, and the model does not see it', async (t, mode, name) => {
  const { model, requests } = await scriptedModel(t, [{ calls: { refund: order } }, { text: 'ok' }])
  const refund = inFunction(toolOf(() => Promise.reject(new TypeError('a typo'))))
  const agent = new ai.ToolLoopAgent(durable(name, { model, tools: { refund } }))
  await assert.rejects(serve(t, async () => (await agent[mode]({ prompt })).text).run(), /stall.*a typo/s)
  assert.equal(requests.length, 1)
})

for (const callee of ['step', 'generate', 'stream'] as const) {
  test(`a nested call stalls until its tool is wrapped with inFunction (${callee})`, async (t) => {
    const { model, requests } = await scriptedModel(t, [{ calls: { pay: order } }, { text: 'ok' }, { text: 'ok' }])
    const name = `nested_${callee}`
    let payments = 0
    const wire = pawl.step(`${name}_wire`, () => ++payments)
    const inner = new ai.ToolLoopAgent(durable(`${name}_inner`, { model }))
    const nested = async () => (callee === 'step' ? wire() : (await inner[callee]({ prompt })).text)
    const pay = toolOf(() => nested().catch(() => 'failed'))
    let agent = new ai.ToolLoopAgent(durable(name, { model, tools: { pay } }))
    const { fn, worker } = serve(t, async () => (await agent.generate({ prompt })).text, { stalled() {} })
    const run = await fn.start()
    await until(async () => requests.length > 1 || /with inFunction/.test(JSON.stringify(await run.why())))
    assert.deepEqual([payments, requests.length], [0, 1])
    await worker.stop()
    agent = new ai.ToolLoopAgent(durable(name, { model, tools: { pay: inFunction(pay) } }))
    await work(t, { serve: [fn, wire, stepsOf(name)[0]!, ...stepsOf(`${name}_inner`)] }).ready
    await kit.advance('1m')
    assert.deepEqual([await run.result(), payments + requests.length], ['ok', 3])
  })
}

test('a replay stalls if a tool no longer accepts a recorded call, and generated defaults stay the same', async (t) => {
  const { model } = await scriptedModel(t, [{ calls: { pay: { cents: 500 }, added: order } }])
  const refs = new Set<string>()
  const payUpTo = (limit: number) =>
    ai.tool({
      inputSchema: z.object({ cents: z.number().max(limit), ref: z.string().default(() => crypto.randomUUID()) }),
      execute: ({ ref }) => void refs.add(ref),
    })
  let tools: ai.ToolSet = { pay: payUpTo(1000) }
  durable('edited', { model, tools })
  kit.crashAfter(stepsOf('edited')[1]!)
  const { fn, start } = serve(t, async () => {
    await ai.generateText({ ...durable('edited', { model, tools }), prompt })
    await pawl.waitFor('never')
  })
  const run = await start()
  await kit.advance('10m')
  const check = () => pawl.check({ serve: [fn, ...stepsOf('edited')] })
  assert.deepEqual([await check(), refs.size], [[], 1])
  for (tools of [{ pay: payUpTo(100) }, {}] as ai.ToolSet[]) {
    assert.match(JSON.stringify(await check()), /"stalls":true.*call_1_0 of the tool pay was valid/)
  }
  tools = { pay: payUpTo(1000), added: toolOf(() => 1) }
  assert.match(JSON.stringify(await check()), /"stalls":true.*the tool added was invalid/)
  await run.terminate()
})

test('reordered runs stall instead of swapping their responses, but a prompt can change', async (t) => {
  const { model } = await scriptedModel(t, Array(9).fill({ text: 'ok' }))
  const settings = durable('reordered', { model })
  let prompts: string[] = []
  const { start } = serve(t, async () => {
    await Promise.all(prompts.map((prompt) => ai.generateText({ ...settings, prompt })))
    return pawl.waitFor('pay')
  })
  const deploy = async (edited: string[]) => {
    prompts = ['alice', 'bob']
    const run = await start()
    await kit.advance(0)
    prompts = edited
    await run.signal('pay', 'paid')
    return run.result()
  }
  assert.equal(await deploy(['Dear alice', 'Dear bob']), 'paid')
  for (const edited of [['bob', 'alice'], ['bob'], ['alice', 'carol', 'bob']]) {
    await assert.rejects(deploy(edited), /belongs to another prompt/)
  }
})

testModes('masks cover tool arguments, results and contexts, and the recording replays', async (t, mode, name) => {
  const { model } = await scriptedModel(t, [{ calls: { lookup: order } }, { text: 'ok' }])
  const lookup = ai.tool({
    inputSchema,
    contextSchema: z.custom<{ order: { id?: string } }>(),
    execute: ({ order }, { context }) => ({ order: (context.order.id = order), at: new Date(0) }),
  })
  const settings = { ...durable(name, { model, tools: { lookup } }), stopWhen: ai.isStepCount(2), prompt }
  const { fn, worker, start } = serve(
    t,
    async () => (await ai[`${mode}Text`]({ ...settings, toolsContext: { lookup: { order: {} } } })).text,
  )
  await worker.ready
  const { definition } = await kit.client.api.definitions.get({ name: fn.name })
  await kit.client.apply({ ...JSON.parse(definition?.source ?? ''), maskedFields: ['order'] }, { overwrite: true })
  const run = await start()
  await run.result()
  const recording = await run.record()
  assert.doesNotMatch(Buffer.from(recording) + JSON.stringify(await collect(run.stream())), /o-7/)
  assert.deepEqual((await pawl.replay(recording)).differences, [])
})

testModes('the settings of an agent are refused by name before any request', async (t, mode, name) => {
  const { model, requests } = await scriptedModel(t, [])
  const tools = { refund: toolOf(() => 1) }
  const settings = durable(name, { model, tools })
  let extra = {}
  const { run } = serve(t, async () => (await new ai.ToolLoopAgent({ ...settings, ...extra })[mode]({ prompt })).text)
  for (const [message, overrides] of [
    [/the tool refund is not durable/, { tools }],
    [/the model small is not durable/, { model }],
    [/: timeout is not supported/, { timeout: { toolMs: 60_000 } }],
    [/experimental_toolApprovalSecret is not supported/, { experimental_toolApprovalSecret: 'secret' }],
    [/experimental_telemetry is not supported/, { experimental_telemetry: { isEnabled: false } }],
    [/include.rawChunks is not supported/, { include: { rawChunks: true } }],
    [/pass experimental_download to durable/, { experimental_download: async () => [] }],
    [/approval ids would change/, { prepareCall: () => ({ model: settings.model, tools: settings.tools, prompt }) }],
  ] as const) {
    extra = overrides
    await assert.rejects(run(), message)
  }
  assert.equal(requests.length, 0)
})

testModes('the settings of a single call are refused by name when they take effect', async (t, mode, name) => {
  const { model } = await scriptedModel(t, Array(4).fill({ text: 'One moment.', calls: { refund: order } }))
  let refunds = 0
  const settings = durable(name, { model, tools: { refund: toolOf(() => ++refunds) } })
  let extra: object = { experimental_toolApprovalSecret: 'secret', toolApproval: { refund: 'approved' } }
  const { run } = serve(
    t,
    async () => (await ai[`${mode}Text`]({ ...settings, prompt, abortSignal: pawl.cancelSignal(), ...extra })).text,
  )
  await assert.rejects(run(), /experimental_toolApprovalSecret is not supported/)
  extra = { timeout: { toolMs: 60_000 } }
  await assert.rejects(run(), /timeout.* not supported/)
  extra = {}
  assert.deepEqual([await run(), refunds], ['One moment.', 1])
  extra = {
    prepareStep: () =>
      ai
        .simulateReadableStream({ chunks: [{}], initialDelayInMs: 1 })
        .getReader()
        .read(),
  }
  await assert.rejects(run(), /the delay function of the AI SDK is not supported/)
})

test('tools from run time share a step, changes to a context are recorded, and replays send no telemetry', async (t) => {
  const { model } = await scriptedModel(t, [{ calls: { found: order } }, { calls: { found: order } }, { text: 'ok' }])
  let starts = 0
  const telemetry = { integrations: { onStart: () => void starts++ } }
  durable('dynamic', { model })
  const run = await serve(t, async () => {
    const context = { seen: [] as string[] }
    const contextSchema = z.custom<typeof context>()
    const found = ai.tool({ inputSchema, contextSchema, execute: ({ order }, { context }) => context.seen.push(order) })
    const settings = durable('dynamic', { model, tools: { found }, telemetry })
    await ai.generateText({ ...settings, toolsContext: { found: context }, stopWhen: ai.isStepCount(3), prompt })
    return context.seen
  }).start()
  assert.deepEqual([await run.result(), starts], [['o-7', 'o-7'], 1])
  assert.deepEqual((await attemptsOf(run, 'dynamic.tool'))[0]?.input, {
    id: 'call_1_0',
    name: 'found',
    arguments: order,
  })
})

test('a chat client reads one answer at a time from an open execution', async (t) => {
  const { model } = await scriptedModel(t, [{ text: 'first answer' }, { text: 'second answer' }])
  const settings = durable('chat', { model })
  const run = await serve(t, async () => {
    for (;;) await collect(ai.streamText({ ...settings, prompt: await pawl.waitFor<string>('say') }).textStream)
  }).start()
  let cursor = 0
  for (const text of ['first answer', 'second answer']) {
    await run.signal('say', prompt)
    const message = await lastMessage(toUIMessageStream(run, cursor, { oneAnswer: true }))
    assert.deepEqual(message.texts, [text])
    cursor = message.cursor
  }
  await toUIMessageStream(run, cursor).cancel()
  await run.cancel()
  assert.deepEqual(await collect(toUIMessageStream(run, cursor)), [{ type: 'start' }, { type: 'abort' }])
})

test('parallel streams keep their own text when one of them is retried', async (t) => {
  const { model, requests } = await scriptedModel(t, [
    { text: 'wrong', fault: 'close' },
    { text: 'one' },
    { text: 'two' },
  ])
  const settings = durable('parallel', { model })
  const run = await serve(t, () =>
    Promise.all(['a', 'b'].map((prompt) => ai.streamText({ ...settings, prompt }).text)),
  ).start()
  assert.deepEqual(await run.result(), requests[0]?.messages[0]?.content === 'a' ? ['two', 'one'] : ['one', 'two'])
  assert.deepEqual((await lastMessage(toUIMessageStream(run))).texts?.sort(), ['one', 'two'])
})

test('a replay runs a live model against the recorded tools', async (t) => {
  const call = { calls: { lookup: order } }
  const { model } = await scriptedModel(t, [
    call,
    { text: 'old' },
    call,
    { text: 'new' },
    { calls: { lookup: { order: 'other' } } },
  ])
  let lookups = 0
  const agent = new ai.ToolLoopAgent(durable('live', { model, tools: { lookup: toolOf(() => ++lookups) } }))
  const run = await serve(t, async () => (await agent.stream({ prompt })).text).start()
  await run.result()
  const replay = async () => pawl.replay(await run.record(), { live: ['live.model'] })
  assert.equal((await replay()).result, 'new')
  assert.deepEqual([(await replay()).newCalls.map(({ name }) => name), lookups], [['live.tool.lookup'], 1])
})

test('unsupported features are refused by name, before any request', async (t) => {
  const { model, provider, requests } = await scriptedModel(t, [{ calls: { nap: order } }])
  const tools = { nap: toolOf(() => pawl.sleep(1)) }
  const caller = ai.experimental_toolCaller(tools.nap, { type: 'local', bind: () => tools.nap })
  assert.throws(() => durable('a', { model, ...{ timeout: 1 } }), /adapter.test.js.*timeout is not supported/)
  assert.throws(() => durable('a', { model, tools: { caller } }), /tools.caller: experimental_toolCaller is not/)
  assert.throws(() => durable('a', { model, tools }, { tools: { np: {} } as never }), /np is not .* are nap/)
  assert.throws(() => durable('a', {} as never), /model must be a language model/)
  const settings = durable('strict', { model, tools })
  assert.throws(() => durable('strict', { model }, { publish: 'live' }), /only the first call can set options/)
  for (let i = 0; i < 2; i++) durable('repeated', { model }, { publish: 'off' })
  let extra = {}
  const { run } = serve(t, async () => (await ai.generateText({ ...settings, prompt, ...extra })).text)
  for (const [message, overrides] of [
    [/timeout, abortSignal .* not supported/, { timeout: 60_000 }],
    [/the tool raw is not durable/, { tools: { raw: tools.nap } }],
    [/the model large is not durable/, { prepareStep: () => ({ model: provider('large') }) }],
  ] as const) {
    extra = overrides
    await assert.rejects(run(), message)
  }
  assert.equal(requests.length, 0)
  extra = {}
  await assert.rejects(run(), /strict.tool.nap: wrap this tool with inFunction/)
})

test('over 500 turns, the stored bytes are at most 3 times the conversation', async (t) => {
  const replies = Array<Reply>(499).fill({ text: 'word '.repeat(20), calls: { lookup: order } })
  const { model, requests } = await scriptedModel(t, [...replies, { text: 'done' }])
  const settings = durable(
    'long',
    { model, tools: { lookup: toolOf(() => 'data '.repeat(40)) } },
    { recordPrompts: true },
  )
  const body = async () => (await ai.generateText({ ...settings, prompt, stopWhen: ai.isStepCount(500) })).text
  const run = await serve(t, body, productionHooks).fn.start()
  assert.deepEqual([await run.result(), requests.length], ['done', 500])
  const conversation = JSON.stringify(requests.at(-1)?.messages).length
  const stored = JSON.stringify((await collect(run.tasks())).map(({ input, output }) => [input, output])).length
  t.diagnostic(`${stored} stored bytes for a conversation of ${conversation} bytes`)
  assert.ok(stored <= 3 * conversation)
})
