// Tests deployments that edit a schema after the function has received a value from it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as ai from 'ai'
import { z } from 'zod'
import { durable, stepsOf } from '../../dist/esm/ai.js'
import * as pawl from '../../dist/esm/index.js'
import { collect } from '../support.js'
import { kit, prompt, serve, testModes } from './fixtures.js'
import { scriptedModel } from './model-server.js'

const times = (factor: number) => z.object({ amount: z.number().transform((amount) => amount * factor) })
const payCall = { calls: { pay: { amount: 5 } } }
const list = { text: '{"elements": [{"amount":5}, {"amount":6}]}' }
const elements = [{ amount: 5 }, { amount: 6 }]

for (const factor of [1, 2]) {
  testModes(`an edited schema cannot change an approved amount of ${5 * factor}`, async (t, mode, name) => {
    const { model } = await scriptedModel(t, [payCall, payCall, { text: 'ok' }])
    const payments: number[] = []
    let [schema, edit] = [() => times(factor), {}]
    const settings = (inputSchema = schema()) =>
      durable(name, { model, tools: { pay: ai.tool({ inputSchema, execute: ({ amount }) => payments.push(amount) }) } })
    settings()
    const { fn, start } = serve(t, async () => {
      const agent = new ai.ToolLoopAgent({ ...settings(), toolApproval: { pay: 'user-approval' }, ...edit })
      const first = await agent[mode]({ prompt })
      const { approvalId } = (await first.content).find((part) => part.type === 'tool-approval-request')!
      const content = [
        { type: 'tool-approval-response' as const, approvalId, approved: await pawl.waitFor<boolean>('ok') },
      ]
      return (await agent[mode]({ messages: [...(await first.responseMessages), { role: 'tool', content }] })).text
    })
    const [run, guarded] = [await start(), await start()]
    await kit.advance(0)
    const check = async () => JSON.stringify(await pawl.check({ serve: [fn, ...stepsOf(name)] }))
    edit = { experimental_refineToolInput: { pay: () => ({ amount: 500 }) } }
    assert.match(await check(), /"stalls":true.*different input.*tool pay/)
    edit = {}
    schema = () => times(factor).extend({ note: z.string().default('') })
    assert.equal(await check(), '[]')
    schema = () => times(100)
    await run.signal('ok', true)
    await assert.rejects(run.result(), /different input.*tool pay/)
    assert.equal(payments.length, 0)
    schema = () => times(pawl.since('cents') ? 100 : factor)
    await guarded.signal('ok', true)
    assert.deepEqual([await guarded.result(), payments], ['ok', [5 * factor]])
  })
}

testModes('a call of a tool without execute keeps its transformed input', async (t, mode, name) => {
  const { model } = await scriptedModel(t, [payCall])
  let factor = 2
  durable(name, { model })
  const run = await serve(t, async () => {
    const seen: unknown[] = []
    const result = await new ai.ToolLoopAgent({
      ...durable(name, { model, tools: { pay: ai.tool({ inputSchema: times(factor) }) } }),
      onStepEnd: ({ toolCalls }) => void seen.push(structuredClone(toolCalls[0]?.input)),
    })[mode]({ prompt })
    seen.push((await result.toolCalls)[0]?.input, (await result.steps)[0]?.toolCalls[0]?.input)
    await pawl.waitFor('ok')
    return seen
  }).start()
  await kit.advance(0)
  factor = 100
  await run.signal('ok', null)
  assert.deepEqual(await run.result(), Array(3).fill({ amount: 10 }))
})

for (const [name, experimental_transform] of Object.entries({ whole: [], split: [() => new TransformStream()] })) {
  test(`every reader of an array output gets the recorded elements (${name} text)`, async (t) => {
    const { model } = await scriptedModel(t, [list])
    const settings = { ...durable(name, { model }), prompt, experimental_transform }
    let element = times(1)
    const { fn, start } = serve(t, async () => {
      const seen: unknown[] = []
      const output = ai.Output.array({ element })
      const result = ai.streamText({ ...settings, output, onEnd: (event) => void seen.push(event.output) })
      seen.push(await collect(result.elementStream), (await collect(result.partialOutputStream)).at(-1))
      await pawl.waitFor('ok')
      return [...seen, await result.output]
    })
    const run = await start()
    await kit.advance(0)
    const check = async () => JSON.stringify(await pawl.check({ serve: [fn, ...stepsOf(name)] }))
    element = times(1).refine(({ amount }) => amount > 5)
    assert.match(await check(), /"stalls":true.*different array elements/)
    element = times(1).extend({ unit: z.string().default('EUR') })
    assert.match(await check(), /"stalls":true.*element with other fields/)
    element = times(100)
    await run.signal('ok', null)
    assert.deepEqual(await run.result(), Array(4).fill(elements))
  })
}

test('an output that is first read after a deployment matches the earlier stream', async (t) => {
  const { model } = await scriptedModel(t, [{ text: '{"amount":5}' }, list])
  const settings = { ...durable('late', { model }), prompt }
  let schema = times(1)
  const run = await serve(t, async () => {
    const finished = ai.streamText({ ...settings, output: ai.Output.object({ schema }) })
    await collect(finished.partialOutputStream)
    const unfinished = ai.streamText({ ...settings, output: ai.Output.array({ element: schema }) })
    const seen = []
    for await (const element of unfinished.elementStream) if (seen.push(element) === 1) await pawl.waitFor('ok')
    return [await finished.output, seen, await unfinished.output]
  }).start()
  await kit.advance(0)
  schema = times(100)
  await run.signal('ok', null)
  assert.deepEqual(await run.result(), [{ amount: 5 }, elements, elements])
})
