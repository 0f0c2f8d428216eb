import assert from 'node:assert/strict'
import { test } from 'node:test'
import { testKit } from '@pawlhq/sdk/testing'
import { calculateTax, processOrder } from './order.js'

test('an order survives a crash and a month of waiting', async (t) => {
  const kit = await testKit(t)
  kit.crashAfter(calculateTax)
  const order = await kit.start(processOrder, { total: 100 })
  await kit.advance('30 days')
  await order.signal('fulfilled', { id: 'P7' })
  assert.deepEqual(await order.result(), { tax: 20, parcel: { id: 'P7' } })
})
