// The versions of each payload schema.
import { z } from '../../../../../sdk/typescript/node_modules/zod/index.js'

const cents = z.int().default(0)
const note = z.string().default('')

const Reference = z.object({ order: z.string() })
const Order = Reference.extend({ postage: cents })
const Quote = z.object({ total: z.int(), discount: cents })
const Approval = z.object({ tip: cents })
const Payment = Reference.extend({ cents })
const Shipment = z.object({ parcel: z.string() })

/** The schemas that a release declares instead of the original ones, by its change and version. */
const replacements = {
  'add-fields new': { Quote: Quote.extend({ note }), Approval: Approval.extend({ note }) },
  'remove-fields old': { Quote: Quote.extend({ note }), Approval: Approval.extend({ note }) },
  'rename-input new': { Order: Reference.extend({ delivery: cents }) },
  'rename-input compatible': { Order: Order.extend({ delivery: cents }) },
  'rename-result new': { Quote: z.object({ total: z.int(), rebate: cents }) },
  'rename-result compatible': { Quote: Quote.extend({ rebate: cents }) },
  'rename-signal new': { Approval: z.object({ gratuity: cents }) },
  'rename-signal compatible': { Approval: Approval.extend({ gratuity: cents }) },
  'require-signal-field new': { Shipment: Shipment.extend({ carrier: z.string() }) },
  'require-signal-field compatible': { Shipment: Shipment.extend({ carrier: z.string().optional() }) },
  'add-argument guarded': { Payment: Payment.extend({ coupon: z.int().optional() }) },
  'add-default-argument new': { Payment: Payment.extend({ note }) },
  'remove-argument old': { Payment: Payment.extend({ note }) },
  'rename-argument new': { Payment: Reference.extend({ amount: cents }) },
  'rename-argument compatible': { Payment: Payment.extend({ amount: cents }) },
}

/** @type {(variant: string) => Record<string, z.ZodObject>} */
export const schemasOf = (variant) => ({
  Reference,
  Order,
  Quote,
  Approval,
  Payment,
  Shipment,
  ...replacements[variant],
})

/**
 * Returns the first nonzero amount among the named fields. Like typed code, it reads only the fields of the schema.
 *
 * @type {(schema: z.ZodObject, value: object, ...names: string[]) => number}
 */
export const amountOf = (schema, value, ...names) =>
  names.map((name) => name in schema.shape && value[name]).find(Boolean) ?? 0
