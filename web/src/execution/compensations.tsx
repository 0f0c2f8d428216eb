// The compensations of an execution. They are tasks, but not steps of its definition.
import { here } from '../address'
import { call } from '../api/call'
import { once, useLive } from '../api/live'
import type { Task } from '../api/types'
import { plural } from '../format'
import { flatten, type Step } from '../graph/steps'
import { asObject, asText, fieldsOf } from '../json'
import { withCode } from '../ui/advice'
import { Notice, StatusIcon } from '../ui/status'
import { attemptsOf, type Inspected } from './rows'

export const hasCompensations = (steps: Step[]): boolean =>
  flatten(steps).some(({ own }) => asObject(own.pawl).compensation)

/** Returns the newest attempt of each compensation, in the order in which they started. */
export const compensationsOf = (tasks: Task[] = []): Task[] =>
  attemptsOf(tasks.filter((task) => task.compensation)).map((attempts) => attempts.at(-1)!)

/** Returns the reference name of the step that a compensation undoes, or undefined for a call of a function. */
export const compensatedStep = ({ ref = '' }: Task): string | undefined =>
  /^(.+?)(__\d+)?_compensation(_\d+)*$/.exec(ref)?.[1]

/** The number of compensations that a list shows. The waterfall shows all of them. */
const shown = 20

const TaskLink = ({ task }: { task: Task }) => (
  <a href={here({ task: task.id, step: '' })} data-replace>
    {task.ref}
  </a>
)

/** Lists the compensations below the graph. */
export function Compensations({ run }: { run: Inspected }) {
  const tasks = run.execution?.function ? [] : compensationsOf(run.tasks)
  if (!tasks.length) return null
  return (
    <footer class="compensations" role="group" aria-label="Compensations">
      <strong>Compensations:</strong>
      {tasks.slice(0, shown).map((task) => (
        <span class="actions">
          <StatusIcon of={task.status} />
          <TaskLink task={task} />
        </span>
      ))}
      {tasks.length > shown && `and ${tasks.length - shown} more`}
    </footer>
  )
}

/** Returns a list that the server has added to the output of an execution. */
function listIn(output: string | undefined, key: string): unknown[] {
  const list = output?.includes(key) && fieldsOf(output)[key]
  return Array.isArray(list) ? list : []
}

function StepList({ of }: { of: unknown[] }) {
  return (
    <ul>
      {of
        .slice(0, shown)
        .map(asObject)
        .map(({ taskId, taskReferenceName, reason, idempotencyKey }) => (
          <li>
            {taskId ? (
              <TaskLink task={{ id: asText(taskId), ref: asText(taskReferenceName) }} />
            ) : (
              asText(taskReferenceName)
            )}
            : {asText(reason)}
            {!!idempotencyKey && (
              <div>
                Idempotency key: <span class="mono">{asText(idempotencyKey)}</span>
              </div>
            )}
          </li>
        ))}
      {of.length > shown && <li>The output lists {of.length - shown} more.</li>}
    </ul>
  )
}

/** Shows the server's advice, which it has checked with dry runs. They can be slow, so it is read only once. */
function SafestRepair({ id }: { id?: string }) {
  const { data } = useLive(() => call('Execution.Explain', { id }), [id], once)
  const text = data?.reasons?.[0]?.text ?? ''
  return <>{withCode(/Repair[:,].*/s.exec(text)?.[0] ?? '')}</>
}

/** Shows the work that a finished forward-only execution has not undone. */
export function RemainingEffects({ run: { reasons = [] } }: { run: Inspected }) {
  const { text, names } = reasons.find(({ kind, depth }) => kind === 'remaining_effects' && !depth) ?? {}
  if (!text) return null
  return (
    <Notice tone={names ? 'warn' : 'quiet'}>
      {names && <strong>Remaining effects</strong>}
      <p>{withCode(text)}</p>
    </Notice>
  )
}

/** Reports the outcome of the compensations, and the effects that an execution may have left behind. */
export function CompensationOutcome({ run: { execution = {} } }: { run: Inspected }) {
  const { ended, compensated, failedCompensations, output, uncertainCalls = [] } = execution
  // UncertainCalls already lists the steps whose outcome is unknown.
  const unconfirmed = listIn(output, 'pawl.unconfirmed_steps').filter(
    (step) =>
      !uncertainCalls.some(
        ({ kind, idempotencyKey }) => kind === 'UNKNOWN_OUTCOME' && idempotencyKey === asObject(step).idempotencyKey,
      ),
  )
  return (
    <>
      {failedCompensations ? (
        <Notice tone="bad">
          <strong>
            {plural(failedCompensations, 'compensation')} failed or did not run. Use Compensate to run or dismiss each
            one.
          </strong>
          <StepList of={listIn(output, 'pawl.failed_compensations')} />
        </Notice>
      ) : (
        ended &&
        compensated && (
          <Notice tone="quiet">
            Compensations have run, so a retry is not possible. <SafestRepair key={ended} id={execution.id} />
          </Notice>
        )
      )}
      {unconfirmed.length > 0 && (
        <Notice tone="warn">
          <strong>
            These steps may have taken effect, but the function never used their results. Check whether they must be
            undone.
          </strong>
          <StepList of={unconfirmed} />
        </Notice>
      )}
    </>
  )
}
