import { RecordedCall_Outcome as Outcome } from '../gen/function_pb.js'
import type { Call } from './branch.js'
import { BranchIndex, encloses } from './branch-path.js'
import { isEffect, isInstant, isStepOrTask, startsExecution } from './journal.js'
import type { Machine } from './machine.js'
import { addDropped, type Group, isRemoved, type Loaded, rank } from './records.js'

/** Finds the unused records that forbid a new effect or a failure. Each check returns the reason for a stall. */
export class SkippedRecords {
  private effects: BranchIndex<Loaded> | undefined
  private readonly afterFailure = new Map<Group, BranchIndex<Loaded>>()
  /** Counts the new keyed calls that this run has made before an unused record without a key. */
  private readonly inserted = new Map<Group, number>()
  /** Set from the function's failure until the next verification. */
  private failure: { reason: string; candidates: Loaded[] } | undefined

  constructor(private readonly machine: Machine) {}

  /** Checks that a new effect cannot repeat a strict call. position is the entry that preceded the effect. */
  checkStrict({ call }: Call, position: number): string | undefined {
    const { records, config, branches } = this.machine
    const isStrict = ({ kind, name, strict }: Loaded) =>
      config.strict || strict || (isStepOrTask(kind) && config.declaresStrict?.(name))
    this.effects ??= new BranchIndex(
      records.loaded.filter((record) => isSkipped(record) && isEffect(record.kind) && isStrict(record)),
    )
    const record = this.effects.find(call.branch, (record) => {
      // The work may have moved into a child, or out of one.
      if (startsExecution(call.kind) || (startsExecution(record.kind) && call.strict)) return true
      return (config.strict || rank(record) > position) && !branches.runsInParallel(record.branch, call.branch)
    })
    return (
      record &&
      `the function makes the new call ${call.ref}, but has not used the recorded strict call ${record.ref}, whose effect it ` +
        `may repeat; guard the change with pawl.since, or ${addDropped(record)} if both calls should run`
    )
  }

  /** Checks that a new call is not a recorded call whose arguments a retry has changed, such as a UUID or a total. */
  checkAfterFailure({ call }: Call, group: Group, position: number): string | undefined {
    if (group.removed || group.afterFailure.length === 0) return undefined
    const index =
      this.afterFailure.get(group) ??
      new BranchIndex(group.afterFailure.filter(({ outcome }) => outcome !== Outcome.DROPPED))
    this.afterFailure.set(group, index)
    // Concurrent async helpers share a branch, so the server can mistake the call of another helper for a handler.
    // The replay reaches such a call before the record's result, and a real successor of the retry after it.
    const isExpected = (record: Loaded) =>
      !record.handler || (rank(record) > position && encloses(record.branch, call.branch))
    // A retry cannot move a call out of the main branch. Older SDKs record no branches at all.
    const skipsMain = isStepOrTask(call.kind) && inBranch(call) && this.machine.records.retried.some(inBranch)
    const unkeyed = index.find(call.branch, (r) => !r.key && isExpected(r) && (!skipsMain || inBranch(r)))
    const keyHelps = !unkeyed || (isStepOrTask(call.kind) && this.mayInsertBefore(unkeyed))
    const record = unkeyed ?? index.find(call.branch, (r) => (!call.key || r.key === call.key) && isExpected(r))
    if (!record) return undefined
    if (unkeyed && call.key && keyHelps) return void this.inserted.set(group, (this.inserted.get(group) ?? 0) + 1)
    return (
      `after a retry, the function makes the new call ${call.ref}, but has not used the recorded call ${record.ref}, ` +
      'which may be the same work with other arguments (`pawl task get` shows them); ' +
      (keyHelps
        ? "if both should take effect and the recorded calls keep their arguments, give this step's calls a key; otherwise "
        : '') +
      'make the code pass the recorded arguments, or terminate the execution and start a new one for the remaining items'
    )
  }

  /**
   * Reports whether a keyed call is other work than an unused record without a key. Each retried call of another step
   * explains one such call. A further one is probably the recorded call with other arguments.
   */
  private mayInsertBefore(unused: Loaded): boolean {
    const { records, matcher } = this.machine
    const related = new BranchIndex([unused])
    const budget = records.retried.filter(({ group, slot }) => group !== unused.group && slot?.ended).length
    const ofEarlierRuns = records.loaded.filter(
      (r) =>
        r.group === unused.group &&
        r.key &&
        r.slot &&
        !r.afterFailure &&
        r.place > unused.place &&
        related.find(r.branch, () => true),
    )
    return !matcher.valuesMayHaveMoved && ofEarlierRuns.length + (this.inserted.get(unused.group) ?? 0) < budget
  }

  /** Must be called when the function's code throws an error that fails the execution. */
  noteFailure(reason: string, causedByCall: boolean): void {
    const { records, matcher, cancellation, branches } = this.machine
    if (cancellation.requested) return
    const reached = matcher.addedCall && branches.position > records.highestEntry ? Infinity : matcher.highest
    const isLater = ({ place, outcome }: Loaded) => place > reached || (!causedByCall && outcome === Outcome.OPEN)
    // After a retry, a remaining failure can end the function before a parallel branch has reached its records.
    const isIndependent = ({ branch = [] }: Loaded) => records.retried.length > 0 && branch.length > 0
    const candidates = records.loaded.filter(
      (record) =>
        isSkipped(record) && !isInstant(record.kind) && !record.cleanup && isLater(record) && !isIndependent(record),
    )
    this.failure = { reason, candidates }
  }

  /** Checks that earlier code has not continued past the point at which the function now fails. */
  checkFailure(): string | undefined {
    const { failure } = this
    const record = failure?.candidates.find(isSkipped)
    this.failure = undefined
    return (
      record &&
      `the function fails before the recorded call ${record.ref}, so earlier code has passed this point; guard the change ` +
        `with pawl.since, ${addDropped(record)} if that call was removed, ` +
        `or use \`pawl execution cancel --force\` to end the execution: ${failure?.reason}`
    )
  }
}

function inBranch({ branch }: { readonly branch?: readonly unknown[] | undefined }): boolean {
  return Boolean(branch?.length)
}

function isSkipped(record: Loaded): boolean {
  return !record.slot && record.outcome !== Outcome.DROPPED && !isRemoved(record)
}
