// The row type of the waterfall, and the attempts, states and times of tasks.
import type { Batch, Execution, Fold, InspectExecutionResponse, Task } from '../api/types'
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
  /** The execution that the task belongs to. */
  execution?: Execution
  /** Set if the row stands for a batch or an item. attempts then has all its tasks. */
  group?: BatchGroup | ItemGroup
}

export interface BatchGroup {
  status: string
  /** The number of items, or 0 if it is unknown. */
  size: number
  /** The number of items that have a row. */
  shown: number
  summary?: Batch
}

export interface ItemGroup {
  status: string
  item: number
  arguments?: string
}

export const isOpen = ({ status }: Task): boolean => status === 'SCHEDULED' || status === 'IN_PROGRESS'

/** Reports whether a task has the name that the agent adapters give to a model call. */
export const isModelCall = ({ kind, name = '' }: Task): boolean => kind === '$step' && name.endsWith('.model')

export const hasFailed = ({ status = '' }: { status?: string }): boolean =>
  status.startsWith('FAILED') || status === 'TIMED_OUT'

/** Reports whether a call is a step, a task or a child, rather than a wait or a recorded value. */
export const hasEffect = ({ kind, queue, childId }: Task): boolean => kind === '$step' || !!queue || !!childId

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

/** Returns the time from the creation of the first task to the end of the last one. */
export const spanOf = (tasks: Task[], now: number): [number, number] => [
  timesOf(tasks[0], now)[0],
  Math.max(...tasks.map((task) => timesOf(task, now)[2])),
]

/** How long a step took, with all its attempts. */
export function took(attempts: Task[], now: number): number {
  const [from, to] = spanOf(attempts, now)
  return to - from
}

/** Returns the status to show for a task. */
export const shownStatus = (task: Task, execution?: Execution): string | undefined =>
  task.parked ? (execution?.forwardOnly ? 'STALLED' : 'PARKED') : task.status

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
