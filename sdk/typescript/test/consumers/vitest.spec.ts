import { testKit } from '@pawlhq/sdk/testing'
import { expect, test } from 'vitest'
import { calculateTax, processOrder } from './quickstart/order.js'

test('an order with a mocked tax', { timeout: 60_000 }, async (context) => {
  const kit = await testKit(context)
  kit.mock(calculateTax, () => 7)
  const order = await kit.start(processOrder, { total: 100 })
  await order.signal('fulfilled', { id: 'P7' })
  expect(await order.result()).toEqual({ tax: 7, parcel: { id: 'P7' } })
})
