import type { Activation } from '../activation.js'
import { systemTime } from '../replay/recorded-clock.js'
import type { Claims } from '../work-stream/claims.js'
import {
  type Command,
  type Commands,
  lateMillis,
  handBack,
  type WorkStreamEvent,
  type Task,
  type Verdict,
} from '../work-stream/messages.js'
import { type Logger, warner, warnOnce } from '../log.js'
import { type Closure, scope } from '../replay/branch.js'
import type { Observer } from '../replay/observer.js'
import type { Connection } from '../rpc/connection.js'
import type { Catalog, Spec } from '../spec.js'
import { FunctionRun, type Stall } from './function-run.js'
import type { Middleware } from './middleware.js'
import { PauseDetector } from './pauses.js'
import { replayRef } from './replay-task.js'
import { StepRun } from './step-run.js'

/** The number of dispatched tasks that a worker can hold, including waiting functions. */
export const maxLeases = 1000

/** Options for tests. The test kit sets them. */
export interface TestHooks {
  /** Unload and replay a function after every result. */
  eagerReplay?: boolean
  /** With eagerReplay, stall if a replay makes other calls than the previous run. */
  checkReplay?: boolean
  /** Find the closure of each inline step by a separate replay, which exposes closures that change variables. */
  replayClosures?: boolean
  /** How long a waiting function stays loaded. */
  keepMillis?: number
  /** Bodies that replace those of the declared steps and functions, by queue. */
  mocks?: ReadonlyMap<string, Spec['body']>
  /** Runs the body of each step, so that the test kit can inject faults. */
  runStep?: (step: StepRun, body: () => unknown) => unknown
  /** Delays the first run of each method, so that the test kit can cancel its caller. It must not reject. */
  beforeMethod?: (name: string) => Promise<void> | undefined
  /** Called after the body of a step has ended, and before its result is reported. */
  stepEnded?: (step: string, completed: boolean) => void
  stalled?: (executionId: string, reason: string) => void
  /** @internal Warns of non-deterministic function code. */
  observer?: Observer
}

export interface DispatcherOptions {
  concurrency: number
  logger: Logger
  hooks: TestHooks
  middleware: readonly Middleware[]
  resources: ReadonlyMap<object, unknown>
  stepDomain?: string | undefined
  onStall?: ((stall: Stall) => unknown) | undefined
}

/**
 * Runs the tasks of a work stream on the main thread, within the worker's concurrency.
 *
 * A function holds one slot from its dispatch until it waits. It lends the slot to its local step, and gets it
 * back when the step ends, so a sequence of steps stays local even when the worker is full.
 */
export class Dispatcher {
  readonly warn: (message: string) => void
  /** The steps whose bodies have not ended, with or without a lease. */
  readonly runningSteps = new Set<StepRun>()
  /** Counts the advances of functions and the outcomes of steps. */
  progress = 0
  /** The functions whose code has begun a turn, and has not reached its next wait. */
  readonly activeFunctions = new Set<FunctionRun>()
  /** The queues of the functions whose replays read the recorded arguments, because one replay has needed them. */
  readonly needsInputs = new Set<string>()
  private readonly runs = new Map<number, FunctionRun>()
  private readonly steps = new Map<number, StepRun>()
  /** Tasks that arrived after local steps had taken their slots. */
  private readonly backlog = new Map<number, Task>()
  /** When each task entered the backlog. */
  private readonly arrivals = new WeakMap<Task, number>()
  /** The functions that wait without a local step, oldest first. */
  private readonly waiting = new Set<FunctionRun>()
  /** The functions that proceed in the next tick. */
  private readonly woken: FunctionRun[] = []
  private readonly pauses = new PauseDetector()
  /** Steps that start when a renewal has confirmed their lease. */
  private readonly unconfirmed = new Set<StepRun>()
  /** Steps that start after the next flush, because they could block a function in the middle of its code. */
  private readonly postponed: (() => void)[] = []
  /** The handles of steps whose leases need such a confirmation. */
  private readonly late = new Set<number>()
  /** The keys of the warnings that warnOnce has logged. */
  private readonly warned = new Set<string>()
  private commands: Command[] = []
  private skippedMillis = 0
  private busy = 0
  /** Step results, which keep a slot until they are acknowledged. busy does not include them. */
  private results = 0
  private received = 0
  private sentCapacity = 0
  private ticking = false
  private flushing = false
  private leaving = false
  private killed = false

  constructor(
    readonly catalog: Catalog,
    readonly connection: Connection,
    readonly options: DispatcherOptions,
    readonly claims: Claims,
    private readonly post: (commands: Commands) => void,
  ) {
    this.warn = warner(options.logger)
    this.flushSoon()
  }

  /** Returns the local time plus the time that a test cluster has skipped. */
  readonly now = (): number => systemTime() + this.skippedMillis

  /** No slot is in use. A waiting function uses none. */
  get idle(): boolean {
    return this.busy + this.results === 0
  }

  handle(event: WorkStreamEvent): void {
    if (this.killed) return
    if (event.type === 'advanced') this.progress++
    if (event.type === 'task') {
      this.received++
      this.backlog.set(event.task.handle, event.task)
      this.release(0)
      if (this.backlog.size > 0) this.arrivals.set(event.task, performance.now())
    } else if (event.type === 'acknowledged') {
      this.results--
      if (this.backlog.size > 0) this.release(0)
    } else if (event.type === 'ping') {
      this.send({ type: 'pong' })
    } else if (event.type === 'returned') {
      this.returned(event.handle)
    } else if (event.type === 'late') {
      this.late.add(event.handle)
    } else if (event.type === 'stale') {
      for (const run of this.runs.values()) run.markStale()
    } else if (event.type === 'skipped') {
      this.skippedMillis = event.millis
    } else if (event.type === 'warning') {
      this.warn(event.message)
    } else if (event.type === 'callWarning') {
      warnOnce(this.options.logger, event.message)
    } else if (event.type === 'renewed') {
      const step = this.steps.get(event.handle)
      if (event.cancelRequested) step?.requestCancel()
      if (event.dropped) step?.drop()
      if (!step || !this.unconfirmed.delete(step)) return
      if (event.dropped) this.stepEnded(step, handBack)
      else this.startStep(step, true)
    } else if ('handle' in event) {
      const { handle } = event
      const run = this.runs.get(handle)
      if (run) run.handle(event)
      else if (event.type === 'page' || event.type === 'rejected') this.steps.get(handle)?.search?.receive?.(event)
      else if (event.type === 'advanced') this.returnLeases(event.receipts)
      else if (event.type === 'lost' && this.backlog.delete(handle))
        this.send({ type: 'release', handle, verdict: undefined })
      else if (event.type === 'lost') this.loseStep(handle)
    }
  }

  /** Returns the backlog and all tasks that arrive from now on, and evicts the functions. */
  leave(): void {
    this.leaving = true
    this.send({ type: 'leave' })
    this.release(0)
    for (const run of this.runs.values()) run.evict()
  }

  /** Aborts the running steps, and returns the remaining functions to their queues. */
  interrupt(): void {
    for (const step of this.steps.values()) step.interrupt()
    for (const run of this.runs.values()) run.close(handBack)
  }

  /** Stops at once. Nothing more is started or sent. */
  kill(): void {
    this.killed = true
    this.pauses.close()
    this.backlog.clear()
    for (const run of this.runs.values()) run.close()
    for (const step of this.steps.values()) step.lose()
  }

  send(command: Command): void {
    if (command.type === 'release') this.late.delete(command.handle)
    this.commands.push(command)
    this.flushSoon()
  }

  /** Logs each problem in the code of a function once. */
  warnOfCode({ target, rulesWarning, orderWarning, continueWarning, warnings }: Activation): void {
    if (continueWarning) this.warnOnce(continueWarning, continueWarning)
    if (rulesWarning) this.warnOnce(target.name, rulesWarning)
    if (orderWarning) this.warnOnce(`${target.name} message order`, orderWarning)
    for (const warning of warnings) this.warnOnce(warning, `${target.name}: ${warning}`)
  }

  private warnOnce(key: string, warning: string): void {
    if (!this.warned.has(key)) this.warn(warning)
    this.warned.add(key)
  }

  /** Makes a function proceed, after the other events of the same message. */
  schedule(run: FunctionRun): void {
    if (!run.woken) this.woken.push(run)
    run.woken = true
    if (this.ticking) return
    this.ticking = true
    process.nextTick(this.tick)
  }

  /** Gives a function slots for its next local steps, and returns their number. */
  reserve(run: FunctionRun, wanted: number, hasResult = false): number {
    this.waiting.delete(run)
    const available = this.leaving || this.backlog.size > 0 ? 0 : Math.max(run.slots + this.freeSlots(), 0)
    const own = Math.min(run.slots, 1)
    const slots = Math.min(Math.max(wanted, own), available)
    this.setSlots(run, hasResult ? Math.max(slots, own) : slots) // A step's result keeps its slot.
    return slots
  }

  /** Frees the spare slots of a function. If too many functions wait, it evicts the one that has waited longest. */
  rest(run: FunctionRun, waits: boolean): void {
    this.setSlots(run, 0)
    if (waits) this.waiting.add(run)
    if (this.waiting.size <= Math.max(maxLeases - this.options.concurrency, maxLeases / 2)) return
    for (const oldest of this.waiting) {
      this.waiting.delete(oldest)
      return oldest.evict()
    }
  }

  /** Runs a step that was leased to a function, in one of that function's slots. */
  startLocal(task: Task, caller: FunctionRun, closure?: Closure): StepRun {
    const step = new StepRun(this, task, this.catalog.queues.get(task.type) as Spec, caller, closure)
    this.startStep(step)
    return step
  }

  /** Returns the newest run of an execution's function, if this worker has one. */
  loadedFunction(executionId: string): FunctionRun | undefined {
    return [...this.runs.values()].findLast(({ task }) => task.executionId === executionId)
  }

  stepEnded(step: StepRun, verdict: Verdict): void {
    this.steps.delete(step.task.handle)
    if (!this.killed) this.options.hooks.stepEnded?.(step.task.type, verdict.case === 'complete')
    if (step.caller && !step.caller.over) return step.caller.stepEnded(step, verdict)
    this.report(step, verdict)
    this.release(1)
  }

  report({ task, lost }: StepRun, verdict: Verdict): void {
    if (!lost) this.results++
    if (!lost && !(verdict.case === 'fail' && verdict.value.codeMismatch)) this.progress++
    this.send({ type: 'release', handle: task.handle, verdict: lost ? undefined : verdict, holdsSlot: !lost })
  }

  closed(run: FunctionRun, verdict: Verdict | undefined): void {
    this.runs.delete(run.task.handle)
    this.waiting.delete(run)
    this.activeFunctions.delete(run)
    this.send({ type: 'release', handle: run.task.handle, verdict })
    this.setSlots(run, 0)
  }

  /** Drops a task that the work stream has returned to its queue. */
  private returned(handle: number): void {
    if (this.backlog.delete(handle)) this.flushSoon()
    this.runs.get(handle)?.close()
    this.loseStep(handle)
    this.steps.get(handle)?.search?.receive?.({ type: 'rejected', handle, stale: true, code: '', message: '' })
  }

  /** Hands back the steps that were leased to a function which has been unloaded since. */
  private returnLeases(receipts: readonly { local?: { handle: number } }[]): void {
    for (const { local } of receipts) if (local) this.send({ type: 'release', handle: local.handle, verdict: handBack })
  }

  private setSlots(run: FunctionRun, slots: number): void {
    const freed = run.slots - slots
    run.slots = slots
    if (freed !== 0) this.release(freed)
  }

  /** Is negative for a moment if a function has reported a local step, but still has that step's slot. */
  private freeSlots(): number {
    return this.options.concurrency - this.busy - this.results
  }

  /** Frees slots. The backlog gets them first. */
  private release(slots: number): void {
    this.busy -= slots
    for (const [handle, task] of this.backlog) {
      const target = this.leaving ? undefined : this.catalog.queues.get(task.type)
      if (target && this.freeSlots() <= 0) break
      this.backlog.delete(handle)
      if (target) this.start(task, target)
      else this.send({ type: 'release', handle, verdict: { case: 'return', value: {} } })
    }
    this.flushSoon()
  }

  private start(task: Task, target: Spec): void {
    this.busy++
    if (target.kind === 'step' || task.ref === replayRef) {
      const arrival = this.arrivals.get(task)
      if (arrival !== undefined && performance.now() - arrival >= lateMillis) this.late.add(task.handle)
      this.startStep(new StepRun(this, task, target))
    } else {
      const mock = this.options.hooks.mocks?.get(task.type)
      const run = new FunctionRun(this, task, mock ? { ...target, body: mock } : target)
      this.runs.set(task.handle, run)
      this.claims.rest(task.handle)
      scope.run(undefined, () => run.start())
      this.schedule(run)
    }
  }

  private startStep(step: StepRun, confirmed = false): void {
    const { handle } = step.task
    this.steps.set(handle, step)
    const begin = () => {
      if (this.killed) return
      if (!this.claims.claim(handle)) {
        step.lose()
        return this.stepEnded(step, handBack)
      }
      if (confirmed || !(this.late.delete(handle) || this.pauses.recentlyPaused())) return step.start()
      this.claims.rest(handle)
      this.unconfirmed.add(step)
      this.send({ type: 'renew', handle })
    }
    // The step may block, so the other events of this message are handled first.
    queueMicrotask(() => {
      if (!this.ticking && this.activeFunctions.size + this.postponed.length === 0) return begin()
      this.postponed.push(begin)
      this.flushSoon()
    })
  }

  private loseStep(handle: number): void {
    const step = this.steps.get(handle)
    step?.lose()
    if (step && this.unconfirmed.delete(step)) this.stepEnded(step, handBack)
  }

  private readonly tick = () => {
    scope.run(undefined, () => {
      for (const run of this.woken) {
        run.woken = false
        run.proceed()
      }
    })
    this.woken.length = 0
    this.ticking = false
  }

  private flushSoon(): void {
    if (this.flushing) return
    this.flushing = true
    setImmediate(this.flush)
  }

  private readonly flush = () => {
    const { commands } = this
    const capacity = this.received + this.options.concurrency - this.busy - this.backlog.size
    this.flushing = false
    this.commands = []
    for (const begin of this.postponed.splice(0)) queueMicrotask(begin)
    if (this.killed || (commands.length === 0 && capacity === this.sentCapacity)) return
    this.sentCapacity = capacity
    this.post({ commands, capacity })
  }
}
