import { useMemo } from 'preact/hooks'
import { here } from '../address'
import type { Task } from '../api/types'
import { plural, sum } from '../format'
import { Graph, type Mark } from '../graph/graph'
import { flatten, type Step } from '../graph/steps'
import { statusWords } from '../ui/status'
import { compensatedStep, compensationsOf } from './compensations'
import { hasFailed, type Inspected, isOpen } from './rows'

const urgent = ['IN_PROGRESS', 'SCHEDULED', 'FAILED', 'FAILED_WITH_TERMINAL_ERROR', 'TIMED_OUT']

const compensationNote = (task: Task): string =>
  isOpen(task)
    ? 'Compensating'
    : task.status === 'COMPLETED'
      ? 'Compensated'
      : `Compensation ${hasFailed(task) ? 'failed' : 'canceled'}`

interface ProgressProps {
  steps: Step[]
  run: Pick<Inspected, 'tasks' | 'folds'>
  /** The task or step that is selected. Without it, steps are no links. */
  selection?: { task?: string; step?: string }
}

/** The graph of a definition with how far an execution has come. */
export function Progress({ steps, run, selection }: ProgressProps) {
  const newest = useMemo(() => new Map(run.tasks?.map((task) => [task.step, task])), [run.tasks])
  const undoing = useMemo(
    () => new Map(compensationsOf(run.tasks).map((task) => [compensatedStep(task), task])),
    [run.tasks],
  )
  function counts(step: Step, fork: Task): Record<string, number> | undefined {
    if (step.type !== 'FORK_JOIN') return run.folds?.find(({ serial }) => serial === fork.serial)?.counts
    const byStatus: Record<string, number> = {}
    for (const { ref } of flatten([step]).slice(1)) {
      const status = newest.get(ref)?.status
      if (status) byStatus[status] = (byStatus[status] ?? 0) + 1
    }
    return byStatus
  }
  function mark(step: Step): Mark {
    const task = newest.get(step.ref)
    if (!task)
      return {
        tone: 'quiet',
        href: selection && here({ step: step.ref, task: '' }),
        selected: selection?.step === step.ref,
      }
    const again = task.retry ? `, attempt ${task.retry + 1}` : task.iteration ? `, iteration ${task.iteration}` : ''
    const byStatus = counts(step, task)
    const compensation = undoing.get(step.ref)
    const shown = compensation && compensation.status !== 'COMPLETED' ? compensation : task
    return {
      // Of many calls, the most urgent status is shown.
      status: (step.repeated && urgent.find((status) => byStatus?.[status])) || shown.status,
      note: step.repeated
        ? plural(sum(Object.values(byStatus ?? {})), 'call')
        : compensation
          ? compensationNote(compensation)
          : (task.suspended ? 'Suspended' : statusWords(task.status)) + again,
      counts: byStatus,
      href: selection && here({ task: task.id, step: '' }),
      selected: selection?.task === task.id,
    }
  }
  const tasks = [...newest.values()].filter(({ kind }) => kind !== '$function')
  const start = tasks.find(({ id }) => id === selection?.task) ?? tasks.find(hasFailed) ?? tasks.find(isOpen)
  return <Graph steps={steps} mark={mark} startAt={selection?.step ?? start?.step} />
}
