import * as pawl from '@pawlhq/sdk'
import { z } from 'zod'

interface Purchase {
  manager: string
  cents: number
}

const Answer = z.object({ decision: z.enum(['approve', 'reject']) })

export const mailer = pawl.resource<(to: string, text: string) => unknown>('mailer')

// Each link opens a page with a button, so a mail scanner that follows the link decides nothing.
const sendLinks = pawl.step('send_links', async (input: Purchase & { answer: pawl.CallbackHandle }) => {
  const url = await pawl.callbackUrl(input.answer)
  const text = `Approve ${input.cents} cents?\nYes: ${url}?decision=approve\nNo: ${url}?decision=reject`
  await mailer.get()(input.manager, text)
})

export const approveByLink = pawl.durableFn('approve_by_link', async (purchase: Purchase) => {
  const answer = pawl.callback({ schema: Answer, timeout: '3 days' })
  await sendLinks({ ...purchase, answer: answer.handle })
  try {
    return (await answer).decision === 'approve' ? 'approved' : 'rejected'
  } catch (error) {
    if (error instanceof pawl.TimedOut) return 'expired'
    throw error
  }
})
