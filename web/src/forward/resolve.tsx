// Resolve applies an operator's decision to one call. The server lists the actions that the call accepts.
import { call, requireFeature } from '../api/call'
import type { Remedy, ResolveCallRequestAction } from '../api/types'
import { checked, wrapped } from '../json'
import { type Action, reasonField } from '../ui/action'
import type { InputProps } from '../ui/form'
import { Notice } from '../ui/status'
import { command } from '../ui/text'

/** The text and the CLI flag of each action of Resolve. */
export const decisions: Record<string, { label: string; effect: string; flag: string }> = {
  RESULT: { label: 'Supply a result', effect: 'The call returns your result, and does not run again.', flag: 'result' },
  ERROR: {
    label: 'Fail the call',
    effect:
      'The function receives an error. Unless it catches the error, it fails and compensates. If the call is a compensation, its step is not undone.',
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
  ABANDON: {
    label: 'Abandon the attempt',
    effect:
      'The attempt ends with an unknown outcome, and a retry has the same idempotency key. The worker may keep running the attempt, so also restart that worker.',
    flag: 'abandon',
  },
}

/** The states of a call in which NOT_HAPPENED has another effect than for an unknown outcome. */
export type CallState = 'waiting' | 'completed'

const notHappenedEffects: Record<CallState, string> = {
  waiting:
    'Records that the step had no effect. Its retries stop, and it waits until fixed code calls it with other arguments.',
  completed:
    'Records that the completed step left no effect. The next call with this execution’s key can then run the step again.',
}

/** The dialog shows the reference name ref, but the request uses the call's ID, because a later round can reuse ref. */
export function resolveCall(remedy: Remedy, ref?: string, state?: CallState): Action {
  // A node of an older version sends no ID.
  const { executionId, callId = remedy.call, actions = [], idempotencyKey, resultShape } = remedy
  const effectOf = (action: string) =>
    action === 'NOT_HAPPENED' && state ? notHappenedEffects[state] : decisions[action].effect
  const advice = actions.includes('ABANDON')
    ? 'A worker is running the step. First check whether it hangs or is only slow.'
    : 'First check in the external system whether the call took effect.'
  return {
    label: 'Resolve',
    subject: ref,
    operation: 'Execution.Resolve',
    says: `${advice}${idempotencyKey ? ` Its idempotency key is ${idempotencyKey}.` : ''}`,
    fields: {
      // No action is preselected, because a decision cannot be reverted.
      action: {
        label: 'Decision',
        options: actions.filter((a) => a in decisions),
        initial: '',
        control: (props) => <Decision {...props} effectOf={effectOf} />,
      },
      result: {
        label: 'Result',
        kind: 'code',
        required: true,
        hint: `${resultShape ? `The code expects ${resultShape}.` : 'JSON of the type that the call returns, or null if it returns nothing.'} The result is final once the function has used it.`,
        when: ({ action }) => action === 'RESULT',
      },
      error: {
        label: 'Error message',
        hint: 'Optional. The default is the last error of the call.',
        when: ({ action }) => action === 'ERROR',
      },
      confirmed: {
        label: 'The step only reads, or its effect was undone',
        kind: 'checkbox',
        required: true,
        hint: 'Otherwise the next call repeats the effect, for example a payment.',
        when: ({ action }) => action === 'NOT_HAPPENED' && state === 'completed',
      },
      reason: reasonField,
    },
    ...(resultShape && {
      preview: async ({ action, result }) => {
        if (action !== 'RESULT' || !result) return null
        const request = { executionId, call: callId, action, result: wrapped(checked('Result', result)) } as const
        const { resultProblem } = await call('Execution.Resolve', { ...request, dryRun: true })
        return resultProblem ? <ResultProblem text={resultProblem} /> : null
      },
    }),
    command: ({ action, result, error, reason }) =>
      command('execution resolve', [executionId], {
        call: callId,
        ...(action && { [decisions[action].flag]: true }),
        ...(action === 'RESULT' && { result: wrapped(result) || 'JSON' }),
        ...(action === 'ERROR' && { error, 'error=': !error }),
        reason,
      }),
    async run({ action, result, error, confirmed, reason }, requestId) {
      if (action === 'ABANDON' || confirmed) await requireFeature('stall_exits', decisions[action].label)
      await call('Execution.Resolve', {
        executionId,
        call: callId,
        action: action as ResolveCallRequestAction,
        result: result && wrapped(checked('Result', result)),
        error,
        confirmed: !!confirmed,
        reason,
        requestId,
      })
    },
  }
}

/** The required checkbox keeps the form from being submitted while the warning is scrolled out of view. */
const ResultProblem = ({ text }: { text: string }) => (
  <Notice tone="warn">
    Check the result: {text}.
    <label class="confirm">
      <input type="checkbox" required /> Supply it anyway
    </label>
  </Notice>
)

function Decision({
  field: { label, options = [] },
  value,
  onChange,
  effectOf,
}: InputProps & { effectOf: (action: string) => string }) {
  return (
    <div class="decisions" role="radiogroup" aria-label={label}>
      {options.map((action) => (
        <label class="field checkbox">
          <span>{decisions[action].label}</span>
          <input type="radio" name="decision" required checked={value === action} onChange={() => onChange(action)} />
          {/* The result and its check need the space. */}
          {(value !== 'RESULT' || action === value) && <small>{effectOf(action)}</small>}
        </label>
      ))}
    </div>
  )
}
