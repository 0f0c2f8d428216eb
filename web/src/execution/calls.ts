// Derives the graph of a function from its calls. The server numbers results in the order in which the function
// receives them (entry), and each call records the highest number at the time when it was made (after).
import type { Task } from '../api/types'
import { parallel, type Step } from '../graph/steps'
import { attemptsOf, type Inspected, isOpen } from './rows'

/** Returns the result number from which the function no longer waited for a call. */
function endOf(task: Task): number {
  if (task.entry) return task.entry
  if (isOpen(task)) return Infinity
  // Values and state changes end at once. A dropped call usually lost a race against the next result.
  return (task.after ?? 0) + (task.status === 'COMPLETED' ? 0 : 1)
}

/** Returns the calls of a function as a sequence. Calls that were open at the same time are parallel branches. */
export function callSteps({ tasks, folds = [] }: Pick<Inspected, 'tasks' | 'folds'>): Step[] {
  const newest = attemptsOf(tasks)
    .map((attempts) => attempts.at(-1)!)
    .filter(({ kind }) => kind !== '$compensation' && kind !== '$cancellation')
  const nameOf = (task: Task) => `${task.kind} ${task.name}`
  // One node stands for all calls of a name that the server has folded.
  const folded = new Map(
    newest.filter((task) => folds.some(({ serial }) => serial === task.serial)).map((task) => [nameOf(task), task]),
  )
  const stepOf = (task: Task): Step => ({
    ref: task.ref ?? '',
    name: task.name ?? '',
    type: task.kind ?? '',
    branches: [],
    own: {},
    repeated: folded.has(nameOf(task)) && task.kind !== '$function',
  })
  const steps = newest
    .filter((task) => task.kind === '$function')
    .slice(-1)
    .map(stepOf)
  let branches: Task[][] = []
  function closeBranches() {
    const lists = branches.map((branch) => ({ steps: branch.map(stepOf) }))
    steps.push(
      ...(lists.length > 1
        ? [{ ...lists[0].steps[0], ref: '', type: parallel, branches: lists }]
        : (lists[0]?.steps ?? [])),
    )
    branches = []
  }
  for (const task of newest) {
    if (task.kind === '$function' || (folded.get(nameOf(task)) ?? task) !== task) continue
    const finished = branches.filter((branch) => endOf(branch.at(-1)!) <= (task.after ?? 0))
    if (finished.length === branches.length) closeBranches()
    // The most recent result is the one that led to this call.
    const previous = branches.length && finished.sort((a, b) => endOf(b.at(-1)!) - endOf(a.at(-1)!))[0]
    if (previous) previous.push(task)
    else branches.push([task])
  }
  closeBranches()
  return steps
}
