// Tests the advice of wait reasons and errors, the ids of calls, and the flag of a canceled execution.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { create } from '@bufbuild/protobuf'
import { remedyOf } from '../dist/esm/client/remedies.js'
import { WaitReasonSchema } from '../dist/esm/gen/execution_pb.js'
import * as pawl from '../dist/esm/index.js'
import { testKit } from '../dist/esm/testing.js'

const bill = pawl.step('bill', { retries: 0 }, (month: number): string => {
  throw new Error(`the bank is down in month ${month}`)
})
const subscription = pawl.durableFn('subscription', async ({ month, last }: { month: number; last: number }) => {
  const receipt = await bill(month)
  return month < last ? pawl.continueWith({ month: month + 1, last }) : receipt
})

const kit = await testKit(undefined)
after(() => kit.close())

test('a stall and an error have their commands as data', async () => {
  const run = await kit.start(subscription, { month: 1, last: 1 })
  const [{ callId, text, advice = [] }] = await kit.waitForStall(run)
  const { condition, ...supply } = advice.find((each) => 'result' in each.arguments) ?? assert.fail(text)
  assert.deepEqual(supply, {
    operation: 'execution resolve',
    target: run.id,
    arguments: { call: callId, result: null },
    command: `pawl execution resolve ${run.id} --call ${callId} --result JSON`,
  })
  assert.ok(condition && text.includes(condition), text)
  assert.deepEqual(advice.find((each) => 'again' in each.arguments)?.arguments, { call: callId, again: true })
  assert.deepEqual((await run.why()).find(({ kind }) => kind === 'stalled')?.advice, advice)
  const command = `pawl execution why ${run.id}`
  await assert.rejects(run.restart(), {
    advice: [{ condition: '', operation: 'execution why', target: run.id, arguments: {}, command }],
  })
  await run.terminate()
  assert.equal('canceled' in (await run.get()), false)
})

test('a call id does not select the call of the next round', async (t) => {
  const { mock } = t.mock.method(console, 'warn', () => {})
  const warnings = () => mock.calls.filter((call) => String(call.arguments).includes('"bill" selects the call of'))
  const run = await kit.start(subscription, { month: 1, last: 2 })
  const [first] = await kit.waitForStall(run)
  await run.resolve(first.callId, { result: 'receipt 1' })
  const [second] = await kit.waitForStall(run)
  assert.deepEqual([first.call, second.call], ['bill', 'bill'])
  await assert.rejects(run.resolve(first.callId, { result: 'receipt 1' }), { code: /^(conflict|not_found)$/ })
  assert.deepEqual(warnings(), [])
  await run.resolve(second.call, { result: 'receipt 2' })
  assert.equal(warnings().length, 1)
  assert.equal(await run.result(), 'receipt 2')
})

test('a canceled execution is marked', async () => {
  const run = await kit.start(subscription, { month: 1, last: 1 })
  await kit.waitForStall(run)
  await run.cancel()
  await assert.rejects(run.result(), pawl.ExecutionFailed)
  const { status, canceled } = await run.get()
  assert.deepEqual([status, canceled], ['TERMINATED', true])
})

test('the remedy of an older server has the reference name as its call id, and no advice', () => {
  const remedy = remedyOf(create(WaitReasonSchema, { remedy: { call: 'bill' } })) ?? assert.fail('no remedy')
  assert.deepEqual([remedy.callId, 'advice' in remedy], ['bill', false])
})

test('an empty value differs from a switch and from a placeholder', () => {
  const flags = [
    { placeholder: 'ID' },
    { name: 'error', value: '' },
    { name: 'force' },
    { name: 'to', placeholder: 'N' },
  ]
  const remedy = remedyOf(create(WaitReasonSchema, { remedy: {}, advice: [{ arguments: flags }] }))
  assert.deepEqual(remedy?.advice?.[0]?.arguments, { error: '', force: true, to: null })
})
