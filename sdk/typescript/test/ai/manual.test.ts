// The TypeScript snippets of docs/agents.md.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { tool, ToolLoopAgent } from 'ai'
import { z } from 'zod'
import { durable, inFunction, raises } from '../../dist/esm/ai.js'
import * as pawl from '../../dist/esm/index.js'
import { testKit } from '../../dist/esm/testing.js'
import { scriptedModel } from './model-server.js'

const payBack = pawl.step('pay_back', (order: string) => `${order} is refunded`)

const refund = inFunction(
  tool({
    description: 'Refunds an order if a manager approves.',
    inputSchema: z.object({ order: z.string() }),
    async execute({ order }) {
      if (!(await pawl.waitFor<boolean>(`approve-${order}`))) return 'The manager has declined.'
      return payBack(order) // a step
    },
  }),
)

test('the agent of the manual refunds an approved order', async (t) => {
  const { model, toolResults } = await scriptedModel(t, [{ calls: { refund: { order: 'A1' } } }, { text: 'Done.' }])

  const agent = new ToolLoopAgent({ ...durable('helpdesk', { model, tools: { refund } }), instructions: 'Be brief.' })
  const helpdesk = pawl.durableFn('helpdesk', async (prompt: string) => {
    return (await agent.generate({ prompt })).text
  })

  await testKit(t)
  const run = await helpdesk.start('Refund A1.')
  await run.signal('approve-A1', true)
  assert.equal(await run.result(), 'Done.')
  assert.deepEqual(toolResults(), ['A1 is refunded'])
})

class NotFound extends Error {}

const findOrder = ({ order }: { order: string }): Promise<string> => Promise.reject(new NotFound(`no order ${order}`))

test('the forward-only agent of the manual reports a declared error, and publishes its answer', async (t) => {
  const { model, toolResults } = await scriptedModel(t, [{ calls: { lookUp: { order: 'A1' } } }, { text: 'Sorry.' }])

  const lookUp = raises(tool({ inputSchema: z.object({ order: z.string() }), execute: findOrder }), NotFound)

  const agent = new ToolLoopAgent(durable('support', { model, tools: { lookUp, refund } }, { publish: 'checked' }))
  const support = pawl.durableFn('support', async (prompt: string) => (await agent.stream({ prompt })).text)

  await testKit(t)
  const run = await support.start('Where is A1?')
  assert.equal(await run.result(), 'Sorry.')
  assert.deepEqual(toolResults(), ['Error: no order A1'])
  const deltas = []
  for await (const { data } of run.stream<{ delta?: string }>()) deltas.push(data.delta ?? '')
  assert.equal(deltas.join(''), 'Sorry.')
})
