// The compensations of a JSON execution. They are tasks, but not steps of its definition.
import { here } from '../address'
import type { Task } from '../api/types'
import { flatten, type Step } from '../graph/steps'
import { asObject } from '../json'
import { Notice, StatusIcon } from '../ui/status'
import { attemptsOf, hasFailed, type Inspected } from './rows'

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

/** Reports the outcome of the compensations of a JSON execution that has ended. */
export function CompensationOutcome({ run: { execution, tasks } }: { run: Inspected }) {
  if (!execution?.ended || !execution.compensated) return null
  const failed = compensationsOf(tasks).filter(hasFailed)
  if (!failed.length)
    return <Notice tone="quiet">Compensations have run, so a retry is not possible. Use Restart.</Notice>
  return (
    <Notice tone="bad">
      <strong>These compensations failed. Undo their steps manually.</strong>
      <ul>
        {failed.slice(0, shown).map((task) => (
          <li>
            <TaskLink task={task} />: {task.reason}
          </li>
        ))}
      </ul>
    </Notice>
  )
}
