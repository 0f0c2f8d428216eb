import * as pawl from '@pawlhq/sdk'
import type { BillingService } from './billing.service.js'

export const billing = pawl.resource<BillingService>('billing')
export const shipped = pawl.signal<{ tracking: string }>('shipped')

export const charge = billing.step('charge', { timeout: '30s' })

export const checkout = pawl.durableFn('checkout', async (order: { cents: number }) => {
  const payment = await charge(order.cents)
  const { tracking } = await shipped.wait({ timeout: '3 days' })
  return { payment, tracking }
})
