// Lists the calls whose effects Pawl cannot verify.
import type { Task, UncertainCall, UncertainCallKind, UncertainCallOutcome } from '../api/types'
import { count, plural, sum } from '../format'
import { taskHref } from '../search/links'
import { Notice } from '../ui/status'
import type { Inspected } from './rows'

const shownCalls = 5

const explanations: Partial<Record<UncertainCallKind, string>> = {
  UNKNOWN_OUTCOME: 'The outcome is unknown, so the call may have had its effect.',
  ASSUMED_RETRY: 'Pawl treated the call as a retry of an earlier, equal call, and reused its idempotency key.',
  DIFFERENT_INPUT: 'The call joined an execution with the same key and a different input. Its own input was not used.',
  IGNORED_REPEAT: 'A sender repeated this message with a different body, which was ignored.',
  REFUSED_REPEAT: 'A sender repeated this message with a different body, and received an error.',
  UNREAD_CALLBACK: 'The callback received a body, but the function stopped waiting without reading it.',
  REMAINING_EFFECT: 'An entity method made the call and did not commit its state.',
  UNDELIVERED: 'The call had no effect, because its target was unavailable or its key was already used.',
  DISCARDED: 'The detached call was never delivered, because the method did not complete.',
}

const outcomes: Partial<Record<UncertainCallOutcome, string>> = {
  COMPLETED: ' The effect remains.',
  UNKNOWN: ' The call may have had its effect.',
  POSSIBLY_UNDONE: ' A registered compensation may have undone it.',
}

/** Reports whether every attempt of a step ended with an error from its worker, and none with a timeout or a crash. */
function raisedError({ kind, ref, taskId }: UncertainCall, tasks: Task[]): boolean {
  const attempts = tasks.filter((task) => task.ref === ref && task.started)
  return (
    kind === 'UNKNOWN_OUTCOME' &&
    attempts.some(({ id }) => id === taskId) &&
    attempts.every(({ kind, status, retry = 0 }) => kind === '$step' && status === 'FAILED' && retry < attempts.length)
  )
}

export function UncertainCalls({ run: { execution = {}, reasons = [], tasks = [] } }: { run: Inspected }) {
  const { unknownOutcomes, assumedRetries, differentInputs } = execution
  // Unknown outcomes that can be resolved have their own banner.
  const resolvable = reasons.some(
    ({ kind, remedy }) => kind === 'unknown_outcome' && remedy?.executionId === execution.id,
  )
  const uncertainCalls = execution.uncertainCalls?.filter(({ kind }) => !resolvable || kind !== 'UNKNOWN_OUTCOME') ?? []
  const total = sum([
    resolvable ? 0 : unknownOutcomes,
    assumedRetries,
    differentInputs,
    execution.remainingEffects,
    execution.undeliveredCalls,
    uncertainCalls.filter(({ kind }) => kind === 'UNREAD_CALLBACK' || kind === 'DISCARDED').length,
  ])
  if (!total) return null
  const onlyErrors = total === uncertainCalls.length && uncertainCalls.every((call) => raisedError(call, tasks))
  const lines = uncertainCalls.map(({ kind, outcome, ref, name, taskId, idempotencyKey }) => (
    <li>
      {taskId ? <a href={taskHref(taskId)}>{ref}</a> : name || 'Signal'}:{' '}
      {onlyErrors
        ? tasks
            .find(({ id }) => id === taskId)
            ?.reason?.split('\n')[0]
            .slice(0, 200)
        : explanations[kind!]}
      {outcomes[outcome!]}{' '}
      {idempotencyKey && (
        <small>
          Idempotency key: <span class="mono">{idempotencyKey}</span>
        </small>
      )}
    </li>
  ))
  return (
    <Notice tone={onlyErrors ? 'quiet' : 'warn'}>
      {onlyErrors ? (
        <>{plural(total, 'step')} raised an error. If a step had an effect before its error, that effect may remain.</>
      ) : (
        <>
          <strong>{plural(total, 'uncertain call')}.</strong> Check in the external system whether the work was done as
          intended.
        </>
      )}
      <ul>{lines.slice(0, shownCalls)}</ul>
      {lines.length > shownCalls && (
        <details>
          <summary>{count(lines.length - shownCalls)} more</summary>
          <ul>{lines.slice(shownCalls)}</ul>
        </details>
      )}
      {total > lines.length && <p>Only the newest {count(lines.length)} are listed.</p>}
    </Notice>
  )
}
