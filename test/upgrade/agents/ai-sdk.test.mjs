// Starts agents of the Vercel AI SDK with the SDK of release 0.4.0, which recorded no end of a run, and finishes them
// with the current SDK. The arguments are the directories of the two SDKs.
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { test } from 'node:test'

const [releasedSdk, currentSdk] = process.argv.slice(2)
const usage = { inputTokens: { total: 1 }, outputTokens: { total: 1 } }
/** The effects of each scenario, in the order in which they must happen. */
const scenarios = {
  running: 'model pay model model',
  approval: 'model pay model',
  finished: 'model pay model',
  limited: 'model pay',
  parallel: 'model model',
}
const effects = {}

/** Returns a model that requests the tools of the scenario, which is the first word of the prompt. */
function scriptedModel(ai) {
  const doGenerate = async ({ prompt }) => {
    const [order] = prompt[0].content[0].text.split(':')
    const turn = prompt.filter(({ role }) => role === 'assistant').length
    const toolName = ({ running: ['pay', 'wait'], parallel: [] }[order.split(' ')[0]] ?? ['pay'])[turn]
    effects[order].push('model')
    const part = toolName
      ? { type: 'tool-call', toolCallId: `call${turn}`, toolName, input: JSON.stringify({ order }) }
      : { type: 'text', text: '{"cents":1000}' }
    return { content: [part], usage, finishReason: { unified: toolName ? 'tool-calls' : 'stop' }, warnings: [] }
  }
  const doStream = async (params) => {
    const { content, finishReason } = await doGenerate(params)
    const parts = content.map((part) => (part.text ? { type: 'text-delta', id: '0', delta: part.text } : part))
    return { stream: ai.simulateReadableStream({ chunks: [...parts, { type: 'finish', usage, finishReason }] }) }
  }
  return { specificationVersion: 'v4', provider: 'test', modelId: 'scripted', supportedUrls: {}, doGenerate, doStream }
}

/** Declares the function with one SDK. The fields of edit change its code. */
function declare(sdk) {
  const load = createRequire(`${sdk}/package.json`)
  const [ai, { z }, pawl, { durable, inFunction }] = ['ai', 'zod', './dist/esm/index.js', './dist/esm/ai.js'].map(load)
  const inputSchema = z.object({ order: z.string() })
  const pay = ai.tool({ inputSchema, execute: ({ order }) => effects[order].push('pay') })
  const wait = inFunction(ai.tool({ inputSchema, execute: () => pawl.waitFor('go') }))
  const settings = durable('upgraded', { model: scriptedModel(ai), tools: { pay, wait } })
  const edit = { limit: 1, addsField: false }
  const fn = pawl.fn('upgraded', async (order) => {
    const [scenario, mode] = order.split(' ')
    const ask = (prompt, how = mode) =>
      ai[`${how}Text`]({
        ...settings,
        prompt,
        output: ai.Output.object({
          schema: z.object({ cents: z.number(), ...(edit.addsField && { why: z.string() }) }),
        }),
        stopWhen: ai.isStepCount(scenario === 'limited' ? edit.limit : 5),
        toolApproval: scenario === 'approval' ? { pay: 'user-approval' } : {},
        experimental_transform: () => new globalThis.TransformStream(),
      })
    const other = scenario === 'parallel' && ask(`${order}: other`, mode === 'stream' ? 'generate' : 'stream')
    const result = await ask(order)
    await (scenario === 'finished' ? result.output : result.text)
    await (
      await other
    ).text
    if (scenario !== 'running') await pawl.waitFor('go')
    if (scenario !== 'approval') return result.text
    const { approvalId } = (await result.content).find(({ type }) => type === 'tool-approval-request')
    const approval = { role: 'tool', content: [{ type: 'tool-approval-response', approvalId, approved: true }] }
    return (await ask([{ role: 'user', content: order }, ...(await result.responseMessages), approval])).text
  })
  return { pawl, fn, edit, testKit: load('./dist/esm/testing.js').testKit }
}

test('the current SDK finishes the agents that release 0.4.0 has left open', { timeout: 120_000 }, async (t) => {
  const released = declare(releasedSdk)
  const kit = await released.testKit(t, { serve: [] })
  const releasedWorker = new released.pawl.Worker()
  const executions = new Map()
  for (const order of Object.keys(scenarios).flatMap((name) => [`${name} generate`, `${name} stream`])) {
    effects[order] = []
    executions.set(order, await kit.start(released.fn, order))
  }
  await kit.advance(0)
  await releasedWorker.stop()

  const { pawl, edit } = declare(currentSdk)
  const client = new pawl.Client({ address: kit.address })
  const assertStalls = async (scenario, reason) => {
    const findings = await pawl.check({ client })
    for (const mode of ['generate', 'stream']) {
      const { id } = executions.get(`${scenario} ${mode}`)
      assert.match(String(findings.find(({ executionId, stalls }) => stalls && executionId === id)?.reason), reason)
    }
  }
  assert.deepEqual(await pawl.check({ client }), [])
  Object.assign(edit, { limit: 5, addsField: true })
  await assertStalls('limited', /has finished before go, but now calls the model again/)
  await assertStalls('finished', /fails before the recorded call go/)
  Object.assign(edit, { limit: 1, addsField: false })

  const worker = new pawl.Worker({ address: kit.address })
  t.after(() => worker.kill())
  for (const [order, { id }] of executions) {
    const execution = client.execution(id)
    assert.deepEqual((await pawl.replay(await execution.record())).differences, [], order)
    await execution.signal('go', true)
    assert.equal((await execution.result()).result, order.startsWith('limited') ? '' : '{"cents":1000}', order)
    assert.equal(effects[order].join(' '), scenarios[order.split(' ')[0]], order)
    assert.deepEqual((await pawl.replay(await execution.record())).differences, [], order)
  }
  await worker.stop()
})
