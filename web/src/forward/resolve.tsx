// Resolve applies an operator's decision to one call. The server lists the actions that the call accepts.
import { call } from '../api/call'
import type { Remedy, ResolveCallRequestAction } from '../api/types'
import { checked, wrapped } from '../json'
import { type Action, reasonField } from '../ui/action'
import type { InputProps } from '../ui/form'
import { command } from '../ui/text'

/** The text of each action of Resolve. */
export const decisions: Record<string, [label: string, effect: string]> = {
  RESULT: ['Supply a result', 'The call returns your result, and does not run again.'],
  ERROR: [
    'Fail the call',
    'The function receives an error. Unless it catches the error, it fails and compensates. If the call is a compensation, it is abandoned.',
  ],
  AGAIN: [
    'Run it again',
    'A step keeps its idempotency key. If the external system ignores that key, the effect can repeat.',
  ],
  HAPPENED: ['It happened', 'Records that the call took effect. Nothing is undone.'],
  NOT_HAPPENED: ['It did not happen', 'Records that the call had no effect, so the same work may run again.'],
  NEW_WORK: ['Run it as new work', 'The call runs with its own idempotency key, in addition to the earlier call.'],
}

export function resolveCall({ executionId, call: ref, name, actions = [], idempotencyKey }: Remedy): Action {
  return {
    label: 'Resolve',
    subject: name,
    operation: 'Execution.Resolve',
    says: `First check in the external system whether the call took effect.${idempotencyKey ? ` Its idempotency key is ${idempotencyKey}.` : ''}`,
    fields: {
      // No action is preselected, because a decision cannot be reverted.
      action: { label: 'Decision', options: actions.filter((a) => a in decisions), initial: '', control: Decision },
      result: {
        label: 'Result',
        kind: 'code',
        required: true,
        hint: 'JSON of the type that the call returns, or null if it returns nothing. You cannot correct the result later.',
        when: ({ action }) => action === 'RESULT',
      },
      error: {
        label: 'Error message',
        hint: 'Optional. The default is the last error of the call.',
        when: ({ action }) => action === 'ERROR',
      },
      reason: reasonField,
    },
    command: ({ action, result, error, reason }) =>
      command('execution resolve', [executionId], {
        call: ref,
        result: action === 'RESULT' && (wrapped(result) || 'JSON'),
        ...(action === 'ERROR' && (error ? { error } : { 'error=': true })),
        again: action === 'AGAIN',
        happened: action === 'HAPPENED',
        'not-happened': action === 'NOT_HAPPENED',
        'new-work': action === 'NEW_WORK',
        reason,
      }),
    run: ({ action, result, error, reason }, requestId) =>
      call('Execution.Resolve', {
        executionId,
        call: ref,
        action: action as ResolveCallRequestAction,
        result: result && wrapped(checked('Result', result)),
        error,
        reason,
        requestId,
      }),
  }
}

function Decision({ field: { label, options = [] }, value, onChange }: InputProps) {
  return (
    <div class="decisions" role="radiogroup" aria-label={label}>
      {options.map((action) => (
        <label class="field checkbox">
          <span>{decisions[action][0]}</span>
          <input type="radio" name="decision" required checked={value === action} onChange={() => onChange(action)} />
          <small>{decisions[action][1]}</small>
        </label>
      ))}
    </div>
  )
}
