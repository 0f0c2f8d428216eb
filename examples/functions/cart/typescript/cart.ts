import * as pawl from '@pawlhq/sdk'
import { z } from 'zod'

const Owner = z.object({ customer: z.string() })
const Item = z.object({ sku: z.string(), count: z.int() })
type Item = z.infer<typeof Item>

export const addItem = pawl.request('cart', 'add_item', { input: Item, output: z.number(), starts: true })
export const checkout = pawl.request<void, Item[]>('cart', 'checkout')

// This step is a placeholder for a call to another service.
export const placeOrder = pawl.step('place_order', ({ customer, items }: { customer: string; items: Item[] }) => {
  pawl.log.info(`${customer} ordered ${items.length} items`)
})

/** Returns the ordered items, or an empty list if the cart is idle for a day. */
export const cart = pawl.durableFn('cart', { input: Owner }, async ({ customer }) => {
  const items: Item[] = []
  for (;;) {
    const next = await pawl.race(
      async () => ({ add: await addItem.wait() }),
      async () => ({ checkout: await checkout.wait() }),
      () => pawl.sleep('1 day'),
    )
    if (!next) return []
    if ('checkout' in next) {
      // From now on, an item that is sent with `start` goes to a new cart.
      await placeOrder({ customer, items })
      next.checkout.reply(items)
      return items
    }
    if (next.add.value.count < 1) next.add.reject('count must be positive', { type: 'Invalid' })
    else next.add.reply(items.push(next.add.value))
  }
})
