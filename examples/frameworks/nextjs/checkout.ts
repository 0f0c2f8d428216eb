import * as pawl from '@pawlhq/sdk'

export const shipped = pawl.signal<{ tracking: string }>('shipped')

export const charge = pawl.step('charge', { timeout: '30s' }, (cents: number) => {
  // Pass pawl.attempt().idempotencyKey to a real payment provider.
  return `charged ${pawl.context().tenant} ${cents}`
})

export const checkout = pawl.durableFn('checkout', async (order: { cents: number }) => {
  const payment = await charge(order.cents)
  const { tracking } = await shipped.wait({ timeout: '3 days' })
  return { payment, tracking }
})
