// A wait keeps the signals that its code could not read. Only an operator can offer them to fixed code.
import { call } from '../api/call'
import type { Advice } from '../api/types'
import { type Action, reasonField } from '../ui/action'
import { command } from '../ui/text'

export const redeliverLabel = 'Redeliver'

/** Returns the action for the resolve command in the advice about an unreadable signal with this name. */
export function redeliver({ target: executionId, arguments: flags = [] }: Advice, name?: string): Action {
  const callId = flags.find((flag) => flag.name === 'call')?.value
  return {
    label: redeliverLabel,
    subject: name,
    operation: 'Execution.Resolve',
    says: 'The function receives every signal that this wait has kept. Deploy the fix first, and check that the sender has not repeated a signal.',
    fields: { reason: reasonField },
    command: ({ reason }) => command('execution resolve', [executionId], { call: callId, again: true, reason }),
    async run({ reason }, requestId) {
      await call('Execution.Resolve', { executionId, call: callId, action: 'AGAIN', reason, requestId })
    },
  }
}
