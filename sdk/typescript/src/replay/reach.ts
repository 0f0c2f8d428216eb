import { CallKind } from '../gen/function_pb.js'
import { pathKey } from './branch-path.js'
import { type CallRecord, holdsSignal, isEffect, isWait } from './journal.js'
import type { Loaded } from './records.js'

/** The highest place among the effects and waits after a failure that the replay has used in one path. */
interface Progress {
  place: number
}

/**
 * Prevents repaired code from using the records of an error handler, or of a later item of a loop.
 *
 * Concurrent async functions share a path, so their records can look like either. The replay reaches their calls
 * before the new result of a retried call, and the repaired code's calls after it.
 */
export class Reach {
  /** The run has delivered the result of a retried call. */
  repaired = false
  /** The highest entry that the run has delivered. */
  private position = 0
  /** The place of the nearest earlier marker, or 0, by reference name. */
  private readonly guards = new Map<string, { marker: number; place: number; progress: Progress }>()

  constructor(loaded: readonly Loaded[], retried: readonly Loaded[]) {
    const retriedGroups = new Set(retried.map(({ group }) => group))
    const paths = new Map<string, { marker: number; progress: Progress }>()
    for (const record of retried.length > 0 ? loaded : []) {
      const { kind, place } = record
      // Other records prove no progress: a repaired item may take any time or sleep, and its own records come last.
      if (!record.afterFailure || record.undecided || !(isEffect(kind) || isWait(kind) || isCallbackId(record)))
        continue
      const key = pathKey(record.branch)
      const path = paths.get(key) ?? { marker: 0, progress: { place: 0 } }
      paths.set(key, path)
      this.guards.set(record.ref, { ...path, place })
      if (isEffect(kind) && !record.retried && !record.handler && retriedGroups.has(record.group)) path.marker = place
    }
  }

  /** Reports whether a record may belong to a later item of a loop. */
  excludes({ ref }: Loaded): boolean {
    const guard = this.repaired && this.guards.get(ref)
    return guard ? guard.progress.place < guard.marker : false
  }

  /** Reports whether a record is the message or the callback of an error handler. Once true, it stays true. */
  readonly isSpent = (record: Loaded): boolean => {
    if (!record.handler || !this.repaired) return false
    if (record.kind === CallKind.CALLBACK || isCallbackId(record)) return true
    // A message with a higher entry has arrived after this call, so it answers this call.
    return holdsSignal(record) && record.entry <= this.position
  }

  /** Notes that a call has used a record, or has received its result. */
  advance(ref: string): void {
    const guard = this.guards.get(ref)
    if (guard) guard.progress.place = Math.max(guard.progress.place, guard.place)
  }

  delivered({ entry, retried = false, sameAs }: CallRecord): void {
    this.position = entry
    this.repaired ||= retried
    if (sameAs) this.advance(sameAs)
  }
}

function isCallbackId({ kind, name }: CallRecord): boolean {
  return kind === CallKind.VALUE && name === 'callback.id'
}
