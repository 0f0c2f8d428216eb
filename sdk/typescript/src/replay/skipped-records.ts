import { CallKind, RecordedCall_Outcome as Outcome } from '../gen/function_pb.js'
import type { Call } from './branch.js'
import { BranchIndex, pathKey } from './branch-path.js'
import { isEffect, isInstant, isStepOrTask, startsExecution } from './journal.js'
import type { Machine } from './machine.js'
import { addDropped, type Group, guardPrefix, isRemoved, keepsOldCode, type Loaded, rank } from './records.js'

/** Finds the unused records that forbid an effect or a failure. Each check returns the reason for a stall. */
export class SkippedRecords {
  private effects: BranchIndex<Loaded> | undefined
  /** Set from the function's failure until the next verification. */
  private failure: { reason: string; candidates: Loaded[] } | undefined

  constructor(private readonly machine: Machine) {}

  /** Checks that a new effect cannot repeat a strict call. position is the entry that preceded the effect. */
  checkStrict(slot: Call, position: number): string | undefined {
    const { call } = slot
    const { config, branches, forwardOnly } = this.machine
    const record = this.strictEffects().find(call.branch, (record) => {
      // The work may have moved into a child, or out of one.
      if (startsExecution(call.kind) || (startsExecution(record.kind) && call.strict)) return true
      return (config.strict || rank(record) > position) && !branches.runsInParallel(record.branch, call.branch)
    })
    if (!record) return undefined
    if (forwardOnly && rank(record) > position) return replacedCall(slot, record)
    const condition = forwardOnly ? 'that call was removed and no other call does its work' : 'both calls should run'
    return (
      `the function makes the new call ${call.ref}, but has not used the recorded strict call ${record.ref}, whose effect it ` +
      `may repeat; guard the change with pawl.since, or ${addDropped(record)} if ${condition}`
    )
  }

  /** Checks that the work of a skipped effect cannot have moved into a held call or an open child. */
  checkUnfinished({ call }: Call, used: Loaded): string | undefined {
    const { config, branches } = this.machine
    const unfinished = used.held || (used.kind === CallKind.CHILD && used.outcome === Outcome.OPEN)
    if (!unfinished || !config.strict || config.stopAt) return undefined
    const record = this.strictEffects().find(
      call.branch,
      ({ place, branch }) => place < used.place && !branches.runsInParallel(branch, call.branch),
    )
    return (
      record &&
      `the function continues the unfinished call ${used.ref}, but has not used the earlier call ${record.ref}, whose work ` +
        `may have moved into it; guard the change with pawl.since, or ${addDropped(record)} if that call was removed`
    )
  }

  /** Checks that a new registration is not a recorded one whose arguments a retry has changed. */
  checkRegistration({ call }: Call, groups: Group[]): string | undefined {
    const record = groups
      .flatMap((group) => (group.removed ? [] : group.afterFailure))
      .find(({ slot, handler, branch }) => !slot && !handler && pathKey(branch) === pathKey(call.branch))
    return (
      record &&
      `after a retry, the function registers ${call.ref}, but has not used the registration ${record.ref}, which may undo ` +
        `the same work; pass the recorded arguments, or ${addDropped(record)} if both should run`
    )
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

  /** Describes a recorded strict call that a complete replay of a forward-only function has not made. */
  checkRemoved(): string | undefined {
    const { forwardOnly, records } = this.machine
    const record = forwardOnly ? records.loaded.find((record) => record.strict && isSkipped(record)) : undefined
    return (
      record &&
      `the function no longer makes the recorded call ${record.ref}, so it stalls if it makes a new call; ` +
        `guard the change with pawl.since, or ${addDropped(record)} if no other call repeats that work`
    )
  }

  private strictEffects(): BranchIndex<Loaded> {
    const { records, config } = this.machine
    const isStrict = ({ kind, name, strict }: Loaded) =>
      config.strict || strict || (isStepOrTask(kind) && config.declaresStrict?.(name))
    return (this.effects ??= new BranchIndex(
      records.loaded.filter((record) => isSkipped(record) && isEffect(record.kind) && isStrict(record)),
    ))
  }
}

/**
 * Returns the reason for a stall if a new call of a forward-only function takes the place of an unused record. It never
 * advises the option dropped, because the new call would probably repeat the work of that record.
 */
export function replacedCall({ call, machine }: Call, record: Loaded): string {
  const isStep = record.kind === CallKind.STEP || record.kind === CallKind.COMPENSATION
  const mayBeRenamed = isStep && record.kind === call.kind && record.group.stray
  const rename = mayBeRenamed ? `if the step was only renamed, add { was: ['${record.name}'] } to it; otherwise ` : ''
  const guard = machine.outbox.calls.find(keepsOldCode)?.name.slice(guardPrefix.length)
  const unguarded = guard
    ? `; if this execution ran the changed code before pawl.since('${guard}') was added, let the older executions finish, and then remove that guard`
    : ''
  return (
    `the function makes the new call ${call.ref} in place of the recorded call ${record.ref}, and may do the same work ` +
    `again; ${rename}guard the change with pawl.since, and keep the recorded call for open executions${unguarded}`
  )
}

function isSkipped(record: Loaded): boolean {
  return !record.slot && record.outcome !== Outcome.DROPPED && !isRemoved(record)
}
