import { CallKind, RecordedCall_Outcome as Outcome } from '../gen/function_pb.js'
import type { NewCall } from '../work-stream/messages.js'
import { BranchIndex, encloses, pathKey } from './branch-path.js'
import { isEffect, stepKey } from './journal.js'
import type { Machine } from './machine.js'
import { type Group, type Loaded, rank } from './records.js'

/** A recorded UUID and the next effect of its branch, which has probably received it. */
type UuidUse = [value: Loaded, user: Loaded]

/**
 * A retry can change the arguments of a later call, such as a total, or add a call before the recorded ones, such as
 * the second step of a loop's item. A replay cannot distinguish these cases, so it makes the server ask an operator.
 */
export class PossibleRepeats {
  /** The records whose result an operator has given to another call. */
  readonly claimed = new Set<string>()
  private readonly candidates = new Map<Group, BranchIndex<Loaded>>()
  /** By path key, newest first. */
  private uuids: Map<string, UuidUse[]> | undefined

  constructor(private readonly machine: Machine) {}

  /** Sets mayRepeat if a new effect may be an unused record of the group. position is the entry that preceded it. */
  mark(call: NewCall, group: Group, position: number): void {
    if (call.mayRepeat || group.afterFailure.length === 0) return
    const index = this.candidates.get(group) ?? new BranchIndex(group.afterFailure.filter(mayHaveRun))
    this.candidates.set(group, index)
    // Concurrent async helpers share a branch, so the server can mistake the call of another helper for a handler.
    // The replay reaches such a call before the record's result, and a real successor of the retry after it.
    const isCandidate = (record: Loaded) =>
      !record.slot &&
      !record.group.removed &&
      !this.claimed.has(record.ref) &&
      (!record.handler || (!record.held && rank(record) > position && encloses(record.branch, call.branch)))
    const uses = this.uuidUses().get(pathKey(call.branch)) ?? []
    let oldest
    while ((oldest = uses.at(-1)) && !isCandidate(oldest[1])) uses.pop()
    const moved = oldest?.[0].slot !== undefined
    // A retry cannot move a call out of the main branch. Older SDKs record no branches at all.
    const skipsMain = inBranch(call) && this.machine.records.retried.some(inBranch)
    const key = stepKey(call)
    // A record with equal arguments comes first, because its key may have shifted, like a counter.
    const isEqual = (r: Loaded) =>
      r.digest === call.digest && pathKey(r.branch) === pathKey(call.branch) && isCandidate(r)
    const record =
      (key ? index.find(call.branch, isEqual) : undefined) ??
      group.unusedWithKey(key) ??
      index.find(call.branch, (r) => (!key || !r.key || moved) && isCandidate(r) && (!skipsMain || inBranch(r)))
    if (record) Object.assign(call, { mayRepeat: record.ref, movedValue: moved })
  }

  private uuidUses(): Map<string, UuidUse[]> {
    if (this.uuids) return this.uuids
    this.uuids = new Map()
    const nextEffect = new Map<string, Loaded>()
    for (const record of this.machine.records.loaded.toReversed()) {
      if (!record.afterFailure) continue
      const path = pathKey(record.branch)
      const user = nextEffect.get(path)
      if (isEffect(record.kind)) {
        nextEffect.set(path, record)
      } else if (user && mayHaveRun(user) && record.kind === CallKind.VALUE && record.name === 'uuid') {
        const uses = this.uuids.get(path) ?? []
        this.uuids.set(path, uses)
        uses.push([record, user])
      }
    }
    return this.uuids
  }
}

function mayHaveRun({ outcome, undecided, unknownOutcome = false }: Loaded): boolean {
  return !undecided && (outcome !== Outcome.DROPPED || unknownOutcome)
}

function inBranch({ branch }: { readonly branch?: readonly unknown[] | undefined }): boolean {
  return Boolean(branch?.length)
}
