// A batch that follows the manual of 0.5.0. Its items have different depths, and one leaves a branch running.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as pawl from '@pawlhq/sdk'
import { testKit } from '@pawlhq/sdk/testing'

test('each payment of a nested batch keeps its UUID after a retry', async (t) => {
  const payments: string[] = []
  let declines = true
  const transfer = pawl.step('transfer', ({ item }: { item: string; id: string }) => {
    if (declines && item === '0 fee') throw new pawl.Terminal('declined')
    payments.push(item)
  })
  const pay = (item: string) => transfer({ item, id: pawl.uuid() })
  const payOrder = async (order: number) => {
    await pawl.each([() => pay(`${order} price`), () => pawl.spawn(() => pay(`${order} fee`))], (part) => part())
    void pawl.spawn(() => pay(`${order} tip`))
  }
  const payout = pawl.fn('payout', { strict: true }, async () => {
    const failed = await pawl.each([0, 1, 2], (order) => payOrder(order).catch((error: unknown) => error), { limit: 2 })
    await pawl.sleep('1h')
    if (failed[0]) throw failed[0]
  })
  const kit = await testKit(t, { serve: [payout, transfer] })
  const execution = await kit.start(payout, undefined)
  await assert.rejects(execution.result(), pawl.ExecutionFailed)
  declines = false
  await execution.retry()
  await execution.result()
  const expected = [0, 1, 2].flatMap((order) => ['fee', 'price', 'tip'].map((part) => `${order} ${part}`))
  assert.deepEqual(payments.sort(), expected)
})
