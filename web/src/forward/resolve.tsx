// Resolve applies an operator's decision to one call. The server lists the actions that the call accepts.
import { call } from '../api/call'
import type { Remedy, ResolveCallRequestAction } from '../api/types'
import { checked, wrapped } from '../json'
import { type Action, reasonField } from '../ui/action'
import type { InputProps } from '../ui/form'
import { command } from '../ui/text'

/** The text and the CLI flag of each action of Resolve. */
export const decisions: Record<string, { label: string; effect: string; flag: string }> = {
  RESULT: { label: 'Supply a result', effect: 'The call returns your result, and does not run again.', flag: 'result' },
  ERROR: {
    label: 'Fail the call',
    effect:
      'The function receives an error. Unless it catches the error, it fails and compensates. If the call is a compensation, it is abandoned.',
    flag: 'error',
  },
  AGAIN: {
    label: 'Run it again',
    effect: 'A step keeps its idempotency key. If the external system ignores that key, the effect can repeat.',
    flag: 'again',
  },
  HAPPENED: { label: 'It happened', effect: 'Records that the call took effect. Nothing is undone.', flag: 'happened' },
  NOT_HAPPENED: {
    label: 'It did not happen',
    effect: 'Records that the call had no effect, so the same work may run again.',
    flag: 'not-happened',
  },
  NEW_WORK: {
    label: 'Run it as new work',
    effect: 'The call runs with its own idempotency key, in addition to the earlier call.',
    flag: 'new-work',
  },
}

/** The dialog shows the reference name ref, but the request uses the call's ID, because a later round can reuse ref. */
export function resolveCall(remedy: Remedy, ref?: string): Action {
  // A node of an older version sends no ID.
  const { executionId, callId = remedy.call, actions = [], idempotencyKey } = remedy
  return {
    label: 'Resolve',
    subject: ref,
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
        call: callId,
        ...(action && { [decisions[action].flag]: true }),
        ...(action === 'RESULT' && { result: wrapped(result) || 'JSON' }),
        ...(action === 'ERROR' && { error, 'error=': !error }),
        reason,
      }),
    run: ({ action, result, error, reason }, requestId) =>
      call('Execution.Resolve', {
        executionId,
        call: callId,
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
          <span>{decisions[action].label}</span>
          <input type="radio" name="decision" required checked={value === action} onChange={() => onChange(action)} />
          <small>{decisions[action].effect}</small>
        </label>
      ))}
    </div>
  )
}
