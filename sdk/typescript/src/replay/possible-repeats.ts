import { CallKind, RecordedCall_Outcome as Outcome } from '../gen/function_pb.js'
import type { NewCall } from '../work-stream/messages.js'
import { BranchIndex, type BranchPath, encloses, pathKey } from './branch-path.js'
import { isEffect, isWait, stepKey } from './journal.js'
import { LazyMap, LazySet } from './lazy.js'
import type { Machine } from './machine.js'
import { addTo, type Group, type Loaded, rank, type RecordList } from './records.js'

/** The indexes of the records of one group that may have run after a failure. */
interface Candidates {
  /** By digest and path key. */
  equal: Map<string, RecordList>
  /** By the filter that was applied to the records. */
  filtered: Map<string, BranchIndex<Loaded>>
}

/**
 * A retry can change the arguments of a later call, such as a total, or add a call before the recorded ones, such as
 * the second step of a loop's item. A replay cannot distinguish these cases, so it makes the server ask an operator.
 */
export class PossibleRepeats {
  /** The records whose result an operator has given to another call. */
  readonly claimed = new LazySet<string>()
  private readonly candidates = new LazyMap<Group, Candidates>()
  /** The effects that have probably received a value that this run has used, by the path key of the using call. */
  private readonly receivers = new LazyMap<string, Loaded[]>()
  private nextEffects: Map<Loaded, Loaded> | undefined
  /** The place of the first record that does not depend on a failure, by the path key of a batch item. */
  private itemStarts: Map<string, number> | undefined
  private retriedInBranch: boolean | undefined

  constructor(private readonly machine: Machine) {}

  /** Notes that a call has used a record with afterFailure. repaired is Reach.repaired at the time of the call. */
  noteUse(call: NewCall, record: Loaded, repaired: boolean): void {
    const { kind, name } = record
    const isResult = isWait(kind) || (isEffect(kind) && !stepKey(record) && !record.retried && !record.handler)
    if (kind === CallKind.VALUE ? name !== 'uuid' : !isResult || !repaired) return
    const receiver = (this.nextEffects ??= this.linkEffects()).get(record)
    if (!receiver || !mayHaveRun(receiver)) return
    const path = pathKey(call.branch)
    const receivers = this.receivers.get(path) ?? []
    this.receivers.set(path, receivers)
    receivers.push(receiver)
  }

  /** Sets mayRepeat if a new effect may be an unused record of the group. position is the entry that preceded it. */
  mark(call: NewCall, group: Group, position: number): void {
    if (call.mayRepeat || group.afterFailure.length === 0) return
    // Concurrent async helpers share a branch, so the server can mistake the call of another helper for a handler.
    // The replay reaches such a call before the record's result, and a real successor of the retry after it.
    const isExpired = (record: Loaded) =>
      record.group.removed ||
      this.claimed.has(record.ref) ||
      Boolean(record.handler && (record.held || rank(record) <= position))
    const fits = (record: Loaded) => !record.handler || encloses(record.branch, call.branch)
    const receivers = this.receivers.get(pathKey(call.branch)) ?? []
    let last
    while ((last = receivers.at(-1)) && (last.slot || isExpired(last) || !fits(last))) receivers.pop()
    const moved = receivers.length > 0
    // A retry cannot move a call out of the main branch. Older SDKs record no branches at all.
    const skipsMain = inBranch(call) && (this.retriedInBranch ??= this.machine.records.retried.some(inBranch))
    const key = stepKey(call)
    // A record with equal arguments comes first, because its key may have shifted, like a counter.
    const record =
      (key ? this.candidatesOf(group).equal.get(signature(call))?.firstUnused(0, isExpired) : undefined) ??
      group.unusedWithKey(key) ??
      this.index(group, Boolean(key) && !moved, skipsMain).find(call.branch, fits, isExpired)
    if (record) Object.assign(call, { mayRepeat: record.ref, movedValue: moved })
  }

  private candidatesOf(group: Group): Candidates {
    let candidates = this.candidates.get(group)
    if (candidates) return candidates
    this.candidates.set(group, (candidates = { equal: new Map(), filtered: new Map() }))
    for (const record of group.afterFailure) if (mayHaveRun(record)) addTo(candidates.equal, signature(record), record)
    return candidates
  }

  private index(group: Group, skipsKeyed: boolean, skipsMain: boolean): BranchIndex<Loaded> {
    const { filtered } = this.candidatesOf(group)
    const filter = `${skipsKeyed} ${skipsMain}`
    const passes = (r: Loaded) => mayHaveRun(r) && !(skipsKeyed && r.key) && (!skipsMain || inBranch(r))
    const index = filtered.get(filter) ?? new BranchIndex(group.afterFailure.filter(passes), (r) => this.ownerOf(r))
    filtered.set(filter, index)
    return index
  }

  /** Returns the path of a candidate. It omits the number of an item that a retry may have renumbered. */
  private ownerOf({ branch = [], place }: Loaded): BranchPath {
    const starts = (this.itemStarts ??= this.findItemStarts())
    const depth = branch.findIndex(
      ({ item }, i) => item > 0 && (starts.get(pathKey(branch.slice(0, i + 1))) ?? Infinity) > place,
    )
    return depth < 0 ? branch : branch.map((level, i) => (i < depth ? level : { ...level, item: 0 }))
  }

  private findItemStarts(): Map<string, number> {
    const starts = new Map<string, number>()
    for (const { afterFailure, branch = [], place } of this.machine.records.loaded.toReversed()) {
      if (afterFailure) continue
      for (const [i, { item }] of branch.entries()) if (item > 0) starts.set(pathKey(branch.slice(0, i + 1)), place)
    }
    return starts
  }

  /** Maps each record after a failure to the next such effect in its path. */
  private linkEffects(): Map<Loaded, Loaded> {
    const links = new Map<Loaded, Loaded>()
    const nextByPath = new Map<string, Loaded>()
    for (const record of this.machine.records.loaded.toReversed()) {
      if (!record.afterFailure) continue
      const path = pathKey(record.branch)
      const next = nextByPath.get(path)
      if (next) links.set(record, next)
      if (isEffect(record.kind)) nextByPath.set(path, record)
    }
    return links
  }
}

function signature({ digest, branch }: Pick<Loaded, 'digest' | 'branch'>): string {
  return `${digest} ${pathKey(branch)}`
}

function mayHaveRun({ outcome, undecided, unknownOutcome = false }: Loaded): boolean {
  return !undecided && (outcome !== Outcome.DROPPED || unknownOutcome)
}

function inBranch({ branch }: { readonly branch?: readonly unknown[] | undefined }): boolean {
  return Boolean(branch?.length)
}
