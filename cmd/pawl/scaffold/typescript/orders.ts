import * as pawl from '@pawlhq/sdk'

// A step can run more than once. Pass pawl.attempt().idempotencyKey to your payment provider.
export const charge = pawl.step('charge', (cents: number) => {
  console.log(`charged ${cents} cents`)
  return `receipt-${cents}`
})

// Pawl replays this function after a crash, so side effects and random numbers belong in steps.
// If a step keeps failing, the order waits until you deploy a fix.
export const processOrder = pawl.durableFn('process_order', async ({ cents }: { cents: number }) => {
  const receipt = await charge(cents)
  const parcel = await pawl.waitFor<{ id: string }>('shipped', { timeout: '14 days' })
  return { receipt, parcel: parcel.id }
})
