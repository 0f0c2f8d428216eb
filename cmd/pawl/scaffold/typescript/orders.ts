import * as pawl from '@pawlhq/sdk'
import { z } from 'zod'

// Pawl checks only payloads that have a schema. If you rename a field, open orders wait instead of misreading it.
const Order = z.object({ cents: z.int() })
const Parcel = z.object({ id: z.string() })
const Result = z.object({ receipt: z.string(), parcel: z.string() })

// A step can run more than once. Pass pawl.attempt().idempotencyKey to your payment provider.
export const charge = pawl.step('charge', { input: z.int(), output: z.string() }, (cents) => {
  console.log(`charged ${cents} cents`)
  return `receipt-${cents}`
})

// Pawl replays this function after a crash, so side effects and random numbers belong in steps.
// If a step keeps failing, the order waits until you deploy a fix.
export const processOrder = pawl.durableFn('process_order', { input: Order, output: Result }, async ({ cents }) => {
  const receipt = await charge(cents)
  const parcel = await pawl.waitFor('shipped', { schema: Parcel, timeout: '14 days' })
  return { receipt, parcel: parcel.id }
})
