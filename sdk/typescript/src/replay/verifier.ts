import { CallKind, CallNote_Kind as Note } from '../gen/function_pb.js'
import type { Call } from './branch.js'
import { pathKey } from './branch-path.js'
import { correctionAdvice } from './corrections.js'
import { type CallRecord, isEffect, isInstant, startsExecution } from './journal.js'
import type { Machine } from './machine.js'
import {
  addDropped,
  causesWork,
  type Group,
  guardPrefix,
  isLoaded,
  isOrdered,
  type Loaded,
  older,
  type RecordList,
  replyDigest,
  replyPrefix,
  skipRemoved,
} from './records.js'
import { changedRetry } from './repeated-calls.js'
import { replacedCall } from './skipped-records.js'

/** A call, with the progress of the replay when it was made. */
interface CallSite {
  slot: Call
  position: number
  /** Like position, but it includes the results that arrived during the run. */
  received: number
  afterEnd: boolean
  /** The run had delivered the result of a retried call. */
  repaired: boolean
}

/** Maps a kind to the kind that runs the same work in another way. */
const otherForm: Partial<Record<CallKind, CallKind>> = {
  [CallKind.STEP]: CallKind.TASK,
  [CallKind.TASK]: CallKind.STEP,
  [CallKind.CHILD]: CallKind.START,
  [CallKind.START]: CallKind.CHILD,
}

/**
 * Checks that a replay has not guessed. It runs before anything is sent, because only the later calls of a run
 * show whether an earlier match was right. It visits each call once.
 */
export class Verifier {
  private sites: CallSite[] = []
  private lastOrdered: CallRecord | undefined
  /** The first new call that is not instant. */
  private firstAdded: CallRecord | undefined
  /** The visited, ordered record with the highest place. */
  private highest: Loaded | undefined
  /** The same among the records that were matched by place. */
  private highestChange: Loaded | undefined
  /** A value whose call is followed by another call than its record. */
  private doubtfulValue: Loaded | undefined
  private warned = false

  constructor(private readonly machine: Machine) {}

  /** Adds a call before it is matched. */
  add(slot: Call): void {
    const { matcher, records, branches } = this.machine
    const { position, reach } = matcher
    this.sites.push({
      slot,
      position,
      received: branches.position,
      afterEnd: records.reachedEnd,
      repaired: reach.repaired,
    })
  }

  /** Returns the reason why the code does not fit the records. succeeds is set before a return or a continue. */
  verify(succeeds: boolean): string | undefined {
    if (this.machine.config.unverified || this.machine.records.loaded.length === 0) return undefined
    const { guards, cleanups, rejections } = this.machine.records
    const guard = this.skipped(guards)
    if (guard) {
      return (
        `the execution has recorded the guard ${guard.ref} as true, but this worker's code has not called ` +
        `pawl.since('${guard.name.slice(guardPrefix.length)}'); deploy the newer code, or ${addDropped(guard)} if the guard was removed`
      )
    }
    const cleanup = succeeds && this.skipped(cleanups)
    if (cleanup) return skippedCleanup(this.machine, 'returns', cleanup)
    for (const [i, site] of this.sites.entries()) {
      const reason = this.verifyCall(site, i)
      if (reason) return reason
    }
    const rejection = this.skipped(rejections)
    if (rejection) return changedAnswer('no longer rejects', rejection, 'a rejection')
    const failure = this.machine.skippedRecords.checkFailure()
    if (failure) return failure
    for (const { slot } of this.sites.splice(0)) {
      slot.verified = true
      const { held, dropped, ref } = slot.record
      if (held && !dropped) this.machine.outbox.sendNote({ ref, kind: Note.REACHED })
      if (slot.masked) continue
      if (slot.byPlace && !slot.options.implicit && slot.call.kind !== CallKind.SLEEP) this.noteChanged(slot.record)
    }
    return undefined
  }

  /** Returns the oldest unused record of a list, unless the run stops before it. */
  private skipped(list: RecordList): Loaded | undefined {
    const record = list.firstUnused()
    return record && record.id < (this.machine.config.stopAt?.id ?? Infinity) ? record : undefined
  }

  private verifyCall(site: CallSite, index: number): string | undefined {
    const { slot } = site
    const { record } = slot
    const ordered = isOrdered(record)
    let reason
    if (!isLoaded(record) || slot.corrects) {
      reason = this.verifyNew(site)
      if (!isInstant(record.kind)) this.firstAdded ??= record
    } else if (ordered && this.highestChange && record.place < this.highestChange.place) {
      reason = this.movedAndChanged(this.highestChange, `it now precedes ${record.ref}`)
    } else if (slot.byPlace) {
      reason = this.verifyPlace(slot, record)
    } else if (ordered && record.kind === CallKind.VALUE) {
      reason = this.verifyValue(slot, record, index)
    }
    if (isLoaded(record)) {
      if (record.afterFailure) this.machine.possibleRepeats.noteUse(slot.call, record, site.repaired)
      reason ??= this.machine.skippedRecords.checkUnfinished(slot, record)
    }
    if (ordered) this.lastOrdered = record
    if (ordered && isLoaded(record) && record.place > (this.highest?.place ?? 0)) this.highest = record
    return reason
  }

  /** Checks a call that has used a record with other arguments. */
  private verifyPlace(slot: Call, record: Loaded): string | undefined {
    const { call, options, passesHandle, changedField } = slot
    if (passesHandle && !options.implicit) {
      return (
        `the function passes a callback handle to ${call.name} with other arguments than the recorded call ${record.ref}, so the ` +
        'handle may have gone to another recipient; restore the order and the arguments, or guard the change with pawl.since'
      )
    }
    if (options.strict && record.held) return changedRetry(record)
    if (options.strict) {
      const problem = `the function calls the strict ${startsExecution(call.kind) ? 'child' : 'step'} ${call.name} with other arguments than the recorded call ${record.ref}`
      return this.machine.forwardOnly
        ? `${problem}${changedField}; restore the arguments, or guard the change with pawl.since${correctionAdvice(slot, record)}`
        : `${problem}; restore the arguments, guard the change with pawl.since, or ${addDropped(record)} if the recorded call was removed${changedField}`
    }
    const { previous, next, group } = record
    for (const other of [skipRemoved(previous, 'previous'), skipRemoved(next, 'next'), group.live.firstUnused()]) {
      if (other && !other.slot)
        return this.movedAndChanged(record, `the function has not made the recorded call ${other.ref}`)
    }
    if (this.lastOrdered && !isLoaded(this.lastOrdered)) {
      return this.movedAndChanged(record, `it follows the new call ${this.lastOrdered.ref}`)
    }
    if (this.doubtfulValue) {
      return this.movedAndChanged(record, `the recorded value ${this.doubtfulValue.ref} may belong to another call`)
    }
    group.doubtful = record
    if (record.place > (this.highestChange?.place ?? 0)) this.highestChange = record
    return undefined
  }

  /** Checks the use of a recorded time, UUID or random number. Only its place identifies such a value. */
  private verifyValue(slot: Call, record: Loaded, index: number): string | undefined {
    let next
    do next = this.sites[++index]?.slot.record
    while (next && !isOrdered(next))
    if (record.orphaned && next && next.kind !== CallKind.VALUE) {
      // The record of its next call is missing or out of order.
      if (pathKey(slot.call.branch) === pathKey(record.branch)) return undefined
    }
    if (record.next && next !== record.next) this.doubtfulValue = record.group.doubtful = record
    const user = record.following?.slot
    if (user && !user.byPlace && user.serial > slot.serial) return undefined
    const previous = skipRemoved(record.previous, 'previous')
    // The next replay would load a call that this run has sent, so that call has passed the value too.
    const sent = record.name === 'uuid' && !this.firstAdded?.unsent && this.firstAdded
    let evidence
    if (this.highest && record.place < this.highest.place) evidence = `before ${this.highest.ref}`
    else if (sent && record.following && !user) evidence = `before ${sent.ref}`
    else if (previous && !previous.slot && record.following && !user) evidence = `after ${previous.ref}`
    else return undefined
    return (
      `the function asks for a value of ${record.name} at another place than the recorded value ${record.ref}, which was made ` +
      `${evidence}; guard an added value with pawl.since, or ${addDropped(record)} if the recorded one was removed`
    )
  }

  /** Checks that a new call is not a recorded call that was edited, moved or renamed. */
  private verifyNew({ slot, position, received, afterEnd }: CallSite): string | undefined {
    const { records, compensations, possibleRepeats, skippedRecords, forwardOnly } = this.machine
    const { kind, name, ref } = slot.record
    const doubtful = !afterEnd && records.group(kind, name)?.doubtful
    if (doubtful) {
      return (
        `the function makes the new call ${ref}, and the recorded call ${doubtful.ref} may belong to it or to an ` +
        `earlier call of ${name}; guard the added call with pawl.since`
      )
    }
    const { rejects, request = '' } = slot.call
    const reply = rejects && records.group(kind, name)?.find({ kind, name, digest: replyDigest(request, false) })
    if (reply) return changedAnswer('now rejects', reply, 'a reply')
    if (!causesWork(kind)) return undefined
    const cleanup = isEffect(kind) && this.skipped(records.cleanups)
    if (cleanup) return skippedCleanup(this.machine, `makes the new call ${ref}`, cleanup)
    const wait = isEffect(kind) && (this.skipped(records.callbacks) ?? (slot.inTool && this.skipped(records.signals)))
    if (wait) return skippedWait(ref, wait)
    const groups = this.groupsOf(slot)
    const namesake = groups.map((group) => group.live.firstUnused()).reduce(older, undefined)
    if (namesake) {
      const removal = forwardOnly ? '' : `, or ${addDropped(namesake)} if the recorded call was removed`
      return (
        `the function makes the new call ${ref}, but has not used the recorded call ${namesake.ref}, which may be the same ` +
        `call; guard the change with pawl.since${removal}`
      )
    }
    const stray = (isEffect(kind) && records.strayAfter(CallKind.STEP, position)) || records.strayAfter(kind, position)
    if (stray) return forwardOnly ? replacedCall(slot, stray) : renamed(ref, stray)
    if (!isEffect(kind))
      return skippedRecords.checkRegistration(slot, groups) ?? compensations.verify(slot, this.lastOrdered)
    for (const group of groups) possibleRepeats.mark(slot.call, group, received)
    return skippedRecords.checkStrict(slot, position)
  }

  private movedAndChanged({ name, ref }: CallRecord, evidence: string): string {
    const removal = this.machine.forwardOnly ? '' : ', or list removed calls in the dropped option'
    return (
      `the function calls ${name} with other arguments than the recorded call ${ref}, and the order of calls has changed ` +
      `too: ${evidence}; guard the change with pawl.since${removal}`
    )
  }

  /** Returns the groups of the same step, task type or workflow. */
  private groupsOf({ call, options }: Call): Group[] {
    const kinds = [...new Set([call.kind, otherForm[call.kind] ?? call.kind])]
    const names = [call.name, ...(options.was ?? [])]
    return names.flatMap((name) => kinds.flatMap((kind) => this.machine.records.group(kind, name) ?? []))
  }

  /** Reports an accepted match by place to the server, the log and check. */
  private noteChanged({ ref, changedArguments }: CallRecord): void {
    const { outbox, matcher, config } = this.machine
    if (!changedArguments) outbox.notes.push({ ref, kind: Note.CHANGED_ARGUMENTS })
    if (this.warned) return
    this.warned = true
    matcher.change ||= `the call ${ref} has other arguments than its record, and uses the record`
    config.changed?.(ref)
  }
}

function changedAnswer(action: string, { name, ref }: CallRecord, answer: string): string {
  return (
    `the function ${action} the request ${name.slice(replyPrefix.length)}, but its caller has already received ${answer} ` +
    `(${ref}); guard the change with pawl.since, or deploy it as a new version`
  )
}

function renamed(ref: string, stray: CallRecord): string {
  const problem = `the function makes the new call ${ref}, but has not used the recorded call ${stray.ref}`
  return stray.kind === CallKind.STEP || stray.kind === CallKind.COMPENSATION
    ? `${problem}, whose step this worker does not declare; add { was: ['${stray.name}'] } to the renamed step, or ${addDropped(stray)}`
    : `${problem}, whose name this worker does not declare; guard the change with pawl.since, or ${addDropped(stray)} if both calls should run`
}

function skippedWait(ref: string, wait: CallRecord): string {
  const kind = wait.kind === CallKind.SIGNAL ? 'signal' : 'callback'
  return (
    `the function makes the new call ${ref} without the recorded ${kind} ${wait.ref}, whose answer may forbid it; ` +
    `guard the change with pawl.since, or ${addDropped(wait)} if it is safe to continue`
  )
}

function skippedCleanup({ forwardOnly }: Machine, action: string, record: CallRecord): string {
  return (
    `the function ${action} without the recorded call ${record.ref}, which ran just before a stall and may have undone ` +
    `earlier work; use \`pawl execution cancel --force\`${forwardOnly ? '' : ' or a rerun'}, ` +
    `or ${addDropped(record)} if it is safe to continue`
  )
}
