// Indexes the records that were loaded before a run.
import { CallKind, RecordedCall_Outcome as Outcome } from '../gen/function_pb.js'
import { digest } from '../payload.js'
import { pathKey } from './branch-path.js'
import { type CallRecord, isDetached, isEffect, isInstant, type Journal, stepKey } from './journal.js'
import { LazyMap } from './lazy.js'
import type { Reach } from './reach.js'

/** Marks the reference name of a call that replaces a dropped wait or a corrected step. */
export const againSuffix = '__again'
/** Starts the name of the value that records a change guard. */
export const guardPrefix = 'since.'
/** Starts the name of a reply or a rejection. The name of the request follows. */
export const replyPrefix = 'reply.'
/** The name of the value that records the generated defaults of a payload. */
export const defaultsName = 'defaults'
/** Starts the name of the value that records the end of an agent's run. The agent's name follows. */
export const agentEndPrefix = 'end.'
/** The name of the value in which the server records the state of a method's entity. */
export const entityRef = '$entity'

/** Describes the code that is matched against the records. */
export interface Code {
  /** Reports whether the code declares the step or the function that a call refers to. */
  declares(name: string, kind: CallKind): boolean
  /** Reports whether the code declares a step as strict. */
  declaresStrict?: ((name: string) => boolean) | undefined
  /** The names of calls that were removed from the function. */
  dropped: readonly string[]
  /** Called for the first call that gets the record of a call with other arguments. */
  changed?: ((ref: string) => void) | undefined
}

/** A record that was loaded before the run. */
export interface Loaded extends CallRecord {
  group: Group
  /** The position among the loaded records, from 1. */
  place: number
  /** The nearest ordered records. */
  previous: Loaded | undefined
  next: Loaded | undefined
  /** The nearest later record that is not instant. */
  following: Loaded | undefined
}

type Named = Pick<CallRecord, 'kind' | 'name' | 'afterFailure'>
type Identified = Pick<CallRecord, 'kind' | 'name' | 'digest' | 'key' | 'branch'>

/** A list of records, oldest first, that skips the used ones. */
export class RecordList {
  readonly records: Loaded[] = []
  private start = 0

  /**
   * Returns the oldest unused record at or after a place. The place must not decrease between calls, and an expired
   * record is skipped permanently.
   */
  firstUnused(place = 0, isExpired?: (record: Loaded) => boolean): Loaded | undefined {
    let record
    while ((record = this.records[this.start]) && (record.slot || record.place < place || isExpired?.(record)))
      this.start++
    return record
  }

  /** Returns at most limit records, starting with the oldest unused one. */
  upcoming(limit: number): Loaded[] {
    this.firstUnused()
    return this.records.slice(this.start, this.start + limit)
  }

  /** Returns the oldest unused record that is within reach, or else the oldest unused one. */
  firstInReach(reach: Reach | undefined): Loaded | undefined {
    const oldest = this.firstUnused(0, reach?.isSpent)
    if (!oldest || !reach?.excludes(oldest)) return oldest
    return this.records.find((record) => !record.slot && !reach.isSpent(record) && !reach.excludes(record)) ?? oldest
  }
}

/** The loaded records of one kind and name. */
export class Group extends RecordList {
  /** Effects and registrations that no earlier run has dropped. */
  readonly live = new RecordList()
  /** Values and state changes that the run has not passed. */
  readonly unpassed = new RecordList()
  /** Records that went to a call with other arguments, by digest. */
  readonly taken = new Map<bigint, Loaded[]>()
  /** The function lists the name in its dropped option. */
  removed = false
  /** The code neither declares this name nor has called it. */
  stray = false
  /** Unused records count in Records.expected. */
  counted = false
  /** A record that may belong to another call than the one that has used it. */
  doubtful: Loaded | undefined
  /** The records that may depend on a retried failure. The lists above omit them. */
  readonly afterFailure: Loaded[] = []
  private byDigest: Map<bigint, RecordList> | undefined
  private byKey: Map<string, RecordList> | undefined
  private bySignature: Map<string, RecordList> | undefined
  /** The highest place of each digest without afterNewField. */
  private lastPlain: Map<bigint, number> | undefined

  /**
   * Reports whether a run has recorded a call with the digest after the record, although it had matched nothing by
   * defaults. That code made both calls, so a call with this digest is not a newer form of the record.
   */
  isSeparate({ place }: Loaded, digest: bigint): boolean {
    // A match by defaults changes the digest of its record, so this must come first.
    this.lastPlain ??= new Map(this.records.filter((r) => !r.afterNewField).map((r) => [r.digest, r.place]))
    return (this.lastPlain.get(digest) ?? 0) > place
  }

  /** Returns the unused record that has the call's key or arguments. It is out of reach only if no other one fits. */
  find(call: Identified, reach?: Reach): Loaded | undefined {
    if (stepKey(call)) return this.withKey(stepKey(call), call.digest, reach)
    const ordinary = this.withDigest(call.digest)
    const dependent = this.findAfterFailure(call, reach)
    if (!ordinary || !dependent || reach?.excludes(dependent)) return ordinary ?? dependent
    const inBranch = ({ branch }: Loaded) => pathKey(branch) === pathKey(call.branch)
    if (inBranch(ordinary) === inBranch(dependent)) return older(ordinary, dependent)
    return inBranch(ordinary) ? ordinary : dependent
  }

  findAfterFailure(call: Identified, reach?: Reach): Loaded | undefined {
    if (this.afterFailure.length === 0) return undefined
    if (!this.bySignature) {
      this.bySignature = new Map()
      for (const record of this.afterFailure) {
        for (const signature of signaturesOf(record)) addTo(this.bySignature, signature, record)
        const loop = mayShift(record) ? reach?.loops.get(record) : undefined
        if (loop !== undefined) addTo(this.bySignature, `${record.digest} loop ${loop}`, record)
      }
    }
    for (let depth = reach?.repaired && mayShift(call) ? (call.branch?.length ?? 0) : 0; depth > 0; depth--) {
      const loop = pathKey(call.branch?.slice(0, depth - 1))
      const record = this.bySignature.get(`${call.digest} loop ${loop}`)?.firstInReach(reach)
      if (record && !reach?.excludes(record)) return record
    }
    for (const signature of signaturesOf(call)) {
      const record = this.bySignature.get(signature)?.firstInReach(reach)
      if (record) return record
    }
    return undefined
  }

  withDigest(digest: bigint): Loaded | undefined {
    const oldest = this.firstUnused()
    if (!oldest || oldest.digest === digest) return oldest
    if (!this.byDigest) {
      this.byDigest = new Map()
      for (const record of this.records) addTo(this.byDigest, record.digest, record)
    }
    return this.byDigest.get(digest)?.firstUnused()
  }

  /** Returns an unused record with this step key, whatever its arguments. */
  unusedWithKey(key: string): Loaded | undefined {
    return key ? this.keyIndex().get(`* ${key}`)?.firstUnused() : undefined
  }

  /** Like unusedWithKey, but an empty key selects the records without a key. */
  firstUnusedWithKey(key: string): Loaded | undefined {
    const oldest = this.firstUnused()
    return !oldest || stepKey(oldest) === key ? oldest : this.keyIndex().get(`* ${key}`)?.firstUnused()
  }

  /**
   * An equal record without a key also matches, because the key may have been deployed after the call. If no record is
   * equal, it returns a required record with the key, which is a mismatch.
   */
  private withKey(key: string, digest: bigint, reach?: Reach): Loaded | undefined {
    const equal = (withKey: string) => this.keyIndex().get(`${digest} ${withKey}`)?.firstUnused()
    const changed = this.unusedWithKey(key)
    const unkeyed = equal('')
    const record = unkeyed && reach?.excludes(unkeyed) ? (equal(key) ?? unkeyed) : older(equal(key), unkeyed)
    return record ?? (changed?.afterFailure ? undefined : changed)
  }

  private keyIndex(): Map<string, RecordList> {
    if (this.byKey) return this.byKey
    this.byKey = new Map()
    for (const record of [...this.records, ...this.afterFailure].sort((a, b) => a.place - b.place)) {
      addTo(this.byKey, `${record.digest} ${stepKey(record)}`, record)
      if (!record.undecided) addTo(this.byKey, `* ${record.key ?? ''}`, record)
    }
    return this.byKey
  }
}

/** Holds the loaded records, and assigns reference names. */
export class Records {
  /** In the order of their ids. */
  readonly loaded: Loaded[] = []
  /** The calls whose failure a repair has removed from the journal. */
  readonly retried: Loaded[] = []
  /** The ends of agent runs. The adapter finds them by their content, so they take no part in matching. */
  readonly agentEnds: CallRecord[] = []
  /** Change guards that are true. */
  readonly guards = new RecordList()
  /** Records with the note CLEANUP. */
  readonly cleanups = new RecordList()
  /** Callbacks and signal waits that no earlier run has dropped. */
  readonly callbacks = new RecordList()
  readonly signals = new RecordList()
  /** Rejections of requests. */
  readonly rejections = new RecordList()
  /** Registrations, by the ordered record before them. */
  readonly registrations = new Map<CallRecord | undefined, RecordList>()
  readonly highestEntry: number = 0
  firstOrdered: Loaded | undefined
  /** The number of unused records that the code can still call. */
  expected = 0
  /** The newest record that is neither instant nor removed. */
  private lastAwaited: Loaded | undefined
  /** The newest record that does not depend on a retried failure. */
  private newest: Loaded | undefined
  /** The same, but without removed records. */
  private lastKept: Loaded | undefined
  private effects: Loaded[] = []
  /** The joins that the server has refused, by name and digest. They take no part in matching. */
  private readonly refused = new LazyMap<string, CallRecord>()
  private readonly groups = new LazyMap<string, Group>()
  /** The highest number in the reference names of each name. */
  private readonly counts = new Map<string, number>()
  /** Records with undeclared names, by class, with the latest result last. */
  private readonly strays: Partial<Record<CallKind, Loaded[]>> = {}

  constructor(
    private readonly code: Code,
    calls: readonly CallRecord[],
    journal: Journal,
  ) {
    const droppedAt = new Map<string, number>() // indexes in loaded
    for (const call of calls) {
      if (call.ref === entityRef) continue
      if (call.entry > journal.known) journal.arrive(call.entry)
      this.highestEntry = Math.max(this.highestEntry, call.entry)
      if (call.kind === CallKind.CANCELLATION) {
        journal.push(call)
        continue
      }
      const name = refName(call)
      const number = parseInt(call.ref.slice(name.length + '__'.length)) || 1
      this.counts.set(name, Math.max(this.counts.get(name) ?? 0, number))
      if (call.compensation) continue // The server, or a protocol 1 worker, made this call.
      if (isAgentEnd(call)) {
        this.agentEnds.push(call)
        continue
      }
      if (call.refused) {
        this.refused.set(`${call.name} ${call.digest}`, call)
        continue
      }
      if (call.undecided) call.afterFailure = true // It has never run, so the code may skip it.
      const replaced = call.ref.endsWith(againSuffix) ? call.ref.slice(0, -againSuffix.length) : ''
      const index = droppedAt.get(replaced) ?? this.loaded.length
      this.loaded[index] = call as Loaded
      if (call.outcome === Outcome.DROPPED) droppedAt.set(call.ref, index)
      else if (call.outcome === Outcome.OPEN) journal.open.set(call.ref, call)
    }
    this.link()
    for (const record of this.loaded) this.index(record)
    for (const strays of Object.values(this.strays)) strays.sort((a, b) => rank(a) - rank(b))
  }

  /** Reports whether the run has made the last recorded call that is not instant. */
  get reachedEnd(): boolean {
    return !this.lastAwaited || this.lastAwaited.slot !== undefined
  }

  /** Reports whether the run has used the newest record, or there is none. */
  get reachedNewest(): boolean {
    return !this.newest || this.newest.slot !== undefined
  }

  /** Like reachedNewest, but ignores removed records. */
  get reachedLastKept(): boolean {
    return !this.lastKept || this.lastKept.slot !== undefined
  }

  group(kind: CallKind, name: string): Group | undefined {
    return this.groups.get(`${kind} ${name}`)
  }

  findRefused({ name, digest }: Identified): CallRecord | undefined {
    return this.refused.get(`${name} ${digest}`)
  }

  /** Returns the reference name that the next new call with this name will get. */
  nextRef(name: string): string {
    const count = (this.counts.get(name) ?? 0) + 1
    // A name with "__" always gets a number, so that it cannot collide with the second call of a shorter name.
    return count === 1 && !name.includes('__') ? name : `${name}__${count}`
  }

  /** Returns the reference name for a new call, and reserves it. With a tag, it is NAME__NUMBER__TAG. */
  takeRef(call: Named, tag?: string): string {
    const name = refName(call)
    const count = (this.counts.get(name) ?? 0) + 1
    const ref = tag ? `${name}__${count}__${tag}` : this.nextRef(name)
    this.counts.set(name, count)
    return ref
  }

  /** Returns a record of this kind with an undeclared name, if it is open or ended after the entry position. */
  strayAfter(kind: CallKind, position: number): Loaded | undefined {
    const strays = this.strays[classOf(kind)] ?? []
    let last
    while ((last = strays.at(-1)) && !last.group.stray) strays.pop()
    if (!last || rank(last) <= position) return undefined
    return strays.find((record) => record.group.stray && rank(record) > position)
  }

  /** Returns the steps, tasks and children that the run has not called, oldest first. */
  unusedEffects(): readonly Loaded[] {
    if (this.effects.length > 0) this.effects = this.effects.filter((record) => !record.slot)
    return this.effects
  }

  /** Sets the place and the neighbours of each record. */
  private link(): void {
    let previous, following
    let place = 0
    for (const record of this.loaded) {
      record.place = ++place
      record.previous = previous
      if (isOrdered(record)) previous = record
    }
    for (const record of this.loaded.toReversed()) {
      record.next = this.firstOrdered
      record.following = following
      if (isOrdered(record)) this.firstOrdered = record
      if (!isInstant(record.kind) && !record.afterFailure) following = record
    }
  }

  private index(record: Loaded): void {
    const { kind, name } = record
    const group = (record.group = this.group(kind, name) ?? this.addGroup(record))
    if (isEffect(kind) && !isDetached(kind)) this.effects.push(record)
    if (record.retried) this.retried.push(record)
    if (record.afterFailure) return void group.afterFailure.push(record)
    this.newest = record
    group.records.push(record)
    if (kind === CallKind.VALUE || kind === CallKind.STATE) group.unpassed.records.push(record)
    if (group.removed) return
    this.lastKept = record
    if (group.counted) this.expected++
    if (causesWork(kind) && record.outcome !== Outcome.DROPPED) {
      group.live.records.push(record)
      if (group.stray) (this.strays[classOf(kind)] ??= []).push(record)
    }
    if (kind === CallKind.REPLY && record.digest === replyDigest(record.request ?? '', true)) {
      this.rejections.records.push(record)
    }
    if (kind === CallKind.CALLBACK && record.outcome !== Outcome.DROPPED) this.callbacks.records.push(record)
    if (kind === CallKind.SIGNAL && record.outcome !== Outcome.DROPPED) this.signals.records.push(record)
    if (record.cleanup) this.cleanups.records.push(record)
    if (!isInstant(kind)) this.lastAwaited = record
    else if (kind === CallKind.COMPENSATION) addTo(this.registrations, record.previous, record)
    else if (name.startsWith(guardPrefix) && record.output.includes('true')) this.guards.records.push(record)
  }

  private addGroup({ kind, name }: Named): Group {
    const group = new Group()
    const isReply = kind === CallKind.REPLY
    group.removed = this.code.dropped.includes(isReply ? name.slice(replyPrefix.length) : name)
    group.stray = !group.removed && causesWork(kind) && !this.code.declares(name, kind)
    group.counted = !group.removed && (isReply || !isInstant(kind)) && !(group.stray && kind === CallKind.STEP)
    this.groups.set(`${kind} ${name}`, group)
    return group
  }
}

/** Returns the digest of a REPLY, which identifies the request and whether it was rejected. */
export function replyDigest(request: string, rejects: boolean): bigint {
  return digest(rejects ? `${request}\nrejected` : request)
}

export function isAgentEnd({ kind, name }: Named): boolean {
  return kind === CallKind.VALUE && name.startsWith(agentEndPrefix)
}

/** Reports whether a call records a change guard as false. */
export function keepsOldCode({ kind, name, input }: Named & { input: string }): boolean {
  return kind === CallKind.VALUE && name.startsWith(guardPrefix) && input.includes('false')
}

export function isLoaded(record: CallRecord): record is Loaded {
  return 'place' in record
}

/** Reports whether a call defines the places of the calls around it. */
export function isOrdered({ kind, name, afterFailure }: Named): boolean {
  if (afterFailure || isAgentEnd({ kind, name })) return false
  return !isInstant(kind) || (kind === CallKind.VALUE && !name.startsWith(guardPrefix) && name !== defaultsName)
}

/** Reports whether a call of this kind is an effect, or registers a compensation. */
export function causesWork(kind: CallKind): boolean {
  return isEffect(kind) || kind === CallKind.COMPENSATION
}

/** Reports whether the code may leave a record unused. */
export function isRemoved({ group, afterFailure = false }: Loaded): boolean {
  return group.removed || afterFailure
}

/** Returns the advice to list a name in the function's dropped option. */
export function addDropped({ name }: { name: string }): string {
  return `add { dropped: ['${name}'] } to the function`
}

/** Skips the unused records whose name the function lists as dropped. */
export function skipRemoved(record: Loaded | undefined, direction: 'previous' | 'next'): Loaded | undefined {
  while (record && !record.slot && record.group.removed) record = record[direction]
  return record
}

export function older(a: Loaded | undefined, b: Loaded | undefined): Loaded | undefined {
  return !a || (b && b.place < a.place) ? b : a
}

/** Returns the same kind for all calls that refer to the same type of declaration. */
function classOf(kind: CallKind): CallKind {
  return kind === CallKind.START ? CallKind.CHILD : kind
}

/** Returns the index keys for matching after a retry, best first. A call without arguments must stay in its branch. */
/** Reports whether a call may use a record of another branch, because a repaired item has renumbered the branches. */
function mayShift({ kind }: Identified): boolean {
  return kind === CallKind.SLEEP || kind === CallKind.SIGNAL || kind === CallKind.REQUEST
}

function signaturesOf({ kind, name, digest, branch }: Identified): string[] {
  const inBranch = `${digest} ${pathKey(branch)}`
  const needsBranch = kind === CallKind.SLEEP || (digest === 0n && !name.startsWith(guardPrefix))
  return needsBranch ? [inBranch] : [inBranch, `${digest}`]
}

function refName({ kind, name }: Named): string {
  return kind === CallKind.COMPENSATION ? `compensate.${name}` : name
}

/** Orders records by their results. A call without a result is last. */
export function rank(record: CallRecord): number {
  return record.entry || Number.MAX_SAFE_INTEGER
}

/** Appends a record to the list with this key, and creates that list if necessary. */
export function addTo<Key>(lists: Map<Key, RecordList>, key: Key, record: Loaded): void {
  const list = lists.get(key) ?? new RecordList()
  lists.set(key, list)
  list.records.push(record)
}
