import assert from 'node:assert/strict'
import { test } from 'node:test'
import { testKit } from '@pawlhq/sdk/testing'
import { approveExpense, pay } from './expense.js'

const expense = { employee: 'ada', cents: 4200 }

test('an expense is paid only if it is approved within three days', async (t) => {
  const kit = await testKit(t)
  const payments = kit.mock(pay, () => {})

  const approved = await kit.start(approveExpense, expense)
  await kit.advance('2 days')
  assert.deepEqual(await approved.state(), { stage: 'waiting' })
  await approved.signal('decision', { approved: true })
  assert.deepEqual(await approved.result(), 'paid')

  const rejected = await kit.start(approveExpense, expense)
  await rejected.signal('decision', { approved: false })
  assert.deepEqual(await rejected.result(), 'rejected')

  assert.deepEqual(await kit.run(approveExpense, expense), 'expired')
  assert.deepEqual(payments, [expense])
})
