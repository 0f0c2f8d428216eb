import type { CallbackHandle } from '../callback.js'
import type { RequestContext } from '../context.js'
import {
  describeError,
  Failure,
  findCause,
  messageOf,
  minifiedTypeWarning,
  reasonOf,
  RetryAfter,
  Snooze,
  Terminal,
  traceOf,
} from '../errors.js'
import { historyIn, stepInput, UnfitArguments } from '../field-history.js'
import { FunctionRules } from '../gen/function_pb.js'
import { recoveryOf } from '../terminal-errors.js'
import { handBack, type Task, type Verdict } from '../work-stream/messages.js'
import { stringify } from '../json.js'
import type { Logger } from '../log.js'
import { decode, encode, PayloadTooLarge } from '../payload.js'
import { type Closure, scope } from '../replay/branch.js'
import { restoreGlobals } from '../replay/observer.js'
import { PawlError } from '../rpc/error.js'
import type { Spec } from '../spec.js'
import { StepScope } from '../step-scope.js'
import { withTrace } from '../tracing.js'
import { CallbackUrls } from './callback-urls.js'
import { CheckpointSender, joinNotes, splitNotes } from './checkpoints.js'
import { ClosureSearch, MissingClosure } from './closure-search.js'
import type { Dispatcher } from './dispatcher.js'
import { Emitter } from './emitter.js'
import type { FunctionRun } from './function-run.js'
import { runMiddleware } from './middleware.js'
import { runReplayTask } from './replay-task.js'
import { TaskLog } from './task-log.js'

const stepEnded = new Error('the step has ended, so it cannot emit or save a checkpoint')

/** Describes one run of a step. */
export interface Attempt {
  /** The id of the execution that has called the step. */
  readonly executionId: string
  /** The id of this attempt's task. */
  readonly taskId: string
  /** The name of the step. */
  readonly step: string
  /** The reference name of the call, such as `charge__2`. */
  readonly ref: string
  /** The number of the attempt, from 1. */
  readonly number: number
  /** A fencing token, which increases with every dispatch of the task. */
  readonly lease: bigint
  /** The same for all attempts of a call, and different for every other call. */
  readonly idempotencyKey: string
  /** The values that the task type lists in runtimeMetadata. */
  readonly secrets: Readonly<Record<string, string>>
  /** Aborted when the step's result is no longer wanted, or when a shutdown's drain timeout has passed. */
  readonly signal: AbortSignal
  /** The execution is being canceled. The step may stop early, but its result still counts. */
  readonly cancelRequested: boolean
  /** Aborted when cancelRequested becomes true. */
  readonly cancelSignal: AbortSignal
  /** In a compensation that its step declares: the idempotency key of that step. Otherwise it is empty. */
  readonly compensatedKey: string
  /** The `stepDomain` option of the worker, or an empty string. The SDK always sets it. */
  readonly stepDomain?: string
  /** The request context of the execution. */
  readonly context: RequestContext
  /**
   * Adds a line to the task's log, which the console and the CLI show. It never blocks or fails the step. The cluster
   * keeps the last 1,000 lines, and truncates each to 4 KiB. Outside a worker, the line is discarded.
   */
  readonly log: (text: string) => void
}

/** A step's body found that its result does not fit. It parks a function's call, like the worker's own check. */
export class CodeMismatch extends Terminal {}

/** One leased attempt of a step, or a replay task. */
export class StepRun extends StepScope {
  lastCheckpoint: string
  /** The lease has ended, so there is nothing to report. */
  lost = false
  /** Set for a queued attempt of an inline step, and for a replay task. */
  search: ClosureSearch | undefined
  private interrupted = false
  private expired = false
  private dropped = false
  private cancellation: AbortController | undefined
  private controller: AbortController | undefined
  private chunks: Emitter | undefined
  private checkpoints: CheckpointSender | undefined
  private taskLog: TaskLog | undefined
  /** Set once the step has ended or lost its lease. */
  private closed: Error | undefined
  private description: Required<Attempt> | undefined
  private urls: CallbackUrls | undefined

  constructor(
    private readonly dispatcher: Dispatcher,
    readonly task: Task,
    readonly target: Spec,
    /** Set for a local step. */
    readonly caller?: FunctionRun,
    private closure?: Closure,
  ) {
    super()
    const { payload, notes } = splitNotes(task.checkpoint)
    this.lastCheckpoint = payload
    this.notes = notes
  }

  get logger(): Logger {
    return this.dispatcher.options.logger
  }

  override get namespace(): string {
    return this.dispatcher.connection.settings.namespace
  }

  /** The worker's clock, which includes skipped time. */
  get now(): () => number {
    return this.dispatcher.now
  }

  /** Reports whether a forward-only execution has called the step. */
  get forwardOnly(): boolean {
    return this.task.rules === FunctionRules.V0_6
  }

  get resources(): ReadonlyMap<object, unknown> {
    return this.dispatcher.options.resources
  }

  get attempt(): Required<Attempt> {
    const { executionId, taskId, type: step, ref, retry, lease, idempotencyKey, secrets = {} } = this.task
    const { signal } = (this.controller ??= new AbortController())
    const cancellation = () => (this.cancellation ??= new AbortController()).signal
    this.description ??= {
      ...{ executionId, taskId, step, ref, number: retry + 1, lease, idempotencyKey, secrets, signal },
      compensatedKey: this.task.compensatedKey ?? '',
      stepDomain: this.dispatcher.options.stepDomain ?? '',
      context: Object.freeze({ ...this.task.context }),
      log: (text) => this.log(text),
      get cancelSignal() {
        return cancellation()
      },
      get cancelRequested() {
        return cancellation().aborted
      },
    }
    return this.description
  }

  start(): void {
    restoreGlobals() // The step may start in a callback that observed function code has scheduled.
    void scope.run(this, () => withTrace(this.task, () => this.execute()))
  }

  callbackUrl(handle: CallbackHandle): Promise<string> {
    return (this.urls ??= new CallbackUrls(this.dispatcher.connection, this.task, this.attempt.signal)).get(handle)
  }

  emit(chunk: unknown): Promise<void> | undefined {
    if (this.closed) throw this.closed
    return (this.chunks ??= new Emitter(this.dispatcher.connection, this.task)).add(chunk)
  }

  checkpoint(payload: string): void {
    if (this.closed) throw this.closed
    this.sendCheckpoint(payload && joinNotes(payload, this.notes))
    this.lastCheckpoint = payload || this.lastCheckpoint
    if (this.expired) this.attempt.signal.throwIfAborted()
  }

  override saveNotes(notes: object): void {
    this.notes = notes
    try {
      if (!this.closed) this.sendCheckpoint(joinNotes(this.lastCheckpoint, notes))
    } catch {
      // The sender has already logged that the cluster refuses checkpoints.
    }
  }

  async flush(): Promise<void> {
    if (this.lost) throw this.closed
    await Promise.all([this.chunks?.flush(), this.checkpoints?.flush()])
  }

  /** Notifies the step that its execution is being canceled. */
  requestCancel(): void {
    this.cancellation ??= new AbortController()
    this.cancellation.abort(new DOMException('the execution is being canceled', 'AbortError'))
  }

  /** Asks the step to stop. It keeps its lease and reports its outcome, because compensations wait for it. */
  drop(): void {
    this.dropped = true
    this.abort('the function no longer waits for the step')
  }

  /** Tells the step that its lease has ended. */
  lose(): void {
    this.lost = true
    this.closed = this.abort('the step has lost its lease')
    this.chunks?.close(this.closed)
    this.checkpoints?.close(this.closed)
  }

  /** Tells the step that the worker cannot wait any longer. If it then fails, it uses no attempt. */
  interrupt(): void {
    this.interrupted = true
    this.abort('the worker is shutting down')
  }

  /** Stops a step at the end of a serverless invocation. It uses an attempt unless it has saved a new checkpoint. */
  expire(): void {
    this.expired = true
    this.abort('the invocation has reached its deadline')
  }

  private sendCheckpoint(stored: string): void {
    this.checkpoints ??= new CheckpointSender(this.dispatcher.connection, this.task, (error) => {
      if (error instanceof PawlError && /^(stale_lease|not_found)$/.test(error.code)) this.lose()
      else this.warnOfLoss('checkpoint', error)
    })
    this.checkpoints.save(stored)
  }

  private abort(message: string): Error {
    const reason = new DOMException(message, 'AbortError')
    this.controller ??= new AbortController()
    this.controller.abort(reason)
    return reason
  }

  private async execute(): Promise<void> {
    const { target, task, dispatcher } = this
    if (target.kind !== 'step') return dispatcher.stepEnded(this, await runReplayTask(dispatcher, this))
    let verdict: Verdict
    let stage = 'input'
    dispatcher.runningSteps.add(this)
    try {
      if (task.ref === '$function') throw new TypeError(`${task.type} is a durable function; declare it with pawl.fn`)
      if (task.inline && !target.inline) {
        throw new MissingClosure(
          `this worker declares ${target.name} without pawl.inlineStep; restore the inline step, and give the ordinary step another name`,
        )
      }
      const text = task.fieldOrigins ? stepInput(task.input, target.input, historyIn(task.fieldOrigins)) : task.input
      let input = decode(text, target.input)
      if (input instanceof Promise) input = await input
      stage = ''
      if (target.inline && !this.closure) {
        this.closure = await (this.search = new ClosureSearch(dispatcher, this)).find()
        this.attempt.signal.throwIfAborted()
      }
      const result = await this.runBody(input)
      this.urls?.checkResult(result)
      stage = 'output'
      const output = this.mask(encode(result, !task.step))
      if (target.output.schema) await decode(output, target.output)
      verdict = { case: 'complete', value: { output } }
    } catch (error) {
      if (error instanceof UnfitArguments) verdict = this.declined(error)
      else verdict = error instanceof MissingClosure ? this.missedClosure(error) : this.failedAt(stage, error)
    }
    dispatcher.runningSteps.delete(this)
    this.ended = true
    this.closed ??= stepEnded
    if (this.chunks || this.checkpoints || this.taskLog) await this.closeBuffers(verdict.case === 'complete')
    dispatcher.stepEnded(this, verdict)
  }

  private runBody(input: unknown): unknown {
    const { hooks, middleware } = this.dispatcher.options
    const { closure, target } = this
    const body = hooks.mocks?.get(target.name) ?? (closure ? () => closure() : target.body)
    const run = () => (hooks.runStep ? hooks.runStep(this, () => body?.(input)) : body?.(input))
    return middleware.length > 0 ? runMiddleware(middleware, this.attempt, run) : run()
  }

  /** Returns the report for a step that has not run. It is not terminal, because another worker may read the input. */
  private declined({ message: reason, outdated }: UnfitArguments): Verdict {
    this.dispatcher.warn(`step ${this.task.type} cannot run in execution ${this.task.executionId}: ${reason}`)
    return { case: 'fail', value: { reason, codeMismatch: true, outdated, output: describeError(reason) } }
  }

  private missedClosure({ message, terminal }: MissingClosure): Verdict {
    const { executionId, ref, type } = this.task
    const reason = `cannot run the inline step ${terminal ? type : ref}: ${message}`
    this.dispatcher.warn(`execution ${executionId}: ${reason}`)
    if (!terminal) this.dispatcher.options.hooks.stalled?.(executionId, reason)
    return { case: 'fail', value: { reason, terminal, codeMismatch: true, output: describeError(reason) } }
  }

  /** stage is "input" or "output" if that payload does not fit, and empty if the body has thrown. */
  private failedAt(stage: string, error: unknown): Verdict {
    const parks = this.forwardOnly && recoveryOf(error) === 'park'
    const returned = parks || stage === 'output' || findCause(error, CodeMismatch) !== undefined
    if (stage && !this.forwardOnly && this.target.inline && error instanceof PayloadTooLarge) {
      return this.failed(
        new Terminal(`result of ${this.target.name}: ${error.message}`, { type: 'TooLarge' }),
        returned,
      )
    }
    const verdict = this.failed(
      stage ? new Terminal(`${stage}: ${messageOf(error)}`, { type: 'Error' }) : error,
      returned,
    )
    // In a function, the cluster stalls the execution instead. It parks the call if the body has returned.
    if ((stage || returned) && verdict.case === 'fail')
      Object.assign(verdict.value, { codeMismatch: true, unusableResult: returned })
    return verdict
  }

  /** If the body has returned, a shutdown must not return the task to its queue. */
  private failed(error: unknown, returned: boolean): Verdict {
    const snooze = findCause(error, Snooze)
    if (snooze) return { case: 'progress', value: { callbackSeconds: snooze.seconds } }
    if ((this.interrupted && !returned) || this.lost) return handBack
    const terminal = findCause(error, Terminal) !== undefined
    const retries = this.forwardOnly && recoveryOf(error) === 'retry'
    if (this.expired && !terminal) {
      if (this.lastCheckpoint !== splitNotes(this.task.checkpoint).payload) return handBack
      const problem = 'the step did not finish within its serverless invocation'
      error = new Failure(`${problem}; raise the timeout and stepBudget, or save checkpoints`, {
        type: 'InvocationTimeout',
      })
    }
    const { type, executionId, retry } = this.task
    const retryAfter = findCause(error, RetryAfter)
    const details = this.mask(terminal || retryAfter ? reasonOf(error) : traceOf(error))
    if (!this.dropped)
      this.dispatcher.warn(`step ${type} failed in execution ${executionId}, attempt ${retry + 1}: ${details}`)
    const minified = minifiedTypeWarning(error)
    if (minified) this.dispatcher.warn(`step ${type}: ${minified}`)
    const fields = this.failureFields ? `,${stringify(this.failureFields).slice(1, -1)}` : ''
    const value = {
      reason: this.mask(reasonOf(error)),
      terminal: terminal && !retries,
      output: this.mask(`${describeError(error).slice(0, -1)}${fields}}`),
      park: this.parks,
    }
    return { case: 'fail', value: { ...value, retryAfterMillis: BigInt(retryAfter?.millis ?? 0) } }
  }

  private mask(text: string): string {
    return this.urls?.mask(text) ?? text
  }

  private log(text: string): void {
    const { dispatcher, task } = this
    if (!this.closed)
      this.taskLog ??= new TaskLog(dispatcher.connection, task, (error) => this.warnOfLoss('log lines', error))
    this.taskLog?.add(this.mask(String(text)), dispatcher.now())
  }

  /** Sends the buffered data. A failure does not change the result, because a retry would repeat the effects. */
  private async closeBuffers(completed: boolean): Promise<void> {
    await Promise.all([
      this.chunks?.flush().catch((error: unknown) => this.warnOfLoss('chunks', error)),
      completed ? this.checkpoints?.close(stepEnded) : this.checkpoints?.flush().catch(() => {}), // The sender has reported the error.
      this.taskLog?.close(),
    ])
    this.chunks?.close(stepEnded)
    this.checkpoints?.close(stepEnded)
  }

  private warnOfLoss(subject: string, error: unknown): void {
    if (!this.lost)
      this.dispatcher.warn(`failed to store the ${subject} of task ${this.task.taskId}: ${messageOf(error)}`)
  }
}
