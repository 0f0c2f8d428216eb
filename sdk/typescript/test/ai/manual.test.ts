// The TypeScript snippets of docs/agents.md.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { tool, ToolLoopAgent } from 'ai'
import { z } from 'zod'
import { durable, inFunction } from '../../dist/esm/ai.js'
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
  const helpdesk = pawl.fn('helpdesk', { strict: true }, async (prompt: string) => {
    return (await agent.generate({ prompt })).text
  })

  await testKit(t)
  const run = await helpdesk.start('Refund A1.')
  await run.signal('approve-A1', true)
  assert.equal(await run.result(), 'Done.')
  assert.deepEqual(toolResults(), ['A1 is refunded'])
})
