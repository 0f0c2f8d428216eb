import { CallKind, RecordedCall_Outcome as Outcome } from '../gen/function_pb.js'
import type { NewCall } from '../work-stream/messages.js'
import type { Call } from './branch.js'
import { inDifferentItems } from './branch-path.js'
import { correctionAdvice } from './corrections.js'
import { type CallRecord, isStepOrTask, stepKey } from './journal.js'
import { LazyMap, LazySet, LazyWeakSet } from './lazy.js'
import type { Machine } from './machine.js'
import { hasLost, mayHaveLost } from './races.js'
import { isLoaded } from './records.js'

/** Handles a call that has the key or the arguments of an earlier call in the same run. */
export class RepeatedCalls {
  /** The newest call for each name and key. */
  private readonly keyed = new LazyMap<string, { record: CallRecord; digest: bigint }>()
  /** In a strict function: the strict calls that are open or have an unknown outcome, by signature. */
  private readonly unresolved = new LazyMap<string, Set<Call>>()
  /** Calls whose result went to a helper or a branch that had lost a native race. */
  private readonly abandoned = new LazyWeakSet<Call>()
  /** The signatures of the dropped steps and tasks. */
  private readonly dropped = new LazySet<string>()
  /** The steps that completed after they had lost a native race, and the newest serial of each signature. */
  private readonly lateLosers: Call[] = []
  private readonly newest = new LazyMap<string, number>()
  /** The names of the steps whose newest call has failed with an unknown outcome, by name and key or reference name. */
  private readonly unanswered = new LazyMap<string, string>()
  /** Until this is set, no outcome can be unknown, and a new call needs no search. */
  private mayBeUnknown = false
  /** The calls of agents' tool steps since the last native race that had a loser. */
  private readonly tools: Call[] = []

  constructor(private readonly machine: Machine) {}

  /** Adds a call that has a record. It returns the reason for a stall, if any. */
  add(slot: Call): string | undefined {
    const { call, record } = slot
    const isNew = !isLoaded(record) || slot.corrects
    if (stepKey(call)) {
      const identity = `${call.name}\n${call.key}`
      const previous = this.keyed.get(identity)
      const mayDiffer = isLoaded(record) || (this.machine.forwardOnly && previous?.record.notHappened)
      if (previous && previous.digest !== call.digest && !mayDiffer) return reusedKey(slot, previous.record)
      if (previous) call.repeats = previous.record.ref
      this.keyed.set(identity, { record, digest: call.digest })
    } else if (this.dropped.size > 0 && this.dropped.has(signature(call))) {
      this.noteAssumedRetry(call)
    }
    if (this.mayBeUnknown && isStepOrTask(call.kind) && !call.key) this.newest.set(signature(call), slot.serial)
    if (!this.machine.config.strict || !call.strict || (call.readOnly && this.machine.forwardOnly)) return undefined
    const equal = this.unresolved.get(workOf(slot)) ?? new Set<Call>()
    const needsKey = this.mayBeUnknown && !call.key && !call.interrupted && isNew
    for (const earlier of needsKey ? equal : []) {
      if (!this.isUnknown(earlier) || inDifferentItems(earlier.call.branch, call.branch)) continue
      const retry = this.machine.forwardOnly
        ? 'first check that the earlier one has had no effect, and then treat the repeat as separate work'
        : 'remove the repeat, let the function fail, and run `pawl execution retry`'
      const read = this.machine.forwardOnly ? `; if ${call.name} only reads, declare it with { readOnly: true }` : ''
      // A recorded child cannot get a key afterwards.
      const keys = slot.options.workDigest
        ? 'do not run the agent again after a timeout, because Pawl retries each step with its key'
        : `use ${call.name}.options({ key }), with the same key for a retry, or with different keys for separate work`
      const remedy = isStepOrTask(call.kind)
        ? `${keys}${read}`
        : `to retry the child, ${retry}; for separate work, use ${call.name}.options({ key }) only in the new call`
      return `the strict function calls ${call.name} again with equal arguments, but the outcome of ${earlier.record.ref} is unknown; ${remedy}`
    }
    if (slot.options.workDigest) this.tools.push(slot)
    this.unresolved.set(workOf(slot), equal.add(slot))
    return undefined
  }

  noteRace(): void {
    this.mayBeUnknown = true
  }

  /** An agent makes its calls too late for a race to claim them, so any open tool call may belong to a loser. */
  abandonOpenTools(): void {
    for (const slot of this.tools.splice(0)) if (!slot.ended) this.abandoned.add(slot)
  }

  noteDrop(record: CallRecord): void {
    this.mayBeUnknown = true
    if (isStepOrTask(record.kind) && !record.slot?.call.key) this.dropped.add(signature(record))
  }

  noteAssumedRetry({ name }: NewCall): void {
    this.machine.releaseDifference ??=
      `calls ${name} again after an equal call has lost a race; ` +
      "the rules '0.4' may treat that as a retry, and the rules '0.3' treat it as new work"
  }

  /** Must be called before the code receives the result of a call. */
  delivered(slot: Call): void {
    if (slot.record.unknownOutcome || this.unanswered.size > 0) this.noteAnswer(slot)
    if (this.mayBeUnknown && isStepOrTask(slot.call.kind) && mayHaveLost(slot)) this.lateLosers.push(slot)
    const equal = this.unresolved.size > 0 && this.unresolved.get(workOf(slot))
    if (!equal) return
    if (!hasLost(slot) && mayHaveLost(slot)) this.abandoned.add(slot)
    if (slot.record.unknownOutcome || mayHaveLost(slot) || this.abandoned.has(slot)) this.mayBeUnknown = true
    else if (equal.delete(slot) && equal.size === 0) this.unresolved.delete(workOf(slot))
  }

  /** Before a return, drops each completed loser that the code has repeated, so that the server lists it as uncertain. */
  dropRepeatedLosers(): void {
    const undelivered = this.machine.journal.undelivered.flatMap(({ slot }) => slot ?? [])
    for (const { call, record, serial } of [...this.lateLosers, ...undelivered]) {
      const repeat = this.newest.get(signature(call))
      if (repeat && repeat > serial && record.outcome === Outcome.COMPLETED) this.machine.drop(record)
    }
  }

  /** Returns the name of a step that has failed with an unknown outcome, unless a later call has used its key. */
  unansweredStep(): string | undefined {
    for (const identity of this.unanswered.keys()) return this.unanswered.get(identity)
    return undefined
  }

  private noteAnswer({ call, record }: Call): void {
    if (!isStepOrTask(call.kind)) return
    const identity = `${call.name}\n${stepKey(call) || record.ref}`
    if (record.unknownOutcome) this.unanswered.set(identity, call.name)
    else this.unanswered.delete(identity)
  }

  private isUnknown(slot: Call): boolean {
    const { dropped, unknownOutcome } = slot.record
    return Boolean(dropped || (slot.ended > 0 && unknownOutcome)) || this.abandoned.has(slot) || mayHaveLost(slot)
  }
}

function workOf({ call, options }: Call): string {
  return signature(options.workDigest ? { ...call, digest: options.workDigest } : call)
}

function signature({ kind, name, digest }: Pick<NewCall, 'kind' | 'name' | 'digest'>): string {
  return `${isStepOrTask(kind) ? CallKind.STEP : kind === CallKind.START ? CallKind.CHILD : kind} ${name} ${digest}`
}

/** Returns the reason for a stall. It omits the key, which may contain a masked value. */
export function reusedKey(slot: Call, record: CallRecord): string {
  const keep = slot.machine.forwardOnly ? ', and keep the keys of recorded calls' : ''
  return (
    `the function calls ${slot.call.name} with the key of the call ${record.ref}, but with other arguments; ` +
    `pass the same arguments for a retry, or use another key for separate work${keep}${correctionAdvice(slot, record)}`
  )
}

/** Returns the reason for a stall after the server has refused to join an execution. */
export function refusedJoin({ name, ref, reason }: CallRecord, forwardOnly: boolean): string {
  const remedy = forwardOnly
    ? 'pass the same input, or use { strict: false } to get that result; another key or ifExists does the work again'
    : 'use another key for this call only, ' +
      "{ ifExists: 'fail-if-running' } to start again after that execution, or { strict: false } to join it"
  return (
    `the key of the strict call ${ref} belongs to an execution of ${name} with another input, or to the caller itself; ` +
    `${remedy} (${reason})`
  )
}

/** Returns the reason for a stall at a held call whose arguments have changed. */
export function changedRetry({ ref }: CallRecord): string {
  return (
    `the function makes the retried call ${ref} with other arguments; to send the new ones, terminate the execution ` +
    'and rerun it from that call; to send the recorded ones, guard the change with pawl.since; ' +
    'before you terminate a child, read `pawl execution why`'
  )
}
