// Runs the code of a durable function against its recorded calls, without I/O. docs/protocol.md specifies the rules.
import { Dropped, messageOf } from '../errors.js'
import { CallKind, RecordedCall_Outcome as Outcome } from '../gen/function_pb.js'
import type { Ending, NewCall } from '../work-stream/messages.js'
import { bindTrace } from '../tracing.js'
import { Branch, currentBranch, preventUnhandledRejections, scope, Slot, type Waiter } from './branch.js'
import { type CallRecord, holdsSignal, isEffect, isInstant, Journal } from './journal.js'
import { againSuffix, type Code, Matcher } from './matcher.js'
import { newestFirst, Outbox } from './outbox.js'

/** The number of records that the server allows in one execution. */
const maxRecords = 1_000_000
/** How long a function may wait for something other than a call before it stalls. */
const blockMillis = 10_000
/** A long replay lets the event loop run after this many turns. */
const turnsPerSlice = 500

export interface MachineConfig extends Code {
  /** Remember the calls, so that two runs can be compared. */
  trace?: boolean
  /** Called if code continues between two runs, because it has awaited an ordinary promise. */
  wake?: () => void
}

/**
 * One run of a function, from its first line until it ends or is unloaded.
 *
 * The machine works in turns. A turn starts one branch or resumes one waiter, and the next turn begins when
 * the microtask queue is empty. The code therefore sees the same order of events in every replay, even with
 * Promise.all and Promise.race. An unloaded function gets no more turns, and is garbage collected.
 */
export class Machine {
  readonly journal: Journal
  readonly matcher: Matcher
  readonly outbox = new Outbox()
  /** The digest of each call, by reference name. */
  readonly trace: Map<string, bigint> | undefined
  /** The reason why the function has stalled. */
  fault: string | undefined
  /** The highest entry that the last run could deliver. */
  horizon = 0
  /** The number of records, including calls that have not been sent. */
  size: number
  /** The function has failed, so only compensations are sent. */
  doomed = false

  private runnable: (() => void)[] = []
  private head = 0
  /** The open calls that have a waiter. */
  private readonly awaited = new Set<Slot>()
  private readonly unreadSignals = new Set<Slot>()
  /** Canceled branches that have not ended. */
  private readonly unwinding = new Set<Branch>()
  /** Calls whose record was dropped by an earlier run. */
  private readonly orphans = new Set<Slot>()
  private serial = 0
  private turns = 0
  private scheduled = false
  private converting = false
  private stopped = false
  private repeating = false
  private replays: boolean
  private idle: ((ran: boolean) => void) | undefined
  private ran = false
  private watchdog: NodeJS.Timeout | undefined

  /** Takes ownership of calls, which are all records in the order of their ids. */
  constructor(
    private readonly config: MachineConfig,
    calls: readonly CallRecord[],
    known: number,
  ) {
    preventUnhandledRejections()
    this.journal = new Journal(known)
    this.matcher = new Matcher(config, calls, this.journal)
    this.trace = config.trace ? new Map() : undefined
    this.size = calls.length
    this.replays = calls.length > 0
  }

  /** Reports whether the running code has run before, or belongs to a run that is over. */
  get replaying(): boolean {
    return this.stopped || this.repeating || this.replays
  }

  /**
   * Runs the code until it ends, stalls, or waits for a result that is not known, and then calls idle.
   * With a horizon, it repeats an earlier run that could deliver results up to that entry.
   */
  run(idle: (ran: boolean) => void, horizon?: number): void {
    this.idle = idle
    this.ran = false
    this.repeating = horizon !== undefined
    this.horizon = horizon ?? this.journal.known
    this.turn()
  }

  /** Stops the code. Calls that it still makes never end. */
  unload(): void {
    this.stopped = true
    this.idle = undefined
    clearTimeout(this.watchdog)
  }

  stall(reason: string): void {
    if (!this.stopped) this.fault = reason
    this.stopped = true
    this.schedule()
  }

  end(ending: Ending): void {
    const renamed = this.matcher.renamed()
    if (renamed) this.stall(renamed)
    if (!this.stopped) this.outbox.ending = ending
    this.stopped = true
    this.schedule()
  }

  /** Makes a call, or finds its record. The slot of a value or a state change has already ended. */
  call<T>(call: NewCall, convert?: Slot['convert'], was: readonly string[] = []): Slot<T> {
    const slot = new Slot<T>(this)
    if (this.refuses(slot) || (this.doomed && !call.compensation && !isInstant(call.kind))) return slot
    let record = this.matcher.match(call, was)
    if (typeof record === 'string') {
      this.stall(record)
      return slot
    }
    if (!record) {
      this.matcher.name(call)
      record = this.add(call)
    }
    slot.call = call
    slot.convert = convert
    slot.record = record
    record.slot = slot
    this.trace?.set(record.ref, call.digest)
    this.adopt(slot)
    if (call.kind === CallKind.SIGNAL) this.unreadSignals.add(slot)
    if (isInstant(call.kind)) this.finish(slot, false, undefined)
    else if (record.entry > 0) this.journal.push(record)
    else if (record.outcome === Outcome.DROPPED) this.orphans.add(slot)
    return slot
  }

  /** Creates a branch. It starts after the branches that can already run. */
  spawn<T>(body: () => T | PromiseLike<T>): Branch<T> {
    const branch = new Branch<T>(this)
    if (this.refuses(branch)) return branch
    this.adopt(branch)
    const settle = (failed: boolean, value: unknown) => this.returned(branch, failed, value)
    const start = bindTrace(async () => {
      try {
        settle(false, await body())
      } catch (error) {
        settle(true, error)
      }
    })
    this.enqueue(() => branch.canceled || scope.run(branch, start))
    return branch
  }

  /** Waits for the slot that ends first. It resolves with the slot's index if selects is set, else with its result. */
  wait(slots: Slot[], selects: boolean): Promise<unknown> {
    return new Promise((resolve, reject) => {
      if (this.stopped) return
      const waiter = { branch: currentBranch(), slots, resolve, reject, selects }
      if (slots.some((slot) => slot.ended > 0)) return this.resume(waiter)
      waiter.branch?.waits.add(waiter)
      for (const slot of slots) {
        slot.waiters.push(waiter)
        if (slot.record) this.awaited.add(slot)
      }
      this.schedule()
    })
  }

  /** Drops an open call or an unread signal, or unwinds a branch. It does nothing if the result is final. */
  cancel(slot: Slot): void {
    if (!slot.owner || this.stopped) return
    if (slot instanceof Branch) {
      if (slot.canceled) return
      slot.canceled = true
      this.unwinding.add(slot)
      // The branch's own waits end last, so that the branches that it owns unwind first.
      const waits = [...slot.waits]
      for (const waiter of waits) this.detach(waiter)
      for (const owned of [...slot.owned].sort((a, b) => b.serial - a.serial)) this.cancel(owned)
      for (const waiter of waits) this.enqueue(() => waiter.reject(new Dropped()))
      this.schedule()
    } else if (slot.record) {
      this.drop(slot.record)
      this.finish(slot, true, new Dropped())
      this.disown(slot)
    }
  }

  /** Drops all open calls and unread signals, without resuming their waiters. */
  dropAll(includeUnused: boolean): void {
    const open = [...this.journal.open.values()].filter((record) => includeUnused || record.slot)
    this.dropSignals(open)
  }

  /** Drops all signal waits that are open or unread, and the given records, without resuming their waiters. */
  dropSignals(others: CallRecord[] = []): void {
    for (const { record } of this.unreadSignals) if (record) others.push(record)
    for (const record of others.sort(newestFirst)) this.drop(record)
  }

  /**
   * Prepares the compensation of a failed function. All code stops at its next call. The steps that it
   * waits for may end first, so that it can register their compensations.
   */
  async settle(): Promise<void> {
    this.doomed = true
    for (;;) {
      do await new Promise((resolve) => this.enqueue(() => resolve(undefined)))
      while (this.runnable.length > this.head)
      const steps = [...this.awaited].filter((slot) => slot.call?.kind === CallKind.STEP && !this.orphans.has(slot))
      if (steps.length === 0) return
      for (const step of steps) await this.wait([step], true)
    }
  }

  /** Reports whether the calling code must not make calls. In a branch that was dropped, it also fails the slot. */
  private refuses(slot: Slot): boolean {
    const branch = currentBranch()
    if (!this.stopped && branch?.machine === this && branch.canceled && branch.ended > 0) {
      this.finish(slot, true, new Dropped())
    }
    return this.stopped || slot.ended > 0
  }

  private add(call: NewCall): CallRecord {
    if (++this.size > maxRecords) {
      this.stall(`the execution has ${maxRecords} calls, which is the limit; use pawl.continueWith in long loops`)
    }
    const { ref, kind, name, digest } = call
    const instant = isInstant(kind)
    const outcome = instant ? Outcome.COMPLETED : Outcome.OPEN
    const output = instant ? call.input : ''
    const record = { id: 0, ref, kind, name, digest, outcome, entry: 0, output, reason: '', compensation: false }
    if (!instant) this.journal.open.set(ref, record)
    this.outbox.call(call)
    return record
  }

  /** Queues a drop if the server has something to undo: an open or interrupted call, or a signal that was received. */
  private drop(record: CallRecord): void {
    if (record.dropped) return
    record.dropped = true
    this.journal.open.delete(record.ref)
    if (record.outcome === Outcome.OPEN || record.outcome === Outcome.CANCELED || holdsSignal(record))
      this.outbox.drop(record)
    if (record.slot) this.awaited.delete(record.slot)
  }

  private adopt(slot: Slot): void {
    slot.serial = ++this.serial
    let owner = currentBranch()
    while (owner?.heir) owner = owner.heir
    if (owner?.machine !== this) return
    slot.owner = owner
    owner.owned.add(slot)
  }

  private disown(slot: Slot): void {
    slot.owner?.owned.delete(slot)
    slot.owner = undefined
    this.unreadSignals.delete(slot)
  }

  /** Ends a slot, and queues its waiters. A signal keeps its owner until the code reads it. */
  private finish(slot: Slot, failed: boolean, value: unknown): void {
    slot.ended ||= ++this.serial
    slot.failed = failed
    slot.value = value
    slot.call = slot.convert = undefined // The arguments may be large.
    this.orphans.delete(slot)
    if (!slot.record || !holdsSignal(slot.record)) this.disown(slot)
    for (const waiter of slot.waiters) {
      this.detach(waiter)
      // A cancellation before this turn must still interrupt the waiter.
      const { branch } = waiter
      const canceled = branch?.canceled
      this.enqueue(() => (branch?.canceled === canceled ? this.resume(waiter) : waiter.reject(new Dropped())))
    }
  }

  private detach(waiter: Waiter): void {
    waiter.branch?.waits.delete(waiter)
    for (const slot of waiter.slots) {
      slot.waiters = slot.waiters.filter((other) => other !== waiter)
      if (slot.waiters.length === 0) this.awaited.delete(slot)
    }
  }

  private resume({ slots, selects, resolve, reject }: Waiter): void {
    const first = slots.reduce((a, b) => (b.ended > 0 && (a.ended === 0 || b.ended < a.ended) ? b : a))
    this.disown(first)
    if (selects) resolve(slots.indexOf(first))
    else if (first.failed) reject(first.value)
    else resolve(first.value)
  }

  private returned(branch: Branch, failed: boolean, value: unknown): void {
    branch.returned = true
    if (branch.canceled || this.stopped) this.schedule()
    else this.exit(branch, failed, value)
  }

  /** Ends a branch. Its owner inherits the open calls and branches. */
  private exit(branch: Branch, failed: boolean, value: unknown): void {
    const heir = (branch.heir = branch.owner)
    for (const slot of branch.owned) {
      slot.owner = heir
      heir?.owned.add(slot)
    }
    branch.owned.clear()
    this.finish(branch, failed, value)
    this.schedule()
  }

  /**
   * Ends the canceled branches whose clean-up code waits for nothing. That includes a branch that waits for an
   * ordinary promise, which cannot be interrupted.
   */
  private endUnwound(): boolean {
    const { size } = this.unwinding
    for (const branch of this.unwinding) {
      const children = [...branch.owned].some((slot) => slot instanceof Branch && slot.canceled)
      if (children || (branch.waits.size > 0 && !branch.returned)) continue
      this.unwinding.delete(branch)
      this.exit(branch, true, new Dropped())
    }
    return this.unwinding.size < size
  }

  private enqueue(action: () => void): void {
    this.runnable.push(action)
    this.schedule()
  }

  /** Requests a turn. A tick that is queued by a microtask runs after all other microtasks. */
  private schedule(): void {
    if (!this.idle) return this.stopped ? undefined : this.config.wake?.()
    if (this.scheduled) return
    this.scheduled = true
    if (++this.turns % turnsPerSlice === 0) setImmediate(this.nextTurn)
    else queueMicrotask(this.afterMicrotasks)
  }

  private readonly afterMicrotasks = () => process.nextTick(this.nextTurn)

  private readonly nextTurn = () => {
    this.scheduled = false
    scope.run(undefined, () => this.turn())
  }

  private turn(): void {
    const { idle } = this
    if (!idle || this.scheduled || (this.converting && !this.stopped)) return
    clearTimeout(this.watchdog)
    if (!this.stopped && this.act()) {
      this.ran = true
      return this.schedule()
    }
    if (!this.stopped && this.awaited.size === 0) {
      this.watchdog = setTimeout(() => this.stall(blocked), blockMillis)
      return
    }
    this.replays = this.repeating = false
    this.idle = undefined
    idle(this.ran)
  }

  /** Lets some code run, and reports whether there was any. It delivers a result only when all code waits. */
  private act(): boolean {
    while (this.head === this.runnable.length) {
      this.runnable = []
      this.head = 0
      if (this.endUnwound()) continue
      const renamed = this.matcher.renamed()
      if (renamed) this.stall(renamed)
      if (this.stopped || this.awaited.size === 0 || !(this.deliver() || this.reopen())) return false
      this.ran = true
      if (this.converting || this.stopped) return true
    }
    this.runnable[this.head++]?.()
    return true
  }

  private deliver(): boolean {
    const record = this.journal.next(this.horizon)
    const slot = record?.slot
    if (!slot) return false
    this.matcher.delivered(record)
    this.replays &&= !this.matcher.reachedNewest
    const finish = (failed: boolean, value: unknown) => {
      this.converting = false
      if (value instanceof Mismatch) this.stall(value.message)
      else this.finish(slot, failed, value)
    }
    try {
      const value = slot.convert?.(record)
      if (!(value instanceof Promise)) {
        finish(false, value)
      } else {
        this.converting = true
        void value.then(finish.bind(null, false), finish.bind(null, true)).then(() => this.schedule())
      }
    } catch (error) {
      finish(true, error)
    }
    return true
  }

  /**
   * Handles a wait for a call that an earlier run has dropped, which happens after a retry of the execution or a
   * change of its code. A timer or a signal wait is made again. Any other call stalls, because its effect may
   * have happened.
   */
  private reopen(): boolean {
    for (const slot of this.orphans) {
      const { call, record } = slot
      if (slot.waiters.length === 0 || !call || !record) continue
      this.orphans.delete(slot)
      if (isEffect(call.kind)) {
        const advice = 'restore the earlier code, or rerun from that call'
        this.stall(`the function waits for ${record.ref}, but an earlier run dropped that call; ${advice}`)
        return true
      }
      call.ref = record.ref + againSuffix
      this.trace?.delete(record.ref)
      this.trace?.set(call.ref, call.digest)
      slot.record = this.add(call)
      slot.record.slot = slot
      return true
    }
    return false
  }
}

const blocked =
  `the function blocked for ${blockMillis / 1000}s outside a step; ` +
  'it awaits a promise that does not come from Pawl, so move I/O and timers into a step'

/** A conversion throws Mismatch to stall the function instead of failing the call. */
export class Mismatch extends Error {
  constructor(ref: string, cause: unknown) {
    super(`the recorded result of ${ref} does not fit its type: ${messageOf(cause)}`)
  }
}

/** Describes a difference between the calls of a replay and those of the run that it has repeated. */
export function difference(replay: Machine, earlier: Machine): string | undefined {
  const now = replay.trace ?? new Map<string, bigint>()
  const before = earlier.trace ?? now
  const extra = [...now.keys()].find((ref) => !before.has(ref))
  const missing = [...before.keys()].find((ref) => !now.has(ref))
  if (extra && missing) return `the replay calls ${extra}, but the previous run called ${missing}`
  if (extra) return `the replay calls ${extra}, which the previous run did not call`
  if (missing) return `the replay does not call ${missing}, which the previous run called`
  const changed = [...now.keys()].find((ref) => now.get(ref) !== before.get(ref))
  if (changed) return `the replay calls ${changed} with other arguments than the previous run`
  return replay.outbox.ending && 'the replay ends, but the previous run waited for a result'
}
