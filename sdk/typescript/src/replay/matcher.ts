import { CallKind, RecordedCall_Outcome as Outcome } from '../gen/function_pb.js'
import type { NewCall } from '../work-stream/messages.js'
import { type CallRecord, isEffect, isInstant, type Journal } from './journal.js'

/** Marks the reference name of a wait that replaces a dropped one. */
export const againSuffix = '__again'

/** Describes the code that is matched against the records. */
export interface Code {
  /** Reports whether the code has a step with this name. */
  declares(step: string): boolean
  /** The steps that the function no longer calls. */
  dropped: readonly string[]
  /** Called for the first call that gets the record of a call with other arguments. */
  changed?: ((ref: string) => void) | undefined
}

/** A list of records, oldest first, that skips the used ones. */
class Candidates {
  readonly records: CallRecord[] = []
  private next = 0

  oldest(): CallRecord | undefined {
    while (this.records[this.next]?.slot) this.next++
    return this.records[this.next]
  }
}

/** The loaded records of one kind and name. */
class Group extends Candidates {
  /** Records that went to a call with other arguments. */
  readonly taken = new Map<bigint, CallRecord>()
  /** The code neither declares this step nor has called it. */
  stray = false
  /** An unused record says nothing about the function's progress. */
  ignored = false
  private byDigest: Map<bigint, Candidates> | undefined

  withDigest(digest: bigint): CallRecord | undefined {
    const oldest = this.oldest()
    if (!oldest || oldest.digest === digest) return oldest
    if (!this.byDigest) {
      this.byDigest = new Map()
      for (const record of this.records) {
        const same = this.byDigest.get(record.digest) ?? new Candidates()
        this.byDigest.set(record.digest, same)
        same.records.push(record)
      }
    }
    return this.byDigest.get(digest)?.oldest()
  }
}

/** Finds the record of each call that a replay makes. */
export class Matcher {
  /** Describes the first new call that the function made before it reached the end of its records. */
  addedCall = ''
  private readonly groups = new Map<string, Group>()
  /** The highest number in the reference names of each name. */
  private readonly counts = new Map<string, number>()
  private readonly loaded: CallRecord[] = []
  private loadedEntries = 0
  /** The entry of the loaded result that was delivered last. */
  private position = 0
  /** The number of unused records that the code can still call. */
  private expected = 0
  /** Records of undeclared steps, with the latest result last. */
  private readonly strays: CallRecord[] = []
  /** The first new effect since the last check for renamed steps. */
  private added = ''
  private warned = false

  constructor(
    private readonly code: Code,
    calls: readonly CallRecord[],
    journal: Journal,
  ) {
    const dropped = new Map<string, CallRecord>()
    for (const call of calls) {
      const replaced = call.ref.endsWith(againSuffix) && dropped.get(call.ref.slice(0, -againSuffix.length))
      const record = replaced ? Object.assign(replaced, call) : this.index(call)
      if (record.outcome === Outcome.DROPPED) dropped.set(record.ref, record)
      else if (record.outcome === Outcome.OPEN) journal.open.set(record.ref, record)
      else if (record.entry > journal.known) journal.arrive(record.entry)
      this.loadedEntries = Math.max(this.loadedEntries, record.entry)
    }
    this.strays.sort((a, b) => rank(a) - rank(b))
  }

  /** Reports whether the code has used the newest record, or there is none. */
  get reachedNewest(): boolean {
    return this.loaded.length === 0 || this.loaded.at(-1)?.slot !== undefined
  }

  /** Reports whether the execution has recorded calls that this run has not reached yet. */
  get past(): boolean {
    return this.expected > 0 || this.strayAhead()
  }

  /** Returns the record of a call, undefined for a new call, or the reason for a stall. */
  match(call: NewCall, was: readonly string[]): CallRecord | string | undefined {
    if (this.groups.size === 0) return undefined
    let same, oldest, taken
    for (const name of [call.name, ...was]) {
      const group = this.groups.get(groupKey(call, name))
      if (!group) continue
      if (group.stray) this.expected += group.records.length
      group.stray = false
      same = older(same, group.withDigest(call.digest))
      oldest = older(oldest, group.oldest())
      if (!same) taken ??= group.taken.get(call.digest)
    }
    if (!same && taken) {
      return (
        `the function calls ${call.name} with the arguments of the recorded call ${taken.ref}, but an earlier call of ` +
        `${call.name} with other arguments has used that record; guard the added call with pawl.since`
      )
    }
    const record = same ?? oldest
    if (!record) return undefined
    const group = this.groupOf(record)
    if (!group.ignored) this.expected--
    if (!same && isEffect(call.kind)) {
      group.taken.set(record.digest, record)
      if (!this.warned) this.code.changed?.(record.ref)
      this.warned = true
    }
    return record
  }

  /** Gives a new call its reference name. */
  name(call: NewCall): void {
    const count = (this.counts.get(call.name) ?? 0) + 1
    this.counts.set(call.name, count)
    // A name with "__" always gets a number, so that it cannot collide with the second call of a shorter name.
    call.ref = count === 1 && !call.name.includes('__') ? call.name : `${call.name}__${count}`
    if (isEffect(call.kind)) this.added ||= call.ref
    if (this.addedCall || isInstant(call.kind) || !this.past) return
    const next = this.loaded.find((record) => !record.slot && !this.groupOf(record).ignored)
    this.addedCall = `the function makes the new call ${call.ref} before the recorded call ${next?.ref}`
  }

  delivered(record: CallRecord): void {
    if (record.entry <= this.loadedEntries) this.position = record.entry
  }

  /** Returns the reason for a stall if a new call may be a recorded step under another name. */
  renamed(): string | undefined {
    const { added } = this
    this.added = ''
    const stray =
      added && this.strayAhead() && this.strays.find((r) => rank(r) > this.position && this.groupOf(r).stray)
    if (!stray) return undefined
    return (
      `the function makes the new call ${added}, but has not used the recorded call ${stray.ref}, whose step this worker ` +
      `does not declare; add { was: ['${stray.name}'] } to the renamed step, or { dropped: ['${stray.name}'] } to the function`
    )
  }

  private index(record: CallRecord): CallRecord {
    const group = this.groupOf(record)
    group.records.push(record)
    if (group.stray && record.outcome !== Outcome.DROPPED) this.strays.push(record)
    else if (!group.stray && !group.ignored) this.expected++
    this.loaded.push(record)
    const number = parseInt(record.ref.slice(record.name.length + '__'.length)) || 1
    this.counts.set(record.name, Math.max(this.counts.get(record.name) ?? 0, number))
    return record
  }

  private groupOf(record: CallRecord): Group {
    const key = groupKey(record, record.name)
    let group = this.groups.get(key)
    if (!group) {
      const step = record.kind === CallKind.STEP
      group = new Group()
      group.ignored = isInstant(record.kind) || (step && this.code.dropped.includes(record.name))
      group.stray = step && !group.ignored && !this.code.declares(record.name)
      this.groups.set(key, group)
    }
    return group
  }

  /** Reports whether an unused record of an undeclared step is open, or ended after the replay's position. */
  private strayAhead(): boolean {
    let last
    while ((last = this.strays.at(-1)) && !this.groupOf(last).stray) this.strays.pop()
    return last !== undefined && rank(last) > this.position
  }
}

function groupKey(call: { kind: CallKind; compensation?: boolean }, name: string): string {
  return `${call.kind}${call.compensation ? '-' : '+'}${name}`
}

/** Orders records by their results. A call without a result is last. */
function rank(record: CallRecord): number {
  return record.entry || Number.MAX_SAFE_INTEGER
}

function older(a: CallRecord | undefined, b: CallRecord | undefined): CallRecord | undefined {
  return !a || (b && b.id < a.id) ? b : a
}
