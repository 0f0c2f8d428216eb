import * as pawl from '@pawlhq/sdk'

export interface Expense {
  employee: string
  cents: number
}

// The steps stand in for an email service and a bank.
export const notifyManager = pawl.step('notify_manager', ({ employee, cents }: Expense) => {
  pawl.log.info(`${employee} asks for ${cents} cents`)
})

export const pay = pawl.step('pay', ({ cents }: Expense) => {
  // All attempts have the same key.
  pawl.log.info(`paid ${cents} cents with the key ${pawl.attempt().idempotencyKey}`)
})

export const approveExpense = pawl.durableFn('approve_expense', async (expense: Expense) => {
  await notifyManager(expense)
  pawl.setState({ stage: 'waiting' })
  let stage
  try {
    const decision = await pawl.waitFor<{ approved: boolean }>('decision', { timeout: '3 days' })
    stage = decision.approved ? 'paid' : 'rejected'
  } catch (error) {
    if (!(error instanceof pawl.TimedOut)) throw error
    stage = 'expired'
  }
  if (stage === 'paid') await pay(expense)
  pawl.setState({ stage })
  return stage
})
