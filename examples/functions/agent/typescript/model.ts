export type Reply = { text: string } | { tool: 'look_up_order' | 'refund_order'; order: string }

/** Stands in for a language model. It requests a tool, or passes each token of its answer to emit. */
export async function generate(messages: string[], emit: (token: string) => Promise<void>): Promise<Reply> {
  const [question] = messages
  const order = /\b[A-Z]\d+\b/.exec(question)?.[0]
  if (order && messages.length === 1) return { tool: 'look_up_order', order }
  if (order && messages.length === 2 && /refund/i.test(question)) return { tool: 'refund_order', order }
  const text = order ? messages[messages.length - 1] : 'Which order do you mean?'
  for (const token of text.split(/(?<= )/)) await emit(token)
  return { text }
}
