import { CallKind } from '../gen/function_pb.js'
import type { NewCall } from '../work-stream/messages.js'
import { changedField, matchByDefaults, needsArguments } from './arguments.js'
import type { Call } from './branch.js'
import { correctableRecord } from './corrections.js'
import { type CallRecord, isEffect, isInstant, stepKey } from './journal.js'
import { LazySet } from './lazy.js'
import { Reach } from './reach.js'
import { type Group, isOrdered, isRemoved, type Loaded, older, type Records, skipRemoved } from './records.js'
import { changedRetry, reusedKey } from './repeated-calls.js'

const uuids = /[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}/g

/** The reason for a stall that ends when the function is replayed with the recorded arguments. */
export const missingInputs = 'the function must be replayed with the recorded arguments'

/** Finds the record of each call that a replay makes. A match by place is provisional until the Verifier accepts it. */
export class Matcher {
  readonly reach: Reach
  /** Describes the first difference between the code and the records that does not stall the function. */
  change = ''
  /** The entry of the loaded result that was delivered last. */
  position = 0
  /** The highest place of an ordered record that has been used. */
  highest = 0
  /** The run has made a new call that is not instant. */
  addedCall = false
  /** A call has used a record that lacks an optional field. */
  hasNewField = false
  /** The ordered record that was used last. */
  private cursor: Loaded | undefined
  /** The ids of the callback handles that this run has created. */
  private readonly handles = new LazySet<string | undefined>()

  constructor(private readonly records: Records) {
    this.reach = new Reach(records.loaded, records.retried)
  }

  /** Reports whether the execution has recorded calls that this run has not reached yet. */
  get past(): boolean {
    return this.records.expected > 0 || this.records.strayAfter(CallKind.STEP, this.position) !== undefined
  }

  /**
   * Returns the record of a call, undefined for a new call, or the reason for a stall. If it sets slot.corrects, the
   * call must replace the record.
   *
   * If the record already has a slot, that match by place is revoked, and its call becomes new. Unchanged code
   * needs this after a rerun has deleted the record of one of several parallel calls.
   */
  match(slot: Call): Loaded | string | undefined {
    const { call, options } = slot
    if (call.kind === CallKind.CALLBACK) this.handles.add(call.key)
    let same, extended, outOfReach, candidate, taken, wrong
    for (const name of [call.name, ...(options.was ?? [])]) {
      const group = this.records.group(call.kind, name)
      if (!group) continue
      this.declare(group, call.kind)
      if (needsArguments(group, slot)) {
        if (slot.machine.config.lacksInputs) return missingInputs
        extended = older(extended, matchByDefaults(group, slot))
      }
      const equal = this.byDigest(group, call)
      if (equal && this.isOutOfReach(equal, call)) outOfReach = older(outOfReach, equal)
      else same = older(same, equal)
      wrong = older(wrong, correctableRecord(group, slot))
      candidate = older(candidate, this.byPlace(group, call.kind))
      taken = older(taken, group.taken.get(call.digest)?.[0])
    }
    if (extended && older(same, extended) === extended) {
      same = extended
      same.digest = call.digest // The later checks treat the record as equal.
      this.hasNewField = true
    }
    if (wrong && !taken && same?.digest !== call.digest) {
      slot.corrects = true
      return this.use(wrong)
    }
    if (same && stepKey(call) && same.digest !== call.digest)
      return same.held ? changedRetry(same) : reusedKey(slot, same)
    if (taken?.slot && older(same, taken) === taken && isRevocable(taken.slot)) {
      taken.slot.byPlace = false
      taken.group.taken.get(call.digest)?.shift()
      return this.use(taken)
    }
    if (same) return this.use(same)
    if (taken && (taken.kind !== CallKind.SLEEP || taken === this.cursor)) {
      return (
        `the function calls ${call.name} with the arguments of the recorded call ${taken.ref}, but an earlier call of ` +
        `${call.name} with other arguments has used that record; guard the added call with pawl.since`
      )
    }
    if (outOfReach && isEffect(call.kind)) call.mayRepeat = outOfReach.ref
    if (outOfReach || !candidate || options.exact || stepKey(call) || stepKey(candidate)) return undefined
    if (call.kind !== CallKind.STATE) {
      const list = candidate.group.taken.get(candidate.digest) ?? []
      candidate.group.taken.set(candidate.digest, list)
      list.push(candidate)
      slot.byPlace = true
      if (options.strict) slot.changedField = changedField(slot, candidate)
      slot.passesHandle = this.handles.size > 0 && (call.input.match(uuids) ?? []).some((id) => this.handles.has(id))
    }
    return this.use(candidate)
  }

  /** Notes a new call that precedes a record. The default is the first unused record. */
  added(call: NewCall, before?: CallRecord): void {
    this.addedCall ||= !isInstant(call.kind)
    if (this.change || isInstant(call.kind) || (!before && !this.past)) return
    before ??= this.records.loaded.find((record) => !record.slot && !isInstant(record.kind) && !isRemoved(record))
    this.change = `the function makes the new call ${call.ref} before the recorded call ${before?.ref}`
  }

  delivered(record: CallRecord): void {
    this.reach.delivered(record)
    if (record.entry <= this.records.highestEntry) this.position = record.entry
  }

  /** Notes that the code makes the group's calls, although this worker does not serve them. */
  private declare(group: Group, kind: CallKind): void {
    if (group.stray && kind === CallKind.STEP) {
      group.counted = true
      this.records.expected += group.records.length
    }
    group.stray = false
  }

  private byDigest(group: Group, call: NewCall): Loaded | undefined {
    const skipsPassed = group.removed && call.kind === CallKind.VALUE && isOrdered(call)
    return skipsPassed
      ? older(group.unpassed.firstUnused(this.highest), group.findAfterFailure(call, this.reach))
      : group.find(call, this.reach)
  }

  private isOutOfReach(record: Loaded, call: NewCall): boolean {
    return this.reach.excludes(record) && !(stepKey(call) && stepKey(call) === stepKey(record))
  }

  /** Returns the record that a call with other arguments may use. */
  private byPlace(group: Group, kind: CallKind): Loaded | undefined {
    if (group.removed || kind === CallKind.VALUE) return undefined
    if (kind === CallKind.STATE) return group.unpassed.firstUnused(this.highest)
    let record = group.firstUnused()
    if (record && kind === CallKind.SLEEP) {
      record = skipRemoved(this.cursor ? this.cursor.next : this.records.firstOrdered, 'next')
    }
    return record?.group === group && !record.slot && record.place >= this.highest ? record : undefined
  }

  private use(record: Loaded): Loaded {
    if (record.afterFailure || record.retried) this.reach.advance(record.ref)
    if (record.group.counted && !record.slot && !record.afterFailure) this.records.expected--
    if (isOrdered(record)) {
      this.cursor = record
      this.highest = Math.max(this.highest, record.place)
    }
    return record
  }
}

function isRevocable({ verified, ended, record }: Call): boolean {
  return !verified && !record.dropped && (ended === 0 || record.kind === CallKind.COMPENSATION)
}
