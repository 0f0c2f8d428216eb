// An execution as a tree of steps: attempts grouped, and members, iterations and children nested.
import type { Fold, InspectExecutionResponse, Task } from '../api/types'
import { millis } from '../format'

export type Inspected = InspectExecutionResponse

export interface Row {
  /** Of the first attempt, which stays. */
  id: string
  attempts: Task[]
  /** The newest attempt. */
  task: Task
  depth: number
  /** It has rows below it, or a child that may have. */
  expandable: boolean
  expanded: boolean
  fold?: Fold
}

export const isOpen = ({ status }: Task): boolean => status === 'SCHEDULED' || status === 'IN_PROGRESS'

/** Reports whether a task has the name that the agent adapters give to a model call. */
export const isModelCall = ({ kind, name = '' }: Task): boolean => kind === '$step' && name.endsWith('.model')

export const hasFailed = ({ status = '' }: { status?: string }): boolean =>
  status.startsWith('FAILED') || status === 'TIMED_OUT'

/** Kinds that only wait while they are in progress, for time, people or other steps. */
const waiting = new Set([
  'WAIT',
  'HUMAN',
  'YIELD',
  'WAIT_FOR_WEBHOOK',
  'PULL_WORKFLOW_MESSAGES',
  'JOIN',
  'EXCLUSIVE_JOIN',
  'DO_WHILE',
  'SUB_WORKFLOW',
  '$function',
  '$signal',
  '$request',
  '$receive',
  '$callback',
])

export const onlyWaits = (task: Task): boolean => waiting.has(task.kind ?? '')

/** When a task was made, begun and ended; what has not happened yet is now. */
export function timesOf(task: Task, now: number): [number, number, number] {
  const made = millis(task.scheduled ?? task.started ?? task.ended ?? task.updated) || now
  const end = Math.max(made, isOpen(task) ? now : millis(task.ended ?? task.updated))
  return [made, Math.min(end, Math.max(made, millis(task.started) || (task.queue ? end : made))), end]
}

/** Returns the time at which the retry or start delay of a task ended, and the task became available to workers. */
export function readyAt(task: Task, now: number): number {
  const [made, begun] = timesOf(task, now)
  return Math.min(begun, made + 1000 * Number(task.startDelaySeconds ?? 0))
}

/** How long a step took, with all its attempts. */
export const took = (attempts: Task[], now: number): number =>
  timesOf(attempts.at(-1)!, now)[2] - timesOf(attempts[0], now)[0]

/** The attempts at each step, in the order in which the steps began. */
export function attemptsOf(tasks: Task[] = []): Task[][] {
  const chains = new Map<string | undefined, Task[]>()
  for (const task of tasks) {
    const chain = chains.get(task.retriedOf) ?? []
    chain.push(task)
    chains.set(task.id, chain)
  }
  return [...new Set(chains.values())]
}

/** The rows of an execution and of those of its children that were read. */
export function rowsOf(root: Inspected, children: Map<string, Inspected>, collapsed: Set<string>, depth = 0): Row[] {
  const steps = attemptsOf(root.tasks)
  const bySerial = new Map(steps.flatMap((attempts) => attempts.map((task) => [task.serial, attempts])))
  const within = new Map<Task[] | undefined, Task[][]>()
  for (const attempts of steps) {
    const outer = bySerial.get(attempts[0].within)
    if (!within.has(outer)) within.set(outer, [])
    within.get(outer)!.push(attempts)
  }
  const below = (outer: Task[] | undefined, depth: number): Row[] =>
    (within.get(outer) ?? []).flatMap((attempts) => {
      const [id, task] = [attempts[0].id!, attempts.at(-1)!]
      const child = children.get(task.childId ?? '')
      const expanded = !collapsed.has(id) && (!!child || within.has(attempts))
      const fold = root.folds?.find(({ serial }) => serial === task.serial)
      const row = { id, attempts, task, depth, expanded, expandable: !!task.childId || within.has(attempts), fold }
      if (!expanded) return [row]
      return [row, ...(child ? rowsOf(child, children, collapsed, depth + 1) : below(attempts, depth + 1))]
    })
  return below(undefined, depth)
}
