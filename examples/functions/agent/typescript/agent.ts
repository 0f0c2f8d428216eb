import * as pawl from '@pawlhq/sdk'
import { generate } from './model.js'

// Clients read the tokens from the execution's stream while the step runs.
export const askModel = pawl.step('ask_model', (messages: string[]) => generate(messages, pawl.emit))

// The tools stand in for a shop's API.
export const lookUpOrder = pawl.step('look_up_order', (order: string) => `Order ${order} was lost in the mail.`)
export const refundOrder = pawl.step('refund_order', (order: string) => `Order ${order} was refunded.`)

export const supportAgent = pawl.durableFn('support_agent', async (request: { question: string }) => {
  const messages = [request.question]
  for (let turn = 0; turn < 10; turn++) {
    const reply = await askModel(messages)
    if ('text' in reply) return reply.text
    if (reply.tool === 'look_up_order') {
      messages.push(await lookUpOrder(reply.order))
    } else {
      // The function requires the approval, so no prompt can skip it.
      const { approved } = await pawl.waitFor<{ approved: boolean }>('approval')
      messages.push(approved ? await refundOrder(reply.order) : 'The refund was declined.')
    }
  }
  throw new pawl.Terminal('no answer after 10 turns')
})
