// Arranges an execution as a tree of rows, in which batches, fork members, iterations and children are nested.
import type { Task } from '../api/types'
import { batchRows, type Expansion } from './batches'
import { attemptsOf, type Inspected, type Row } from './rows'

/** The rows of an execution and of those of its children that were read. */
export function rowsOf(root: Inspected, children: Map<string, Inspected>, expansion: Expansion, depth = 0): Row[] {
  const steps = attemptsOf(root.tasks)
  const bySerial = new Map(steps.flatMap((attempts) => attempts.map((task) => [task.serial, attempts])))
  const within = new Map<Task[] | undefined, Task[][]>()
  for (const attempts of steps) {
    const outer = bySerial.get(attempts[0].within)
    if (!within.has(outer)) within.set(outer, [])
    within.get(outer)!.push(attempts)
  }
  const below = (outer: Task[] | undefined, depth: number): Row[] =>
    batchRows(root, within.get(outer) ?? [], depth, expansion, (attempts, depth) => {
      const [id, task] = [attempts[0].id!, attempts.at(-1)!]
      const child = children.get(task.childId ?? '')
      const expanded = expansion.toggled.get(id) !== false && (!!child || within.has(attempts))
      const inBatch = task.branch?.some(({ item }) => item)
      const fold = inBatch ? undefined : root.folds?.find(({ serial }) => serial === task.serial)
      const expandable = !!task.childId || within.has(attempts)
      const row = { id, attempts, task, depth, expanded, expandable, fold, execution: root.execution }
      if (!expanded) return [row]
      return [row, ...(child ? rowsOf(child, children, expansion, depth + 1) : below(attempts, depth + 1))]
    })
  return below(undefined, depth)
}
