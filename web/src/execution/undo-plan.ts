// Predicts the compensations that a cancellation would run. No RPC lists them before they have failed, so this module
// applies the rules of docs/reference/compensation.md to the recorded calls and tasks.
import { call } from '../api/call'
import type { Execution, ListCallsResponse, RecordedCall, Task } from '../api/types'
import { flatten, stepsOf } from '../graph/steps'
import { asObject, asText } from '../json'
import { executionOf } from '../search/links'
import { type Inspected, isOpen } from './rows'

/** Limits the executions that one plan reads: the canceled one and its open descendants. */
const maxExecutions = 10
/** Limits the pages of calls for each execution. A page has up to 1 MiB. */
const maxPages = 3

/** One compensation of one execution. It may run several times. */
export interface Undo {
  execution: Execution
  name: string
  /** The reference names of the steps that it undoes, newest first. A registered compensation names no step. */
  refs: string[]
  /** It runs only if a call that is still open completes. */
  conditional: boolean
}

export interface UndoPlan {
  /** Children come before their parent. Within an execution, the newest compensation comes first. */
  undos: Undo[]
  /** More compensations may run. */
  incomplete: boolean
}

interface Found {
  name: string
  ref?: string
  conditional?: boolean
}

export async function readUndoPlan(id: string): Promise<UndoPlan> {
  const plan: UndoPlan = { undos: [], incomplete: false }
  let left = maxExecutions
  async function visit(executionId: string, parentId?: string) {
    left--
    const run = await call('Execution.Inspect', { executionId })
    const { execution = {}, tasks = [] } = run
    // A call can also join an execution that another one has started.
    if (execution.ended || (parentId && executionOf(execution.parentTaskId ?? '') !== parentId)) return
    const { found, incomplete } = execution.function ? await readFunction(run) : ofWorkflow(run)
    plan.incomplete ||= incomplete
    for (const { childId } of tasks.filter((task) => task.childId && isOpen(task))) {
      if (left > 0) await visit(childId!, executionId)
      else plan.incomplete = true
    }
    plan.undos.push(...groupByName(execution, found))
  }
  await visit(id)
  return plan
}

const wasDispatched = ({ polls, childId, status }: Task): boolean => !!polls || !!childId || status === 'COMPLETED'

async function readFunction({ execution, tasks = [] }: Inspected) {
  const calls: RecordedCall[] = []
  let from: number | undefined = 0
  for (let page = 0; page < maxPages && from !== undefined; page++) {
    const { journal }: ListCallsResponse = await call('Function.Calls', { executionId: execution?.id, from })
    calls.push(...(journal?.calls ?? []))
    from = journal?.next
  }
  const dispatched = new Set(tasks.filter((task) => wasDispatched(task) || task.retry).map(({ ref }) => ref))
  const listed = new Set(tasks.map(({ ref }) => ref))
  const found = calls.flatMap(({ kind, name = '', ref, compensatedBy, outcome = 'OPEN', sameAs }): Found[] => {
    if (kind === 'CALL_KIND_COMPENSATION') return [{ name }]
    if (!compensatedBy || sameAs) return []
    const isChild = kind === 'CALL_KIND_CHILD'
    // Inspect omits the older calls of a large execution. Most of them have run.
    const applies = isChild ? outcome === 'COMPLETED' || outcome === 'OPEN' : dispatched.has(ref) || !listed.has(ref)
    return applies ? [{ name: compensatedBy, ref, conditional: isChild && outcome === 'OPEN' }] : []
  })
  // A new round deletes the earlier tasks, which leaves a gap in the serial numbers. A classic function can keep the
  // compensations of those tasks.
  const mayHaveKept = !execution?.forwardOnly && (tasks.at(-1)?.serial ?? 0) > (execution?.taskCount ?? 0)
  return { found, incomplete: from !== undefined || mayHaveKept }
}

function ofWorkflow({ definition, tasks = [], folds, more }: Inspected) {
  const declared = new Map(
    flatten(stepsOf(definition)).map(({ ref, own }) => [ref, asObject(asObject(own.pawl).compensation)]),
  )
  const found = tasks.flatMap((task): Found[] => {
    const { name, onlyIfCompleted } = declared.get(task.step ?? '') ?? {}
    const mayComplete = task.status === 'COMPLETED' || isOpen(task)
    if (!name || !wasDispatched(task) || (onlyIfCompleted && !mayComplete)) return []
    return [{ name: asText(name), ref: task.ref, conditional: !!onlyIfCompleted && isOpen(task) }]
  })
  // The members of a dynamic fork can bring their own compensations, and a long loop omits tasks.
  return { found, incomplete: !!more || !!folds }
}

function groupByName(execution: Execution, found: Found[]): Undo[] {
  const groups = new Map<string, Found[]>()
  for (const one of found.toReversed()) {
    if (!groups.has(one.name)) groups.set(one.name, [])
    groups.get(one.name)!.push(one)
  }
  return [...groups].map(([name, group]) => ({
    execution,
    name,
    refs: [...new Set(group.flatMap(({ ref }) => ref ?? []))],
    conditional: group.every(({ conditional }) => conditional),
  }))
}
