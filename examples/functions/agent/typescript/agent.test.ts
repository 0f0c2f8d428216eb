import assert from 'node:assert/strict'
import { test } from 'node:test'
import { testKit } from '@pawlhq/sdk/testing'
import { askModel, refundOrder, supportAgent } from './agent.js'

const request = { question: 'Please refund order A17.' }

test('the agent streams its tokens, and refunds after the approval', async (t) => {
  const kit = await testKit(t)
  const run = await kit.start(supportAgent, request)
  await kit.advance('1 day')
  assert.equal((await run.get()).status, 'RUNNING')
  await run.signal('approval', { approved: true })
  assert.deepEqual(await run.result(), 'Order A17 was refunded.')

  const tokens = []
  for await (const chunk of run.stream<string>()) tokens.push(chunk.data)
  assert.deepEqual(tokens, ['Order ', 'A17 ', 'was ', 'refunded.'])
})

test('the agent obeys a refusal, and stops after ten turns', async (t) => {
  const kit = await testKit(t)
  const refunds = kit.mock(refundOrder, () => 'refunded')
  const run = await kit.start(supportAgent, request)
  await run.signal('approval', { approved: false })
  assert.deepEqual(await run.result(), 'The refund was declined.')
  assert.deepEqual(refunds, [])

  const turns = kit.mock(askModel, () => ({ tool: 'look_up_order', order: 'A1' }))
  await assert.rejects(kit.run(supportAgent, request), /no answer after 10 turns/)
  assert.equal(turns.length, 10)
})
