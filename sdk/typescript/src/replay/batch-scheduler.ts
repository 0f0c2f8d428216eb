import type { Batch } from './batch.js'
import { type BranchPath, type Level, pathKey } from './branch-path.js'
import type { Origin } from './branch-tracker.js'
import { deliveryEntry } from './journal.js'
import { LazySet } from './lazy.js'
import type { Machine } from './machine.js'
import { isRemoved, type Loaded } from './records.js'

/** The recorded start of an item. */
export interface ItemStart {
  /** The highest journal entry that the function had received. */
  position: number
  /** The place of the item's first record. It orders the items of different batches. */
  place: number
  /** A record that the run must use before a free branch starts the item. */
  follows: Loaded | undefined
}

/** The records of a batch that contains a retried call. */
export interface RetriedBatch {
  /** The starts by item index, up to the last item that has a record. */
  starts: ItemStart[]
  /** The retried calls. The batch removes those that have ended. */
  retried: Loaded[]
}

/**
 * Starts the items of batches that contain a retried call. A retry removes the failure that had freed a branch or
 * stopped the batch, so the ordinary order would give recorded values, such as UUIDs, to other items.
 */
export class BatchScheduler {
  /** The batches that have items left to start. */
  readonly batches = new LazySet<Batch>()
  private recorded: Map<string, RetriedBatch> | undefined

  constructor(private readonly machine: Machine) {}

  /** Reports whether an item will start after the known results have been delivered. */
  get pending(): boolean {
    for (const batch of this.batches) if (batch.ready) return true
    return false
  }

  /** Returns the records of the batch that parent has just opened, if that batch contains a retried call. */
  find(parent: Origin): RetriedBatch | undefined {
    if (this.machine.records.retried.length === 0) return undefined
    return (this.recorded ??= this.index()).get(batchKey(parent.levels, parent.opened))
  }

  /** Starts one item that must precede the next result, and reports whether it did. All code must be waiting. */
  proceed(): boolean {
    if (this.batches.size === 0) return false
    const { journal, horizon, branches } = this.machine
    const result = journal.peek(horizon)
    const place = (batch: Batch) => batch.nextStart?.place ?? Infinity
    let first: Batch | undefined
    for (const batch of this.batches) {
      if (!batch.ready || (result && deliveryEntry(result) <= (batch.nextStart?.position ?? Infinity))) continue
      if (!first || place(batch) < place(first)) first = batch
    }
    branches.position = Math.max(branches.position, first?.nextStart?.position ?? 0)
    first?.wake()
    return first !== undefined
  }

  private index(): Map<string, RetriedBatch> {
    const { loaded, retried } = this.machine.records
    const batches = new Map<string, RetriedBatch>()
    for (const record of retried) {
      const { branch = [] } = record
      for (const [depth, { id, item }] of branch.entries()) {
        const key = batchKey(branch.slice(0, depth), id)
        if (item > 0 && !batches.has(key)) batches.set(key, { starts: [], retried: [] })
        batches.get(key)?.retried.push(record)
      }
    }
    let previous: Loaded | undefined
    for (const record of loaded) {
      const { branch = [], place } = record
      for (const [depth, level] of branch.entries()) {
        const starts = level.item > 0 && batches.get(batchKey(branch.slice(0, depth), level.id))?.starts
        if (!starts || starts[level.item - 1]) continue
        const follows = previous && wouldOvertake(level, branch.length - depth - 1, previous) ? previous : undefined
        starts[level.item - 1] = { position: level.startedAfter, place, follows }
      }
      if (!isRemoved(record)) previous = record
    }
    // An item without records starts just before the next recorded item.
    for (const { starts } of batches.values()) {
      for (let i = starts.length - 2; i >= 0; i--) starts[i] ??= starts[i + 1] as ItemStart
    }
    return batches
  }
}

/**
 * Reports whether an immediate start would put an item's first call before the record that precedes it.
 * nesting is the number of branches between the item and that call. Each new branch takes one turn to start.
 */
function wouldOvertake({ openedAfter, startedAfter }: Level, nesting: number, { branch = [] }: Loaded): boolean {
  if (nesting === 0) return true
  if (startedAfter === openedAfter) return false // The item has started together with its batch.
  const opened = branch.filter((level) => level.openedAfter >= startedAfter)
  // An item of an older batch may itself wait for the scheduler.
  const isLateItem = (level: Level) => level.openedAfter < startedAfter && level.startedAfter >= startedAfter
  return opened.length > nesting || branch.some(isLateItem)
}

function batchKey(parent: BranchPath, id: number): string {
  return `${pathKey(parent)}/${id}`
}
