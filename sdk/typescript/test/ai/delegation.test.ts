// Tests models that a call selects, token counts, and calls of Pawl's own MCP tools.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createMCPClient } from '@ai-sdk/mcp'
import * as ai from 'ai'
import { z } from 'zod'
import { durable, durableAgent, stepsOf } from '../../dist/esm/ai.js'
import * as pawl from '../../dist/esm/index.js'
import { productionHooks } from '../support.js'
import { attemptsOf, inputSchema, kit, order, prompt, serve, testModes, toolOf } from './fixtures.js'
import { scriptedModel } from './model-server.js'

testModes('durableAgent records the models and tools that a call selects', async (t, mode, name) => {
  const { model, provider, requests } = await scriptedModel(t, [{ calls: { refund: order } }, { text: 'ok' }])
  let refunds = 0
  const plain = new ai.ToolLoopAgent({
    model,
    tools: { refund: toolOf(() => 0) },
    callOptionsSchema: z.object({ size: z.string() }),
    prepareCall: ({ options, ...call }) => ({
      ...call,
      model: provider(options.size),
      tools: { refund: toolOf(() => ++refunds) },
    }),
    prepareStep: ({ stepNumber, model }) => ({ model: stepNumber > 0 ? provider('tiny') : model }),
  })
  const agent = durableAgent(name, plain, { tools: { refund: { timeout: '1m' } } })
  const run = await serve(t, async () => (await agent[mode]({ prompt, options: { size: 'large' } })).text).start()
  assert.deepEqual([await run.result(), refunds, requests.map(({ model }) => model)], ['ok', 1, ['large', 'tiny']])
  assert.throws(() => durableAgent(name, new ai.ToolLoopAgent({ model, timeout: 1 })), /timeout is not supported/)
})

testModes('the tokens of a plain sub-agent count against the budget of the model step', async (t, mode, name) => {
  const { model, requests } = await scriptedModel(t, Array(9).fill({ calls: { delegate: order } }))
  const delegate = toolOf(async () => (await ai[`${mode}Text`]({ model, prompt })).text)
  const agent = new ai.ToolLoopAgent(durable(name, { model, tools: { delegate } }))
  const rate = { limit: 40, seconds: 3600, cost: '${output.usage.total}' }
  await kit.client.apply({ policy: name, taskTypes: [`${name}.model`], rate })
  const run = await serve(t, async () => (await agent[mode]({ prompt })).text).start()
  await kit.advance(0)
  const totals = (await attemptsOf(run, `${name}.model`)).map(({ output }) => Object(output.usage).total)
  assert.deepEqual([totals, requests.length], [[15, 30, undefined], 4])
  await run.terminate()
})

test('a stream requests its usage, unless the endpoint rejects that option', async (t) => {
  const ok = { text: 'ok' }
  const { model, requests } = await scriptedModel(t, [{ status: 400 }, ok, ok])
  const settings = durable('usage', { model })
  const { run } = serve(t, () => ai.streamText({ ...settings, prompt }).text, productionHooks)
  assert.deepEqual([await run(), await run()], ['ok', 'ok'])
  assert.deepEqual(
    requests.map(({ stream_options }) => stream_options?.include_usage),
    [true, undefined, undefined],
  )
})

test('each call of a Pawl MCP tool runs once after a crash, and an explicit key wins', async (t) => {
  const explicit = { calls: { pay: { ...order, idempotencyKey: 'explicit' } } }
  const implicit = { calls: { pay: order } }
  const { model } = await scriptedModel(t, [implicit, implicit, explicit, explicit, { text: 'ok' }])
  let [payments, attempts] = [0, 0]
  const wire = pawl.step('mcp_wire', () => ++payments)
  pawl.fn('mcp_pay', { input: inputSchema, tool: { description: 'Pays.' } }, () => wire())
  await serve(t, () => {}).worker.ready
  const client = await createMCPClient({ transport: { type: 'http', url: `http://${kit.address}/mcp` } })
  t.after(() => client.close())
  const pay = (await client.tools()).mcp_pay!
  assert.equal(pay._meta?.['pawl/acceptsIdempotencyKey'], true)
  // The adapter also recognizes this description, for older servers. Without it, the test depends on the marker.
  delete Object(pay.inputSchema).jsonSchema.properties.idempotencyKey.description
  const { execute } = pay
  pay.execute = (input: unknown, options: Parameters<typeof execute>[1]) => (attempts++, execute(input, options))
  const tools = { pay: pay as unknown as ai.Tool } // The client has its own version of the schema types.
  const agent = new ai.ToolLoopAgent(durable('mcp', { model, tools }))
  kit.crashAfter(stepsOf('mcp')[1]!)
  await serve(t, async () => (await agent.generate({ prompt })).text).run()
  assert.deepEqual([attempts, payments], [5, 3])
})
