// Runs the code of a durable function against its recorded calls, without I/O.
// docs/internals/protocol.md specifies the rules.
import { BadSignal, Canceled, Dropped, findCause, isCanceled, reasonOf, StepFailed } from '../errors.js'
import { CallKind, CallNote_Kind, FunctionRules, RecordedCall_Outcome as Outcome } from '../gen/function_pb.js'
import { callingLine } from '../stack.js'
import type { Ending, NewCall } from '../work-stream/messages.js'
import { isBug, isProgrammingError } from '../terminal-errors.js'
import { bindTrace } from '../tracing.js'
import { Acceptance } from './acceptance.js'
import { Arrivals } from './arrivals.js'
import { BatchFailures } from './batch-failures.js'
import { BatchScheduler } from './batch-scheduler.js'
import { BlockScope, Branch, Call, type CallOptions, currentBranch, currentShield, type Path } from './branch.js'
import { preventUnhandledRejections, scope, Slot, type Waiter } from './branch.js'
import { BranchTracker, type Origin } from './branch-tracker.js'
import { Cancellation } from './cancellation.js'
import { CollectedErrors } from './collected-errors.js'
import { Compensations } from './compensations.js'
import { Mismatch, RenamedField } from './conversion-errors.js'
import { replaceRecord } from './corrections.js'
import { installClock } from './global-clock.js'
import {
  type CallRecord,
  deliveryEntry,
  holdsSignal,
  isEffect,
  isInstant,
  isWait,
  Journal,
  usesInbox,
} from './journal.js'
import { LazySet } from './lazy.js'
import { LostSignals } from './lost-signals.js'
import { Matcher, missingInputs } from './matcher.js'
import { installGuards } from './nondeterminism.js'
import { type Observer, restoreGlobals } from './observer.js'
import { Outbox } from './outbox.js'
import { PossibleRepeats } from './possible-repeats.js'
import { hasLost, inheritRaces, isWronglyClaimed, mayHaveLost, mayLoseAgain, noteWait, observeRaces } from './races.js'
import { RecordedClock } from './recorded-clock.js'
import { againSuffix, causesWork, type Code, defaultsName, isAgentEnd, Records } from './records.js'
import { Rejections } from './rejections.js'
import { refusedJoin, RepeatedCalls } from './repeated-calls.js'
import { Retries } from './retries.js'
import { Settlement } from './settlement.js'
import { Signals } from './signals.js'
import { SkippedRecords } from './skipped-records.js'
import { NativeTimers } from './timers.js'
import { Verifier } from './verifier.js'

/** The number of records that the server allows in one execution. */
const maxRecords = 1_000_000
/** How long a function may wait for something other than a call before it stalls. */
const blockMillis = 10_000
/** The same limit after a cancellation. The function then ends as canceled. */
const canceledBlockMillis = 1000
/** A long replay lets the event loop run after this many turns. */
const turnsPerSlice = 500

/**
 * The reason why a run cannot continue. After a mismatch, another worker's code may fit the records. After a
 * rejected signal, the function is replayed without that signal. A reload replays it with the server's records.
 * After missing inputs, it is replayed with the recorded arguments of its calls.
 */
export type FaultKind = 'bug' | 'mismatch' | 'rejected signal' | 'reload' | 'missing inputs'

export interface MachineConfig extends Code {
  /** The function's name. */
  name: string
  /** The function's body, as the application has written it. */
  body: unknown
  /** Warns of non-deterministic code. */
  observer?: Observer | undefined
  /** The function's input, as JSON. */
  input: string
  /** The function has the option strict. */
  strict: boolean
  /** The rules that apply to this execution. */
  rules: FunctionRules
  /** In a forward-only execution: the time before the first result, if the server has stored it. */
  beganMillis?: bigint | undefined
  /** The records were read without their arguments. */
  lacksInputs?: boolean | undefined
  /** Remember the calls, so that two runs can be compared. */
  trace?: boolean
  /** Called if code continues between two runs, because it has awaited an ordinary promise. */
  wake?: () => void
  /** The clock for new time values. The default is Date.now. */
  now?: () => number
  /** The run delivers no more results once a call has used this record. */
  stopAt?: CallRecord
  /** The run is a simulation that may deviate from its records. Its calls must never be sent. */
  unverified?: boolean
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
  readonly records: Records
  readonly outbox: Outbox
  /** The execution has the rules V0_6, whatever its code declares. Only such an execution has a clock. */
  readonly forwardOnly: boolean
  readonly clock: RecordedClock | undefined
  /** The path of the current turn, and the slots that the turn has created. */
  path: Path = { awareOf: 0, lastResult: undefined, badSignal: undefined, lateResults: 0, races: [] }
  created: Slot[] = []
  readonly acceptance: Acceptance = new Acceptance(this)
  readonly arrivals: Arrivals = new Arrivals(this)
  readonly batchFailures = new BatchFailures()
  readonly batchScheduler: BatchScheduler = new BatchScheduler(this)
  readonly branches: BranchTracker = new BranchTracker(this)
  readonly cancellation: Cancellation = new Cancellation(this)
  readonly collectedErrors: CollectedErrors = new CollectedErrors(this)
  readonly compensations: Compensations = new Compensations(this)
  readonly lostSignals: LostSignals = new LostSignals(this)
  readonly rejections: Rejections = new Rejections(this)
  readonly repeatedCalls: RepeatedCalls = new RepeatedCalls(this)
  readonly retries: Retries = new Retries(this)
  readonly settlement: Settlement = new Settlement(this)
  readonly signals: Signals = new Signals(this)
  readonly possibleRepeats = new PossibleRepeats(this)
  readonly skippedRecords: SkippedRecords = new SkippedRecords(this)
  readonly timers = new NativeTimers()
  /** The calls of this run that have neither ended nor been dropped. */
  readonly open = new Set<Call>()
  /** Calls whose record was dropped, although the code may still wait for them. */
  readonly orphans = new Set<Call>()
  /** The calls of this run with their inputs, by reference name. */
  readonly trace: Map<string, NewCall> | undefined
  /** Problems in the code that the worker logs. */
  readonly warnings = new LazySet<string>()
  /** The reason why the function has stalled. */
  fault: string | undefined
  faultKind: FaultKind | undefined
  /** The value that the function has thrown, if that caused the stall. */
  faultError: unknown
  /** Describes the first action of the code whose effect depends on the option rules. */
  releaseDifference: string | undefined
  /** The highest entry that the last run could deliver. */
  horizon = 0
  /** The number of records, including calls that have not been sent. */
  size: number
  /** The run has ended, has stalled or was unloaded. */
  stopped = false

  private readonly verifier: Verifier = new Verifier(this)
  private runnable: (() => void)[] = []
  private head = 0
  /** The open calls that have a waiter. */
  private readonly awaited = new Set<Slot>()
  /** Canceled branches that have not ended. */
  private readonly unwinding = new LazySet<Branch>()
  private serial = 0
  private turns = 0
  private scheduled = false
  private converting = false
  private pauses = 0
  private repeating = false
  private replays: boolean
  private idle: ((ran: boolean) => void) | undefined
  private ran = false
  private watchdog: NodeJS.Timeout | undefined

  /** Takes ownership of calls, which are all records in the order of their ids. */
  constructor(
    readonly config: MachineConfig,
    calls: readonly CallRecord[],
    known: number,
  ) {
    preventUnhandledRejections()
    observeRaces()
    restoreGlobals() // The guards must wrap the original methods.
    if (config.strict) installGuards()
    this.forwardOnly = config.rules === FunctionRules.V0_6
    if (this.forwardOnly) {
      installClock()
      this.clock = new RecordedClock(this)
    }
    this.journal = new Journal(known)
    this.records = new Records(config, calls, this.journal)
    this.matcher = new Matcher(this.records)
    this.outbox = new Outbox(this.records)
    this.trace = config.trace ? new Map() : undefined
    this.size = calls.length
    this.replays = this.records.loaded.length > 0
  }

  /** Reports whether the running code has run before, or belongs to a run that is over. */
  get replaying(): boolean {
    return this.stopped || this.repeating || this.replays
  }

  /** Reports whether run has been called, and the code has not become idle since. */
  get running(): boolean {
    return this.idle !== undefined
  }

  /**
   * Runs the code until it ends, stalls, or waits for a result that is not known, and then calls idle.
   * With a horizon, it repeats an earlier run that could deliver results up to that entry.
   */
  run(idle: (ran: boolean) => void, horizon?: number): void {
    this.idle = idle
    this.ran = this.arrivals.unreported = this.arrivals.holding = false
    this.repeating = horizon !== undefined
    this.horizon = horizon ?? this.journal.known
    this.turn()
  }

  /** Delays the next turn, and therefore the next report, until a promise has resolved. */
  pauseUntil(promise: Promise<unknown>): void {
    this.pauses++
    void promise.then(() => {
      this.pauses--
      this.schedule()
    })
  }

  /** Stops the code. Calls that it still makes never end. */
  unload(): void {
    this.rejections.endTurn()
    this.stopped = true
    this.idle = undefined
    clearTimeout(this.watchdog)
  }

  /** Stops the run. Afterwards, the outbox holds only the operations that must be sent before the stall. */
  stall(reason: string, kind: FaultKind = 'bug', error?: unknown): void {
    if (!this.stopped) {
      const mismatch = kind === 'mismatch' ? reason : this.verifier.verify(false)
      if (mismatch) this.outbox.clear()
      this.outbox.salvage()
      this.fault = mismatch && kind !== 'bug' ? mismatch : reason
      this.faultError = error
      this.faultKind = mismatch && kind !== 'bug' ? 'mismatch' : kind
    }
    this.stopped = true
    this.schedule()
  }

  /** Stalls because of an error. The last effect may have run in a catch or finally block, and only because of it. */
  stallOnBug(error: unknown, reason = reasonOf(error)): void {
    const last = this.path.lastResult?.record
    if (!this.stopped && last?.outcome === Outcome.COMPLETED && !last.cleanup && this.records.reachedEnd) {
      this.outbox.notes.push({ ref: last.ref, kind: CallNote_Kind.CLEANUP })
    }
    this.stall(reason, 'bug', error)
  }

  /**
   * Stalls a forward-only execution if a programming error has ended parallel work, before other code can react to it.
   * In a branch of pawl.race, every error that is not terminal counts, because it would cancel the other branches.
   */
  checkBranchError(error: unknown, inRace = false): void {
    if (!this.forwardOnly || this.cancellation.forced || !(inRace || isProgrammingError(error)) || !isBug(error)) return
    this.stallOnBug(error, `a branch threw an error that is not terminal: ${reasonOf(error)}`)
  }

  /** Stalls with a mismatch although the records fit. Queued registrations are sent, so a cancellation can run them. */
  stallOnAmbiguity(reason: string): void {
    if (this.stopped) return
    this.stall(reason)
    this.faultKind = 'mismatch'
  }

  end(ending: Ending): void {
    if (this.stopped) return
    const mismatch = this.verifier.verify(ending.case === 'return' || ending.case === 'continue')
    if (mismatch) return this.stall(mismatch, 'mismatch')
    this.signals.dropUnread()
    this.outbox.ending = ending
    this.stopped = true
    this.schedule()
  }

  /** Makes a call, or finds its record. The slot of an instant call has already ended. A refused call is no Call. */
  call<T>(call: NewCall, options: CallOptions = {}): Slot<T> {
    const instant = isInstant(call.kind)
    if (this.stopped) return new Slot(this)
    const survivesDrop = call.kind === CallKind.COMPENSATION || call.kind === CallKind.REPLY
    if (!survivesDrop && this.inDroppedBranch()) return this.refuse(new Slot<T>(this))
    if (!instant && currentShield()) call.shielded = true
    if (!instant && this.settlement.stops(call)) return this.settlement.refuse()
    const placeholder = !instant && this.settlement.block<T>()
    if (placeholder) return placeholder
    const slot = new Call<T>(this, call, options)
    this.adopt(slot)
    this.branches.label(slot)
    this.cancellation.checkCall(slot)
    if (!this.match(slot)) return new Slot(this)
    // Steps are too frequent for a stack trace.
    if (this.forwardOnly && !instant && call.kind !== CallKind.STEP && slot.record.unsent) call.location = callingLine()
    const repeated = this.repeatedCalls.add(slot)
    if (repeated) this.stallOnAmbiguity(repeated)
    this.settlement.checkOpenChild(slot)
    this.retries.noteCall(slot)
    if (causesWork(call.kind)) this.signals.noteEffect()
    if (isWait(call.kind)) this.signals.add(slot)
    if (instant) this.finish(slot, false, undefined)
    return slot
  }

  /**
   * Creates a branch. It starts after the branches that can already run, but an agent's tool starts immediately.
   * With an origin, its calls are recorded as calls of that origin.
   */
  spawn<T>(
    body: () => T | PromiseLike<T>,
    { tool = false, alternative = false, origin }: { tool?: boolean; alternative?: boolean; origin?: Origin } = {},
  ): Branch<T> {
    const branch = new Branch<T>(this)
    if (this.stopped) return branch
    if (this.inDroppedBranch()) return this.refuse(branch)
    this.adopt(branch)
    const own = (branch.origin = origin ?? this.branches.openBranch())
    const settle = (failed: boolean, value: unknown) => {
      this.branches.current() // The body may have ended with the outcome of another branch's promise.
      if (failed && !tool) this.checkBranchError(value, alternative)
      if (!origin) this.branches.closeBranch(own)
      // An alternative of a race that has read no result is the default case of a poll, so deferred ones end first.
      const yields = alternative && !failed && !branch.lastRead && this.arrivals.resumeAll()
      if (yields) this.enqueue(() => this.returned(branch, failed, value))
      else this.returned(branch, failed, value)
    }
    const start = bindTrace(async () => {
      try {
        settle(false, await body())
      } catch (error) {
        settle(true, error)
      }
    })
    const context = branch.shield ? new BlockScope(branch, branch.shield, own) : branch
    branch.inTool ||= tool
    if (tool) void scope.run(context, start)
    else this.enqueue(() => branch.canceled || scope.run(context, start))
    return branch
  }

  /** Waits for the slot that ends first. It resolves with the slot's index if selects is set, else with its result. */
  wait(slots: Slot[], selects: boolean): Promise<unknown> {
    return new Promise((resolve, reject) => {
      if (this.stopped) return
      slots = slots.map((slot) => this.retries.resolve(slot))
      const origin = this.branches.current()
      const waiter = { branch: currentBranch(), origin, path: this.path, slots, resolve, reject, selects }
      for (const slot of slots) this.signals.prepareWait(slot)
      for (const slot of slots) noteWait(slot)
      this.arrivals.concurrent?.noteWait(slots)
      const ended = slots.find((slot) => slot.ended > 0 && (selects || !this.arrivals.defers(slot)))
      // Canceled gets a turn of its own, so that the other code of this turn does not become aware of it.
      if (ended && !selects && ended.canceledBy > this.path.awareOf) return this.enqueue(() => this.resume(waiter))
      if (ended) return this.resume(waiter)
      waiter.branch?.waits.add(waiter)
      for (const slot of slots) {
        slot.waiters.push(waiter)
        if (slot instanceof Call) this.awaited.add(slot)
      }
      this.schedule()
    })
  }

  /** Drops an open call or an unread signal, or unwinds a branch. It does nothing if the result is final. */
  cancel(slot: Slot): void {
    if (slot instanceof Branch && slot.owner && this.settlement.postponesCancel(slot)) this.schedule()
    else this.cancelNow(slot)
  }

  /** Like cancel, but never waits for the running effects of a branch. */
  cancelNow(slot: Slot): void {
    if (!slot.owner || this.stopped) return
    if (slot instanceof Branch) {
      if (slot.canceled) return
      slot.canceled = true
      this.unwinding.add(slot)
      // The branch's own waits end last, so that the branches that it owns unwind first.
      const waits = [...slot.waits]
      for (const waiter of waits) this.detach(waiter)
      for (const owned of [...slot.owned].sort((a, b) => b.serial - a.serial)) this.cancelNow(owned)
      for (const waiter of waits) this.enqueue(() => this.unwind(waiter), waiter.path, waiter.origin)
      this.schedule()
    } else if (slot instanceof Call) {
      this.drop(slot.record)
      this.finish(slot, true, new Dropped())
      this.disown(slot)
    }
  }

  /**
   * Drops a call without resuming its waiters. The server cancels an open call, returns a signal to the inbox,
   * lists a completed effect as unconfirmed, and delivers a protocol 1 cancellation again.
   */
  drop(record: CallRecord): void {
    if (record.dropped) return
    const { outcome, kind, slot } = record
    record.dropped = true
    this.repeatedCalls.noteDrop(record)
    this.journal.open.delete(record.ref)
    const completed = outcome === Outcome.COMPLETED && kind !== CallKind.SLEEP
    if (completed || outcome === Outcome.OPEN || outcome === Outcome.CANCELED) this.outbox.drop(record)
    if (slot) for (const set of [this.awaited, this.open, this.orphans]) set.delete(slot)
  }

  /** Ends a slot, and queues its waiters. A signal keeps its owner until the code reads it. */
  finish(slot: Slot, failed: boolean, value: unknown): void {
    slot.ended ||= ++this.serial
    slot.failed = failed
    slot.value = value
    if (failed) slot.onError?.(value)
    slot.onError = undefined
    const isWork = slot instanceof Branch || (slot instanceof Call && isEffect(slot.call.kind))
    if (failed && isWork && slot.waitCount === 0 && findCause(value, StepFailed))
      this.batchFailures.unread.set(slot, value)
    if (failed && findCause(value, Canceled)) slot.canceledBy = this.cancellation.count
    if (slot instanceof Call) {
      if (isEffect(slot.call.kind)) slot.call = { ...slot.call, input: '' } // The arguments may be large.
      if (slot.options.closure) slot.options.closure = undefined
      this.orphans.delete(slot)
      this.open.delete(slot)
      this.retries.noteEnd(slot)
    }
    if (!(slot instanceof Call && holdsSignal(slot.record))) this.disown(slot)
    this.wakeWaiters(slot)
  }

  /** Queues the waiters of a slot that has ended. */
  wakeWaiters(slot: Slot): void {
    this.arrivals.trackEnd(slot)
    for (const waiter of slot.waiters) {
      this.detach(waiter)
      // A cancellation before this turn must still interrupt the waiter.
      const { branch, path, origin } = waiter
      const canceled = branch?.canceled
      this.enqueue(() => (branch?.canceled === canceled ? this.resume(waiter) : this.unwind(waiter)), path, origin)
    }
  }

  /** Queues a turn that continues a path. */
  enqueue(action: () => void, path = this.path, resumed?: Origin): void {
    this.runnable.push(() => {
      const { awareOf, lastResult, badSignal, lateResults, races, idScope } = path
      this.path = { awareOf, lastResult, badSignal, lateResults, races, idScope } // A spread is much slower here.
      this.created = []
      this.branches.beginTurn(resumed)
      action()
    })
    this.schedule()
  }

  /** Replaces the dropped record of a timer or a wait with a new call. */
  callAgain(slot: Call): void {
    this.trace?.delete(slot.record.ref)
    this.add(slot, slot.record.ref + againSuffix)
    this.signals.noteReopened(slot)
  }

  private inDroppedBranch(): boolean {
    const branch = currentBranch()
    return branch?.machine === this && branch.canceled && branch.ended > 0
  }

  private refuse<S extends Slot>(slot: S): S {
    this.finish(slot, true, new Dropped())
    return slot
  }

  /** Gives a call a loaded or a new record. It returns false if the function has stalled instead. */
  private match(slot: Call): boolean {
    let record
    if (this.records.loaded.length > 0) {
      this.verifier.add(slot)
      record = this.matcher.match(slot)
    }
    const { key, strict, conflict } = slot.call
    const refused = key && strict && !conflict && (!record || slot.byPlace) && this.records.findRefused(slot.call)
    if (refused) record = refusedJoin(refused, this.forwardOnly)
    if (typeof record === 'string') {
      this.stall(record, 'mismatch')
      if (record === missingInputs) this.faultKind = 'missing inputs'
    } else if (!record) {
      this.add(slot)
      this.matcher.added(slot.call)
    } else if (slot.corrects) {
      this.add(slot, record.ref + againSuffix, record)
    } else {
      const revoked = record.slot
      this.bind(slot, record)
      this.compensations.matched(slot)
      if (record.outcome === Outcome.DROPPED) this.orphans.add(slot)
      if (revoked) {
        this.add(revoked)
        this.outbox.restoreOrder()
        this.matcher.added(revoked.call, record)
      } else if (record.entry > 0) {
        this.journal.push(record)
      }
    }
    return !this.stopped
  }

  private bind(slot: Call, record: CallRecord): void {
    slot.record = record
    record.slot = slot
    this.arrivals.trackWait(slot)
    if (!isInstant(record.kind)) this.open.add(slot)
    if (isAgentEnd(record)) return // A replay reads this record without making the call.
    if (record.kind !== CallKind.VALUE || record.name !== defaultsName) this.trace?.set(record.ref, { ...slot.call })
  }

  /** Creates the record of a new call, and queues the call. A correction takes the place of the record wrong. */
  private add(slot: Call, ref = this.records.takeRef(slot.call, slot.options.refTag), wrong?: CallRecord): void {
    const { call } = slot
    const { kind, name, digest, compensatedBy } = call
    const instant = isInstant(kind)
    const outcome = instant ? Outcome.COMPLETED : Outcome.OPEN
    const output = instant ? call.input : ''
    const fields = { id: 0, ref, kind, name, digest, outcome, entry: 0, output, reason: '', compensatedBy }
    const record = wrong ? replaceRecord(slot, wrong, fields) : fields
    call.ref = ref
    if (this.cancellation.interrupts(slot)) call.interrupted = true
    if (this.matcher.hasNewField && causesWork(kind)) call.afterNewField = true
    this.orphans.delete(slot)
    this.bind(slot, record)
    if (++this.size > maxRecords) {
      return this.stall(
        `the execution has ${maxRecords} calls, which is the limit; use pawl.continueWith in long loops`,
      )
    }
    if (!instant) this.journal.open.set(ref, record)
    this.outbox.call(call, record)
    this.arrivals.unreported ||= usesInbox(kind)
  }

  private adopt(slot: Slot): void {
    slot.serial = ++this.serial
    this.created.push(slot)
    let owner = currentBranch()
    while (owner?.heir) owner = owner.heir
    if (owner?.machine !== this) return
    slot.owner = owner
    owner.owned.add(slot)
  }

  private disown(slot: Slot): void {
    slot.owner?.owned.delete(slot)
    slot.owner = undefined
    if (slot instanceof Call) this.signals.delete(slot)
  }

  private detach(waiter: Waiter): void {
    waiter.branch?.waits.delete(waiter)
    for (const slot of waiter.slots) {
      slot.waiters = slot.waiters.filter((other) => other !== waiter)
      if (slot.waiters.length === 0) this.awaited.delete(slot)
    }
  }

  private resume({ branch, origin, slots, selects, resolve, reject }: Waiter): void {
    const first = slots.reduce((a, b) => (b.ended > 0 && (a.ended === 0 || b.ended < a.ended) ? b : a))
    inheritRaces(first)
    this.branches.receive(origin, first, selects)
    if (!hasLost(first)) this.read(first)
    if (!hasLost(first)) this.arrivals.trackRead(first, branch)
    if (!selects) this.path.awareOf = Math.max(this.path.awareOf, first.canceledBy)
    if (first.canceledBy > 0 && !selects) this.collectedErrors.noteRead(first)
    if (first.failed) this.batchFailures.unread.delete(first)
    if (first.canceledBy > 0) this.rejections.watchTurn()
    this.rejections.watchFailure(first.value)
    if (selects) resolve(slots.indexOf(first))
    else if (first.failed) reject(first.value)
    else resolve(first.value)
  }

  /** Notes that the current path receives the result of a slot. */
  private read(slot: Slot): void {
    this.disown(slot)
    if (!(slot instanceof Call)) return
    if (holdsSignal(slot.record)) this.clock?.advance(slot.record)
    if (holdsSignal(slot.record)) this.lostSignals.noteRead(slot)
    if (holdsSignal(slot.record) && !slot.failed) {
      this.acceptance.noteRead(slot)
      slot.options.onRead?.()
    }
    if (slot.value instanceof BadSignal) this.signals.noteBad(slot, slot.value)
    if (slot.record.keepsSignal) this.signals.noteTimeout(slot)
    if (!isEffect(slot.call.kind) || slot.record.dropped) return
    this.path.lastResult = slot
    this.settlement.read(slot)
  }

  /** Ends a wait of a canceled branch. A cancellation of the execution does not interrupt its clean-up calls. */
  private unwind(waiter: Waiter): void {
    this.path.awareOf = this.cancellation.count
    this.signals.noteInterrupted(waiter.slots)
    waiter.reject(new Dropped())
  }

  private returned(branch: Branch, failed: boolean, value: unknown): void {
    branch.returned = true
    if (branch.canceled || this.stopped) this.schedule()
    else this.exit(branch, failed, value)
    if (branch.canceledBy > 0) this.rejections.addBranch(branch)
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
    this.lostSignals.noteBranchEnd(branch)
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
    if (!idle || this.scheduled || ((this.converting || this.pauses > 0) && !this.stopped)) return
    clearTimeout(this.watchdog)
    this.watchdog = undefined
    if (this.rejections.endTurn()) return this.schedule()
    const { observer } = this.config
    if (!this.stopped && (observer ? observer.during(this, () => this.act()) : this.act())) {
      this.ran = true
      return this.schedule()
    }
    if (this.watchdog) return // A native timer must fire first.
    if (!this.stopped && !this.waitsForCall) {
      const { cancellation } = this
      this.watchdog = cancellation.requested
        ? setTimeout(() => cancellation.halt(), canceledBlockMillis)
        : setTimeout(() => this.stall(blocked), blockMillis)
      return
    }
    const mismatch = !this.stopped && this.verifier.verify(false)
    if (mismatch) return this.stall(mismatch, 'mismatch')
    const lostSignal = !this.stopped && this.lostSignals.check()
    if (lostSignal) return this.stall(lostSignal)
    if (!this.stopped) this.signals.releaseLostWaits()
    if (!this.stopped) this.retries.dropLosers()
    this.replays = this.repeating = false
    this.arrivals.caughtUp = true
    this.idle = undefined
    idle(this.ran)
  }

  /** Reports whether the run must become idle instead of delivering the next result. */
  protected get paused(): boolean {
    return this.config.stopAt?.slot !== undefined
  }

  private get waitsForCall(): boolean {
    return this.awaited.size > 0 || this.settlement.waiting || this.batchScheduler.pending || this.arrivals.pending
  }

  /** Lets some code run, and reports whether there was any. It delivers a result only when all code waits. */
  private act(): boolean {
    while (this.head === this.runnable.length) {
      this.runnable = []
      this.head = 0
      this.signals.abandonInterrupted()
      if (this.endUnwound() || this.settlement.proceed()) continue
      if (!this.waitsForCall) return false
      const timer = this.timers.check()
      if (typeof timer === 'string') this.stall(timer)
      else if (timer > 0) this.watchdog = setTimeout(() => this.schedule(), timer)
      if (timer) return false
      if (this.stopped || this.paused) return false
      this.signals.reopenResumed()
      this.arrivals.orderMessages()
      if (this.arrivals.holding) return false
      if (!(this.arrivals.resumeDeferred() || this.batchScheduler.proceed() || this.deliver() || this.reopen()))
        return false
      this.ran = true
      if (this.converting || this.stopped) return true
    }
    this.runnable[this.head++]?.()
    return true
  }

  private deliver(): boolean {
    const record = this.journal.next(this.horizon)
    if (!record) return false
    const { slot } = record
    this.branches.position = Math.max(this.branches.position, deliveryEntry(record))
    // A message advances the clock only when it is read, because an unread one can return to the inbox.
    if (!holdsSignal(record)) this.clock?.advance(record)
    this.arrivals.trackDelivery(record)
    this.branches.beginTurn(slot?.origin)
    if (record.refused) this.stallOnAmbiguity(refusedJoin(record, this.forwardOnly))
    if (!slot) this.cancellation.deliver(record)
    if (!slot || record.refused || slot.ended > 0 || this.settlement.withholds(slot)) return true
    this.matcher.delivered(record)
    if (record.sameAs) this.possibleRepeats.claimed.add(record.sameAs)
    this.replays &&= !this.records.reachedNewest
    this.compensations.delivered(slot)
    this.settlement.delivered(slot)
    this.repeatedCalls.delivered(slot)
    const finish = (failed: boolean, value: unknown) => {
      this.converting = false
      if (value instanceof RenamedField) return this.stall(value.message, 'mismatch')
      if (value instanceof Mismatch) {
        return record.unvalidated ? this.acceptance.reject(slot, value.cause) : this.stall(value.message, 'mismatch')
      }
      this.acceptance.accept(slot)
      if (failed) this.batchFailures.noteFailure(value, record.entry)
      this.finish(slot, failed, isCanceled(value) ? this.cancellation.errorFor(slot, value) : value)
    }
    try {
      const value = slot.options.convert?.(record)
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
   * change of its code. A timer, or a wait for a signal or a request, is made again. An effect stalls because it may
   * have happened, and a callback stalls because its URLs have expired.
   */
  protected reopen(): boolean {
    for (const slot of this.orphans) {
      const { call, record } = slot
      if (slot.waiters.length === 0 || (this.settlement.draining && !slot.shield?.running)) continue
      if (this.retries.resolve(slot) !== slot) continue
      const busy = this.journal.open.size + this.journal.undelivered.length > 0
      if (busy && mayHaveLost(slot) && !isWronglyClaimed(slot)) continue
      if (isEffect(call.kind) || call.kind === CallKind.CALLBACK) {
        if (mayLoseAgain(this)) continue
        const advice = `restore the earlier code, or ${this.forwardOnly ? 'cancel the execution' : 'rerun from that call'}`
        this.stall(`the function waits for ${record.ref}, but an earlier run dropped that call; ${advice}`, 'mismatch')
        return true
      }
      this.callAgain(slot)
      return true
    }
    return false
  }
}

export const blocked =
  `the function blocked for ${blockMillis / 1000}s outside a step; ` +
  'it awaits a promise that does not come from Pawl, so move I/O and timers into a step. ' +
  'Do not share a lock or a limiter such as p-limit between executions, because a suspended function never releases it'
