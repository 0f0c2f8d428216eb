// Tests agents inside forward-only functions.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as ai from 'ai'
import { durable } from '../../dist/esm/ai.js'
import * as pawl from '../../dist/esm/index.js'
import { inputSchema, kit, order, prompt, serve, testModes, toolOf } from './fixtures.js'
import { scriptedModel } from './model-server.js'

testModes('an agent waits at a rejected API key, and continues without repeating its tool', async (t, mode, name) => {
  const replies = [{ calls: { pay: order } }, { status: 401 }, { status: 401 }, { text: 'Paid' }]
  const { model } = await scriptedModel(t, replies)
  let payments = 0
  const settings = durable(name, { model, tools: { pay: toolOf(() => ++payments) } }, { model: { retries: 1 } })
  const body = async () => (await new ai.ToolLoopAgent(settings)[mode]({ prompt })).text
  const run = await serve(t, body, undefined, pawl.durableFn).start()
  assert.match((await kit.waitForStall(run))[0].text, /HTTP 401/)
  await run.retry()
  assert.deepEqual([await run.result(), payments], ['Paid', 1])
})

test("onError delivers the provider's error to the function", async (t) => {
  const { model } = await scriptedModel(t, [{ status: 400 }])
  const settings = durable('raising', { model }, { model: { retries: 0 }, onError: 'raise' })
  const body = () => ai.generateText({ ...settings, prompt }).catch((error: pawl.StepFailed) => error.data)
  assert.deepEqual(await serve(t, body, undefined, pawl.durableFn).run(), { statusCode: 400 })
})

test('an output that does not fit its schema stalls the function', async (t) => {
  const { model } = await scriptedModel(t, [{ text: '{}' }])
  const settings = { ...durable('typed', { model }), prompt, output: ai.Output.object({ schema: inputSchema }) }
  const body = async () => (await ai.generateText(settings)).output
  await assert.rejects(serve(t, body, undefined, pawl.durableFn).run(), /stalled: .*NoObjectGenerated/)
})
