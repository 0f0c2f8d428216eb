// Groups the calls of a function by batch and item. Branches outside a batch get no row of their own.
import type { BranchLevel, Task } from '../api/types'
import { hasEffect, hasFailed, type Inspected, isOpen, type Row } from './rows'

/** The completed items of a larger batch are collapsed at first. */
const smallBatch = 3

/** The statuses of items, in the order in which they are listed. */
const statusOrder = ['FAILED', 'IN_PROGRESS', 'CANCELED', 'COMPLETED']

/** Identifies the batch at the end of a path. */
const batchKey = (path: BranchLevel[] = []): string =>
  path.map(({ id, item }, i) => (i < path.length - 1 ? `${id}.${item ?? 0}` : id)).join('/')

function groupBy<T, K>(list: T[], keyOf: (element: T) => K): Map<K, T[]> {
  const groups = new Map<K, T[]>()
  for (const element of list) {
    const key = keyOf(element)
    if (!groups.has(key)) groups.set(key, [])
    groups.get(key)!.push(element)
  }
  return groups
}

/** Derives the status of an item that the server has not summarized. A wait that has timed out is no failure. */
function statusOf(calls: Task[][]): string {
  const newest = calls.map((attempts) => attempts.at(-1)!).filter((task) => !task.retried)
  if (newest.some((task) => task.parked || (hasFailed(task) && hasEffect(task)))) return 'FAILED'
  if (newest.some(isOpen)) return 'IN_PROGRESS'
  return newest.some((task) => task.status === 'CANCELED' && hasEffect(task)) ? 'CANCELED' : 'COMPLETED'
}

/** The user's choices in the waterfall. */
export interface Expansion {
  /** Whether each row that the user has toggled is expanded. */
  toggled: Map<string, boolean>
  /** The ID of the selected task. */
  selected?: string
}

/** Returns the rows of calls, each given as its attempts. callRows returns the rows of one call. */
export function batchRows(
  run: Inspected,
  calls: Task[][],
  depth: number,
  { toggled, selected }: Expansion,
  callRows: (attempts: Task[], depth: number) => Row[],
): Row[] {
  function header(key: string, calls: Task[][], depth: number, group: Row['group'], open: boolean): Row {
    const [id, attempts] = [`${run.execution?.id} ${key}`, calls.flat()]
    const expanded = toggled.get(id) ?? (open || attempts.some((task) => task.id === selected))
    return { id, attempts, task: attempts[0], depth, group, expandable: true, expanded }
  }
  // The enclosing rows already stand for the levels of each path before the index from.
  function rows(calls: Task[][], from: number, depth: number): Row[] {
    const pathOf = ([{ branch = [] }]: Task[]) =>
      branch.slice(0, branch.findIndex(({ item }, i) => i >= from && item) + 1)
    return [...groupBy(calls, (attempts) => batchKey(pathOf(attempts)) || attempts).values()].flatMap((members) => {
      const path = pathOf(members[0])
      return path.length ? batch(members, path, depth) : callRows(members[0], depth)
    })
  }
  function batch(calls: Task[][], path: BranchLevel[], depth: number): Row[] {
    const key = batchKey(path)
    const summary = run.batches?.find(({ branch }) => batchKey(branch) === key)
    const known = groupBy(summary?.items ?? [], ({ item }) => item)
    const items = [...groupBy(calls, ([task]) => task.branch![path.length - 1].item!)]
      .map(([item, calls]) => ({ item, calls, status: statusOf(calls), ...known.get(item)?.[0] }))
      .sort((a, b) => statusOrder.indexOf(a.status) - statusOrder.indexOf(b.status) || a.item - b.item)
    const size = (summary?.branch ?? path).at(-1)!.items ?? 0
    const status = summary?.failed ? 'FAILED' : items[0].status
    const row = header(key, calls, depth, { status, size, summary, shown: items.length }, true)
    if (!row.expanded) return [row]
    const small = Math.max(size, items.length) <= smallBatch
    return [
      row,
      ...items.flatMap(({ calls, ...item }) => {
        const row = header(`${key}.${item.item}`, calls, depth + 1, item, small || item.status !== 'COMPLETED')
        return row.expanded ? [row, ...rows(calls, path.length, depth + 2)] : [row]
      }),
    ]
  }
  return rows(calls, 0, depth)
}
