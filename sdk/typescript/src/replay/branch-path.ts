// Compares and indexes the paths that lead from a function's main branch to its calls.
import type { BranchLevel } from '../gen/call_pb.js'

export type Level = Omit<BranchLevel, '$typeName' | '$unknown'>
/** The outermost level is first. The path of the main branch is empty or undefined. */
export type BranchPath = readonly Level[] | undefined

/** Returns a string that identifies a branch or an item within its execution. */
export function pathKey(path: BranchPath = []): string {
  return path.map(({ id, item }) => `${id}.${item}`).join('/')
}

/** Returns the number of leading levels that two paths share. */
export function commonDepth(a: BranchPath = [], b: BranchPath = []): number {
  const depth = a.findIndex(({ id, item }, i) => id !== b[i]?.id || item !== b[i].item)
  return depth < 0 ? a.length : depth
}

/** Reports whether inner is the branch outer or one of its descendants. */
export function encloses(outer: BranchPath, inner: BranchPath): boolean {
  return commonDepth(outer, inner) === (outer?.length ?? 0)
}

/** Reports whether two paths are in different items of one batch. */
export function inDifferentItems(a: BranchPath = [], b: BranchPath = []): boolean {
  const depth = commonDepth(a, b)
  return Boolean(a[depth]?.item && b[depth]?.item && a[depth].id === b[depth].id)
}

/** A prefix tree of unused records. A search skips the other items of a batch, so its cost does not grow with them. */
export class BranchIndex<Record extends { branch?: BranchPath; slot?: unknown }> {
  private readonly records = new Set<Record>()
  /** The subtrees by branch id and item number. */
  private readonly children = new Map<number, Map<number, BranchIndex<Record>>>()

  constructor(records: readonly Record[] = [], pathOf = (record: Record) => record.branch) {
    for (const record of records) if (!record.slot) this.add(record, pathOf(record), 0)
  }

  /**
   * Returns an unused record that matches, and that is not in another item of a batch on the path. It permanently
   * removes the expired records that it visits.
   */
  find(
    path: BranchPath = [],
    matches: (record: Record) => boolean,
    isExpired?: (record: Record) => boolean,
  ): Record | undefined {
    for (const record of this.records) {
      if (record.slot || isExpired?.(record)) this.records.delete(record)
      else if (matches(record)) return record
    }
    const [level, ...rest] = path
    for (const [id, items] of this.children) {
      for (const item of level?.id === id && level.item > 0 ? [0, level.item] : items.keys()) {
        const child = items.get(item)
        const found = child?.find(level?.id === id && level.item === item ? rest : [], matches, isExpired)
        if (found) return found
        if (child?.records.size === 0 && child.children.size === 0) items.delete(item)
      }
      if (items.size === 0) this.children.delete(id)
    }
    return undefined
  }

  private add(record: Record, path: BranchPath, depth: number): void {
    const level = path?.[depth]
    if (!level) return void this.records.add(record)
    const items = this.children.get(level.id) ?? new Map<number, BranchIndex<Record>>()
    const child = items.get(level.item) ?? new BranchIndex<Record>()
    this.children.set(level.id, items.set(level.item, child))
    child.add(record, path, depth + 1)
  }
}
