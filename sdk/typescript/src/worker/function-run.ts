import { Activation, type History } from '../activation.js'
import { describeError, traceOf, withTraceOf } from '../errors.js'
import { CallKind, FunctionRules, type RecordedCall, RecordedCall_Outcome as Outcome } from '../gen/function_pb.js'
import { type Advance, handBack, type Page, type RunEvent, type Task, type Verdict } from '../work-stream/messages.js'
import { difference } from '../replay/comparison.js'
import type { CallRecord } from '../replay/journal.js'
import { entityRef } from '../replay/records.js'
import { PawlError } from '../rpc/error.js'
import { type Feature, requireFeature } from '../rpc/features.js'
import { withNamespaceFlag } from '../rpc/namespace.js'
import { isForwardOnly, rulesOf, type Spec } from '../spec.js'
import type { Dispatcher } from './dispatcher.js'
import type { StepRun } from './step-run.js'

// A waiting function stays loaded for keepFactor times the duration of its replay, within these limits.
const keepFactor = 100
const minKeepMillis = 1000
const maxKeepMillis = 60_000
/** How long a function waits for the push of a missing result before it reads the result. */
const gapMillis = 20

/** Describes a function that cannot continue until its code is fixed. The `onStall` hook of a worker receives it. */
export interface Stall {
  /** The id of the stalled execution. */
  executionId: string
  /** The name of the function. */
  function: string
  /** The version of the function. */
  version: number
  /** The reason that the cluster records. */
  message: string
  /** The thrown value. It is undefined if the SDK found the problem, such as a replay that makes other calls. */
  error: unknown
}

interface StepEnd {
  step: StepRun
  verdict: Verdict
}

/** The pages of one read. */
interface Reading {
  aboveEntry: number
  /** The read asks for the recorded arguments. */
  inputs: boolean
  known?: number
  rules?: FunctionRules | undefined
  beganMillis?: bigint | undefined
  calls: RecordedCall[]
}

/**
 * Drives one leased function. It reads the records, runs the code and sends the calls. It has at most one
 * unanswered request, and the code does not run meanwhile.
 */
export class FunctionRun {
  /** The slots that the function holds, besides those of its running steps. */
  slots = 1
  over = false
  /** The dispatcher will call proceed in its next tick. */
  woken = false
  private code: Activation | undefined
  /** The run that the next replay is compared with. */
  private earlier: Activation | undefined
  private running = false
  private advance: Advance | undefined
  private reading: Reading | undefined
  private pushes: Page[] = []
  /** Local steps that run, by reference name. */
  private readonly steps = new Map<string, StepRun>()
  private ended: StepEnd[] = []
  /** The result that the code has used, but the server has not confirmed. */
  private done: (StepEnd & { output: string }) | undefined
  /** The highest entry that the server has mentioned. */
  private reported = 0
  private stale = false
  private lost = false
  private evicted = false
  private triedToSuspend = false
  /** Code has run since the last eager replay. */
  private unchecked = false
  private readonly began = performance.now()
  private keep: number | undefined
  private gapSince: number | undefined
  private idleSince: number | undefined
  private timer: NodeJS.Timeout | undefined

  constructor(
    private readonly dispatcher: Dispatcher,
    readonly task: Task,
    private readonly target: Spec,
  ) {}

  /** The loaded code, unless it has stalled. */
  get activation(): Activation | undefined {
    return this.code?.fault === undefined ? this.code : undefined
  }

  start(): void {
    const { replay, entityState } = this.task
    if (replay) return this.read(0, 0)
    const delay = entityState && this.dispatcher.options.hooks.beforeMethod?.(this.target.name)
    // The hook may add a cancellation record, so the records are read afterwards.
    if (delay) void delay.then(() => this.over || this.read(0, 0))
    else this.load(entityState ? [entityRecord(entityState)] : [], 0)
  }

  handle(event: RunEvent): void {
    if (event.type === 'push') this.pushes.push(event.page)
    else if (event.type === 'page') this.receivePage(event.page)
    else if (event.type === 'advanced') this.advanced(event)
    else if (event.type === 'rejected') this.rejected(event.stale, event.message)
    else this.lost = true
    this.wake()
  }

  /** Takes the result of a local step, and its slot. */
  stepEnded(step: StepRun, verdict: Verdict): void {
    this.slots++
    this.steps.delete(step.task.ref)
    this.ended.push({ step, verdict })
    this.wake()
  }

  /** Makes the function read the results that it may have missed. */
  markStale(): void {
    this.stale = true
    this.wake()
  }

  /** Makes the function give up its lease. */
  evict(): void {
    this.evicted = true
    this.wake()
  }

  /** Unloads the function, and reports the results that it has not reported. Running steps report themselves. */
  close(verdict?: Verdict): void {
    if (this.over) return
    this.over = true
    clearTimeout(this.timer)
    this.code?.unload()
    for (const { step, verdict } of this.done ? [this.done, ...this.ended] : this.ended) {
      this.dispatcher.report(step, verdict)
    }
    this.code = this.earlier = undefined
    this.dispatcher.closed(this, verdict)
  }

  private readonly wake = () => this.dispatcher.schedule(this)

  /** Handles the events so far. It runs the code as far as possible, and sends the next request. */
  proceed(): void {
    const { code } = this
    const waiting = this.advance !== undefined || this.reading !== undefined
    // The answer to a request may still lease steps to this worker.
    if (this.lost && !waiting) this.close()
    if (this.over || this.running || !code) return
    this.takeResults(code)
    if (waiting) return
    if (this.triedToSuspend) return this.close(handBack)
    if (code.fault !== undefined || code.outbox.pending || (this.unchecked && !this.done)) return this.decide(code)
    this.runCode(code, (ran) => {
      this.keep ??= this.keepMillis()
      if (ran) {
        this.idleSince = undefined
        this.unchecked = this.dispatcher.options.hooks.eagerReplay ?? false
      }
      this.unchecked &&= !code.arrivals.holding // A replay would not stop at the same point.
      this.dispatcher.warnOfCode(code)
      this.notifySteps(code)
      this.decide(code)
      if (this.lost || this.pushes.length + this.ended.length > 0) this.wake()
    })
  }

  /** Runs the code until it waits. The function keeps its lease meanwhile, because its own code may block the loop. */
  private runCode(code: Activation, idle: (ran: boolean) => void, horizon?: number): void {
    const { claims, activeFunctions } = this.dispatcher
    if (!claims.claim(this.task.handle)) return // An event will close the function.
    this.running = true
    activeFunctions.add(this)
    code.run((ran) => {
      this.running = false
      activeFunctions.delete(this)
      claims.rest(this.task.handle)
      idle(ran)
    }, horizon)
  }

  /**
   * Adds pushed results, and reports the local steps that have ended. If no other result can come first, a
   * successful step goes to the code at once, and to the server together with the next calls.
   */
  private takeResults({ journal, outbox, fault }: Activation): void {
    for (const { calls, entries } of this.pushes.splice(0)) {
      journal.update(calls)
      this.reported = Math.max(this.reported, entries)
      this.stale ||= calls.length === 0 && entries > journal.known // A large result is not pushed.
    }
    for (const { step, verdict } of this.ended.splice(0)) {
      const alone =
        !this.advance &&
        !this.reading &&
        !this.done &&
        !outbox.pending &&
        fault === undefined &&
        this.reported <= journal.known
      if (alone && !step.lost && verdict.case === 'complete' && journal.complete(step.task.ref, verdict.value.output)) {
        this.done = { step, verdict, output: verdict.value.output }
      } else {
        this.dispatcher.report(step, verdict)
      }
    }
  }

  private keepMillis(): number {
    const replay = this.task.replay ? performance.now() - this.began : 0
    const keep = Math.min(Math.max(keepFactor * replay, minKeepMillis), maxKeepMillis)
    return this.dispatcher.options.hooks.keepMillis ?? keep
  }

  private decide(code: Activation): void {
    if (code.fault !== undefined) this.handleFault(code, code.fault)
    else if (code.outbox.pending || this.done) this.send(code, false)
    else if (this.unchecked && !this.evicted) this.reload(code)
    else this.idle(code)
  }

  /** Sends the registrations and notes of a run that cannot continue, and then gives up the lease. */
  private handleFault(code: Activation, reason: string): void {
    if (code.outbox.pending) return this.send(code, false)
    if (code.faultKind === 'missing inputs') this.dispatcher.needsInputs.add(this.task.type)
    if (code.faultKind === 'reload' || code.faultKind === 'missing inputs') return this.close(handBack)
    if (code.faultKind !== 'rejected signal') return this.stall(reason, code.faultKind === 'mismatch', code.faultError)
    this.dispatcher.warn(`execution ${this.task.executionId}: ${withTraceOf(reason, code.faultError)}`)
    this.close(handBack)
  }

  /** Passes a cancellation to the local steps, which would otherwise see it only at their next renewal. */
  private notifySteps({ cancellation, journal }: Activation): void {
    if (!cancellation.requested) return
    for (const [ref, step] of this.steps) {
      const slot = journal.open.get(ref)?.slot
      if (slot && cancellation.interrupts(slot)) step.requestCancel()
    }
  }

  /** Handles a function that waits and has nothing to send. */
  private idle(code: Activation): void {
    const { journal } = code
    const gap = this.reported > journal.known
    const now = performance.now()
    clearTimeout(this.timer)
    this.gapSince = gap ? (this.gapSince ?? now) : undefined
    if (this.evicted) {
      return gap || code.horizon < journal.known ? this.close(handBack) : this.send(code, true)
    }
    if (this.stale || now - (this.gapSince ?? now) >= gapMillis) return this.read(journal.readFrom(), journal.known)
    if (this.gapSince !== undefined) {
      this.timer = setTimeout(this.wake, Math.ceil(this.gapSince + gapMillis - now))
    } else if (this.steps.size + this.ended.length === 0) {
      const left = (this.idleSince ??= now) + (this.keep ?? 0) - now
      if (left <= 0 || this.sleepsLong(code)) return this.send(code, true)
      this.timer = setTimeout(this.wake, Math.ceil(left))
    }
    this.dispatcher.rest(this, this.steps.size === 0)
  }

  /** Reports whether the function waits only for timers that are longer than the keep time. */
  private sleepsLong({ journal }: Activation): boolean {
    for (const { slot } of journal.open.values()) {
      const call = slot?.call
      if (call?.kind !== CallKind.SLEEP || call.interrupted) return false
      const millis = call.until ? Number(call.until.seconds) * 1000 - this.dispatcher.now() : Number(call.millis)
      if (millis <= (this.keep ?? 0)) return false
    }
    return journal.open.size > 0
  }

  /** Sends the next calls. It also suspends a function that would be suspended immediately afterwards. */
  private send(code: Activation, suspend: boolean): void {
    const { journal, outbox } = code
    const { done, dispatcher } = this
    const { strict, rules } = this.target
    const { features } = dispatcher.connection
    const feature =
      (strict || rules === '0.3') && !features.includes('repairs') ? 'repairs' : outbox.missingFeature(features)
    if (feature) return void this.awaitFeature(feature)
    // A result that has arrived since the last run is not known to the code.
    const advance = outbox.take(code.horizon, done && { handle: done.step.task.handle, output: done.output })
    advance.partial ||= code.arrivals.holding
    advance.strict = code.config.strict
    advance.rules = code.reportsForwardOnly ? FunctionRules.V0_6 : rulesOf(this.target)
    advance.clockMillis = code.clock?.takeForReport()
    advance.codeOrder = this.target.messageOrder === 'code'
    for (const { inline, name, domain } of advance.calls) {
      if (!inline || domain || dispatcher.catalog.queues.has(name)) continue
      const advice = 'declare it before the worker starts, and include it in the serve option'
      dispatcher.warn(`${this.target.name} calls the inline step ${name}, which this worker does not serve; ${advice}`)
    }
    const servable = ({ kind, name, ref, interrupted, mayRepeat, domain, inline }: Advance['calls'][number]) =>
      kind === CallKind.STEP &&
      !interrupted &&
      !mayRepeat &&
      !domain &&
      !(inline && dispatcher.options.hooks.replayClosures) &&
      dispatcher.catalog.queues.get(name)?.kind === 'step' &&
      journal.open.has(ref)
    const locals = outbox.ending || this.evicted ? [] : advance.calls.filter(servable)
    const busy =
      locals.length + this.steps.size + this.ended.length + advance.interrupts.length > 0 ||
      advance.partial ||
      outbox.pending ||
      this.unchecked
    if (!busy && journal.open.size > 0 && this.reported <= journal.known && code.horizon === journal.known) {
      suspend ||= this.keep === 0 || this.sleepsLong(code)
    }
    if (suspend && !advance.partial) {
      advance.ending = { case: 'suspend', value: {} }
      this.triedToSuspend = this.evicted
    }
    const slots = dispatcher.reserve(this, locals.length, advance.done !== undefined)
    for (const call of locals.slice(0, slots)) call.local = true
    this.advance = advance
    dispatcher.send({ type: 'advance', handle: this.task.handle, advance })
  }

  /** Delays the next report until the cluster is known to support it. An older node would ignore its new fields. */
  private async awaitFeature(feature: Feature): Promise<void> {
    this.running = true
    try {
      await requireFeature(this.dispatcher.connection, feature)
      this.running = false
      this.wake()
    } catch (error) {
      if (!this.over && error instanceof PawlError && !error.temporary) this.stall(error.message)
      else this.close(handBack)
    }
  }

  private advanced({ entries, released, receipts }: Extract<RunEvent, { type: 'advanced' }>): void {
    const { calls = [], drops = [] } = this.advance ?? {}
    this.advance = this.done = undefined
    if (this.code) this.code.arrivals.reported = entries
    this.reported = Math.max(this.reported, entries)
    for (const [i, { id, local }] of receipts.entries()) {
      const call = calls[i]
      const record = call && this.code?.journal.open.get(call.ref)
      if (record) record.id = id
      if (!call || !local) continue
      const { executionId, tracestate, context } = this.task
      const traceparent = local.traceparent || this.task.traceparent
      const { name: type, ref, input } = call
      const { handle, taskId, lease, idempotencyKey } = local
      // In Node.js 20, a literal that adds properties after a spread is more than ten times slower.
      const task = {
        handle,
        taskId,
        lease,
        idempotencyKey,
        executionId,
        type,
        ref,
        input,
        retry: 0,
        replay: false,
        step: true,
        rules: this.code?.config.rules,
        traceparent,
        tracestate,
        context,
      }
      this.slots--
      this.steps.set(ref, this.dispatcher.startLocal(task, this, record?.slot?.options.closure))
    }
    if (!released) {
      for (const ref of drops) this.steps.get(ref)?.drop()
      return
    }
    // The steps of a paused or suspended function keep their leases, and the others do not.
    for (const { task } of this.steps.values()) this.dispatcher.send({ type: 'renew', handle: task.handle })
    this.close()
  }

  private rejected(stale: boolean, message: string): void {
    // The step's lease or its entry may be the problem. Any other problem recurs in the next replay.
    if (this.advance?.done) this.close(handBack)
    else if (stale) this.close()
    else this.stall(`the cluster rejected the function's calls: ${message}`)
  }

  private read(from: number, aboveEntry: number): void {
    this.stale = false
    this.gapSince = undefined
    this.reported = 0
    const { needsInputs, options } = this.dispatcher
    // An eager replay is compared with the previous run, so it must not stop for missing arguments.
    const inputs = !this.code && (needsInputs.has(this.task.type) || options.hooks.eagerReplay === true)
    this.reading = { aboveEntry, inputs, calls: [] }
    this.dispatcher.reserve(this, 0)
    this.dispatcher.send({ type: 'read', handle: this.task.handle, from, aboveEntry, inputs })
  }

  private receivePage({ entries, calls, next, rules, beganMillis, codeOrder }: Page): void {
    const { reading, code, earlier } = this
    if (!reading) return
    const known = (reading.known ??= entries)
    this.reported = Math.max(this.reported, entries)
    reading.rules ||= rules
    reading.beganMillis ||= beganMillis
    for (const call of calls) reading.calls.push(call)
    if (next !== 0) {
      return this.dispatcher.send({
        type: 'read',
        handle: this.task.handle,
        from: next,
        aboveEntry: reading.aboveEntry,
        inputs: reading.inputs,
      })
    }
    this.reading = undefined
    if (code) {
      code.journal.update(reading.calls)
      code.journal.confirm(known)
    } else if (earlier && (reading.calls.length < earlier.size || known < earlier.journal.known)) {
      this.close(handBack) // The node lags behind this worker's reports. It has them all at the next lease.
    } else {
      this.load(
        reading.calls,
        known,
        { rules: reading.rules, beganMillis: reading.beganMillis, codeOrder },
        !reading.inputs,
      )
    }
  }

  private load(
    calls: CallRecord[],
    known: number,
    stored: Pick<History, 'rules' | 'beganMillis' | 'codeOrder'> = {},
    lacksInputs = false,
  ): void {
    const { beganMillis, codeOrder } = stored
    // Classic code still selects among the classic rules in a round that has no records.
    const followsLease = this.task.rules === FunctionRules.V0_6 || isForwardOnly(this.target)
    const rules = stored.rules || (followsLease ? this.task.rules : undefined)
    const { catalog, options, warn, now } = this.dispatcher
    const { executionId, input, valueSeed, context } = this.task
    const { earlier } = this
    const changed = (ref: string) =>
      warn(`call ${ref} of execution ${executionId} has other arguments than its record; using the recorded result`)
    const { checkReplay: trace, observer } = options.hooks
    const { declares, declaresStrict } = catalog
    const config = { declares, declaresStrict, changed: earlier ? undefined : changed, trace, now, wake: this.wake }
    const history = {
      executionId,
      input,
      calls,
      known,
      rules,
      beganMillis,
      codeOrder,
      valueSeed,
      context,
      traceContext: this.task,
      fieldOrigins: this.task.fieldOrigins,
    }
    const code = (this.code = new Activation(
      this.target,
      history,
      { ...config, observer, lacksInputs },
      options.logger,
    ))
    if (!earlier) return
    // Replay up to the point at which the earlier run was unloaded, and compare the two runs.
    this.earlier = undefined
    const compare = () => {
      const problem = code.fault ?? (trace ? difference(code, earlier) : undefined)
      if (problem && trace) this.stall(`the function is not deterministic: ${problem}`)
      else this.wake()
    }
    this.runCode(code, compare, earlier.horizon)
  }

  private reload(code: Activation): void {
    code.unload()
    this.earlier = code
    this.code = undefined
    this.unchecked = false
    this.read(0, 0)
  }

  /** Fails the function's attempt, so that the cluster dispatches the function again after a delay. */
  private stall(problem: string, codeMismatch = false, error?: unknown): void {
    const { executionId, retry, type } = this.task
    const { warn, options, connection } = this.dispatcher
    const reason = withNamespaceFlag(problem, connection.settings.namespace)
    const details = withTraceOf(reason, error)
    warn(`function stalled: ${type}, execution ${executionId}, attempt ${retry + 1}: ${details}`)
    options.hooks.stalled?.(executionId, details)
    this.close({ case: 'fail', value: { reason, codeMismatch, output: describeError(error ?? reason) } })
    Promise.resolve({ executionId, function: this.target.name, version: this.target.version, message: reason, error })
      .then(options.onStall)
      .catch((thrown: unknown) => warn(`onStall failed: ${traceOf(thrown)}`))
  }
}

/** Returns the record that a read would return for the state in a method's lease. */
function entityRecord(output: string): CallRecord {
  const call = { id: 0, ref: entityRef, name: entityRef, kind: CallKind.VALUE, digest: 0n }
  return { ...call, outcome: Outcome.COMPLETED, entry: 0, output, reason: '' }
}
