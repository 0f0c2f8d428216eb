import * as pawl from '@pawlhq/sdk'
import { z } from 'zod'

const Amount = z.object({ cents: z.int().positive() })
const Transfer = Amount.extend({ source: z.string(), target: z.string() })

export const account = pawl.entity(
  'Account',
  { cents: 0 },
  {
    deposit: pawl.method({ input: Amount }, (state, { cents }) => (state.cents += cents)),
    withdraw: pawl.method({ input: Amount }, (state, { cents }) => {
      if (cents > state.cents) throw new pawl.Terminal('insufficient funds', { type: 'InsufficientFunds' })
      return (state.cents -= cents)
    }),
    /** Undoes a deposit. It may overdraw the account, because the money may have been spent. */
    reverse: pawl.method({ input: Amount }, (state, { cents }) => (state.cents -= cents)),
  },
  { rules: '0.6' },
)

// This step is a placeholder for a call to another service.
export const sendReceipt = pawl.step('send_receipt', { input: Transfer }, ({ source, target, cents }) => {
  pawl.log.info(`moved ${cents} cents from ${source} to ${target}`)
})

/** Locks one account at a time, so opposite transfers cannot deadlock. */
export const transfer = pawl.durableFn('transfer', { input: Transfer }, async ({ source, target, cents }) => {
  const [payer, payee] = [account(source), account(target)]
  // After a failure or a cancellation, the server undoes exactly the calls that have completed.
  await payer.withdraw.options({ compensation: payer.deposit })({ cents })
  await payee.deposit.options({ compensation: payee.reverse })({ cents })
  await sendReceipt({ source, target, cents })
})
