import type { RequestContext } from './context.js'
import { inputProblem, isNewInput } from './declared-fields.js'
import { decodeRecorded, inputSource } from './defaults.js'
import { EntityState } from './entity/state.js'
import { NewerState } from './entity/version.js'
import {
  BadSignal,
  CallError,
  Canceled,
  describeError,
  Dropped,
  earlierErrors,
  findCause,
  isCanceled,
  messageOf,
  parseError,
  reasonOf,
  StepFailed,
  Terminal,
  TimedOut,
  withTraceOf,
} from './errors.js'
import { historyIn, renamedInput } from './field-history.js'
import {
  CallKind,
  ContinueFunction_Compensations as OnContinue,
  FunctionRules,
  RecordedCall_Outcome as Outcome,
} from './gen/function_pb.js'
import { checkInput } from './input-check.js'
import { PayloadError } from './json.js'
import type { Ending } from './work-stream/messages.js'
import { type Logger, silent } from './log.js'
import { chain, decode, encode } from './payload.js'
import { remainingEffectsIn } from './entity/remaining-effects.js'
import { scope } from './replay/branch.js'
import { ConcurrentWaits, followsCodeOrder } from './replay/concurrent-waits.js'
import { type CallRecord, isWait } from './replay/journal.js'
import { LazySet } from './replay/lazy.js'
import { type FaultKind, Machine, type MachineConfig } from './replay/machine.js'
import { entityRef } from './replay/records.js'
import { isForwardOnly, rulesOf, type Spec } from './spec.js'
import { Continuation, failsFunction, findAggregatedBug } from './terminal-errors.js'
import { type TraceContext, withTrace } from './tracing.js'
import { selectInput } from './trigger-metadata.js'

/** The recorded state of an execution. */
export interface History {
  executionId: string
  input: string
  calls: readonly CallRecord[]
  known: number
  /** The rules under which the execution started, if the server has stored them. */
  rules?: FunctionRules | undefined
  /** See Journal.began_millis. */
  beganMillis?: bigint | undefined
  /** The server has reported that the execution follows the code order of messages. */
  codeOrder?: boolean | undefined
  context?: RequestContext | undefined
  traceContext?: TraceContext
  /** The seed of new UUIDs and random numbers, in hex. */
  valueSeed?: string | undefined
  /** See LeasedTask.field_origins. */
  fieldOrigins?: string | undefined
  /** An input that was written for other fields stalls the function, even if it is not strict. */
  exactInput?: boolean
}

/** The functions for which this process has logged a warning about the fields of an input. */
const warnedOfInput = new WeakSet<Spec>()

const canceled: Ending = { case: 'canceled', value: {} }
const onContinue = { hold: OnContinue.HOLD, keep: OnContinue.KEEP, discard: OnContinue.DISCARD }

/** A machine that runs the body of a declared function, and decides how the execution ends. */
export class Activation extends Machine {
  readonly executionId: string
  readonly context: RequestContext
  readonly valueSeed: string | undefined
  /** The answers of since, by tag. */
  readonly guards = new Map<string, boolean>()
  /** The bodies of the steps that the run has called, by name. */
  readonly stepBodies = new Map<string, Spec['body']>()
  /** The reference names of the calls that have the option onError. */
  readonly raisingCalls = new LazySet<string>()
  /** Set in a method of an entity. The key is parsed on first use. */
  entityState: EntityState | undefined
  entityKey: string | undefined
  /** The code has called continueWith. */
  continues = false
  /** The run has stalled because its input was written for other fields. */
  inputMismatch = false
  private readonly fieldOrigins: string | undefined
  private readonly exactInput: boolean
  /** The number of cancellations that the body was aware of when it ended. */
  private bodyAwareOf = 0
  /** The error of the call that has failed the function. */
  private cause: CallError | undefined

  constructor(
    readonly target: Spec,
    history: History,
    config: Omit<MachineConfig, 'name' | 'body' | 'dropped' | 'input' | 'strict' | 'rules'>,
    readonly logger: Logger,
  ) {
    const {
      executionId,
      input,
      calls,
      known,
      beganMillis,
      codeOrder,
      valueSeed,
      context = {},
      traceContext = {},
    } = history
    const { name, dropped } = target
    const rules = rulesFor(target, history)
    const strict = target.strict || rules === FunctionRules.V0_6
    const body = target.methodBody ?? target.body
    super({ name, body, input, dropped, strict, rules, beganMillis, ...config }, calls, known)
    this.executionId = executionId
    this.context = Object.freeze(sortKeys(context))
    this.valueSeed = valueSeed
    this.fieldOrigins = history.fieldOrigins
    this.exactInput = strict || history.exactInput === true
    if (!target.messageOrder && followsCodeOrder(calls, codeOrder, history.rules))
      this.arrivals.concurrent = new ConcurrentWaits()
    const state = target.entity && calls.find(({ ref }) => ref === entityRef)?.output
    const origin = this.branches.main
    const main = async () => {
      const body = this.spawn(() => this.execute(input, state), { origin })
      const halted = (await this.wait([body, this.cancellation.halted], true)) === 1
      const ending = halted ? canceled : await body
      if (ending) this.end(await this.finishOpenWork(ending))
    }
    const replaying = () => this.replaying
    void this.spawn(() => withTrace(traceContext, main, replaying), { origin })
  }

  /** Reports whether the code or the execution is forward-only. The reports then have the rules V0_6. */
  get reportsForwardOnly(): boolean {
    return this.forwardOnly || isForwardOnly(this.target)
  }

  /** Reports whether pawl.log writes the lines of the running code. */
  get logs(): boolean {
    return !this.replaying
  }

  /** A warning if the function selects no rules, and behaves differently in releases 0.3 and 0.4. */
  get rulesWarning(): string | undefined {
    const { name, strict, rules } = this.target
    if (strict || rules || this.forwardOnly || !this.releaseDifference) return undefined
    return `the function ${name} ${this.releaseDifference}; set its option strict or rules`
  }

  /** A warning if the function selects no message order, although the order matters. */
  get orderWarning(): string | undefined {
    const { difference, concurrent } = this.arrivals
    if (concurrent?.names) {
      return (
        `the function ${this.target.name} waits for the messages "${concurrent.names.join('" and "')}" at once; ` +
        'an open execution lets the earlier wait win, but new executions will take the oldest message; ' +
        "set messageOrder: 'code' to keep the old order, or messageOrder: 'arrival' to accept the new one"
      )
    }
    if (!difference || this.target.messageOrder) return undefined
    return (
      `the function ${this.target.name} receives the message "${difference.winner}" before "${difference.loser}" ` +
      "because it is older; set messageOrder: 'arrival' to keep this, or messageOrder: 'code' to let the earlier wait win"
    )
  }

  /** A warning if a strict function continues with new input while the outcome of a step is unknown. */
  get continueWarning(): string | undefined {
    const step = this.target.strict && this.outbox.ending?.case === 'continue' && this.repeatedCalls.unansweredStep()
    if (!step || this.forwardOnly) return undefined
    return (
      `${this.target.name} continues with new input while the outcome of ${step} is unknown, ` +
      'and the next round gets new idempotency keys; repeat the step in a loop, or in a child with a key'
    )
  }

  /** Stalls the function, unless the error can be handled by rejecting a payload that has no schema. */
  override stall(reason: string, kind: FaultKind = 'bug', error?: unknown): void {
    // The error may also be a bug, so a forward-only function must not fail its caller with it.
    if (!this.stopped && !this.forwardOnly && kind === 'bug' && isDataError(error)) {
      if (this.acceptance.rollBack(reason, error) || this.rejectUncheckedInput(reason, error)) return
    }
    super.stall(reason, kind, error)
  }

  /** Fails a method that has no input schema and has sent no call. A stall would block all calls of its entity. */
  private rejectUncheckedInput(reason: string, error: unknown): boolean {
    const { name, entity, input } = this.target
    if (!entity || input.schema || this.outbox.reported || this.records.loaded.length > 0) return false
    const problem = `execution ${this.executionId}: ${name} has no input schema, so this error fails the call`
    scope.run(undefined, () => this.logger.warn(`pawl: ${problem}: ${withTraceOf(reason, error)}`))
    this.signals.dropUnread() // Otherwise end would queue drops for the discarded calls.
    this.outbox.clear()
    this.end(badRequest(reason))
    return true
  }

  /** Runs the body. It returns the ending that the body asks for, or undefined after a stall. */
  private async execute(text: string, state: string | undefined): Promise<Ending | undefined> {
    let input, result
    // A new input is validated first, because an invalid one fails even if it has a renamed field.
    const isNew = isNewInput(this.fieldOrigins, this.forwardOnly)
    if (!isNew && this.stallsForOldInput(text)) return undefined
    try {
      const format = this.target.input
      const keepsMetadata = this.config.rules === FunctionRules.V0_3 && !format.schema
      const selected = keepsMetadata ? text : selectInput(text, format)
      input = chain(selected, (payload) => decodeRecorded(this, inputSource, payload, format))
      if (input instanceof Promise) input = await input
    } catch (error) {
      return this.stallsForOldInput(text, messageOf(error)) ? undefined : this.rejectInput(error)
    }
    if (isNew && this.stallsForOldInput(text)) return undefined
    if (this.target.entity) {
      try {
        if (state === undefined) throw new Error('the server has sent no state, so this execution is not a method call')
        this.entityState = new EntityState(this.target.entity, state)
        const checked = await this.entityState.check()
        this.entityState.reportRename(
          checked,
          (message) => scope.run(undefined, () => this.logger.warn(message)),
          this.fieldOrigins,
        )
      } catch (error) {
        const advice =
          error instanceof NewerState ? '' : '; fix the code, or terminate the call and use `pawl entity set`'
        return void this.stall(`stored entity state: ${messageOf(error)}${advice}`, 'mismatch')
      }
    }
    try {
      result = await this.target.body?.(input)
    } catch (error) {
      return this.cancellation.halted.ended ? canceled : this.conclude(error)
    } finally {
      this.bodyAwareOf = this.path.awareOf
    }
    try {
      const output = encode(result)
      if (this.target.output.schema) await decode(output, this.target.output)
      return { case: 'return', value: { output } }
    } catch (error) {
      return void this.stall(`output: ${messageOf(error)}`, 'bug', error)
    }
  }

  /** Stalls a strict function whose input was written for other fields. Any other function warns once. */
  private stallsForOldInput(text: string, error?: string): boolean {
    const { fieldOrigins, forwardOnly, target } = this
    if (!fieldOrigins) return false
    const history = forwardOnly ? historyIn(fieldOrigins) : ''
    const problem =
      renamedInput(text, target.input, history, (ignored) => this.warnOfInput(ignored)) ??
      inputProblem(text, target.input, fieldOrigins, error, forwardOnly, history !== '')
    if (!problem) return false
    if (this.exactInput) {
      this.inputMismatch = true
      this.stall(problem, 'mismatch')
    } else {
      this.warnOfInput(problem)
    }
    return this.inputMismatch
  }

  private warnOfInput(problem: string): void {
    if (this.logger === silent || warnedOfInput.has(this.target)) return
    warnedOfInput.add(this.target)
    scope.run(undefined, () => this.logger.warn(`pawl: function ${this.target.name}: ${problem}`))
  }

  /** Returns the ending for an input that does not fit its schema, or stalls if the schema may be wrong. */
  private rejectInput(error: unknown): Ending | undefined {
    const reason = `input: ${messageOf(error)}`
    // With records, the input has fitted before, so the new code is wrong.
    if (this.records.loaded.length > 0) return void this.stall(reason, 'mismatch')
    // A schema that throws has a bug. For a mismatch, the server decides whether a forward-only execution may fail.
    if (this.forwardOnly && !(error instanceof PayloadError)) return void this.stall(reason, 'bug', error)
    const { value } = this.target.entity ? badRequest(reason) : failure(new Error(reason))
    return { case: 'fail', value: { ...value, inputRejected: true } }
  }

  /** Fails a classic execution, and stalls a forward-only one. */
  private failOrStall(error: unknown): Ending | undefined {
    return this.forwardOnly ? void this.stall(messageOf(error), 'bug', error) : failure(error)
  }

  /** Returns the ending for an error that has left the function, or stalls. */
  private conclude(error: unknown): Ending | undefined {
    const next = findCause(error, Continuation)
    const cause = findCause(error, CallError)
    const badSignal = findCause(error, BadSignal)
    if (next && this.target.entity) {
      return this.failOrStall(
        new Terminal('a method of an entity cannot call pawl.continueWith; detach another call instead'),
      )
    }
    if (next) {
      try {
        const compensations = onContinue[this.target.onContinue ?? 'hold']
        return { case: 'continue', value: { input: encode(next.input), compensations } }
      } catch (error) {
        return void this.stall(`input of continueWith: ${messageOf(error)}`)
      }
    }
    if (isCanceled(cause)) return canceled
    const bug = this.forwardOnly && findAggregatedBug(error)
    if (bug) return void this.stall(reasonOf(bug), 'bug', bug)
    if (cause && !failsFunction(error, this.forwardOnly) && this.signals.rejectTimeout(cause)) return undefined
    if (cause || failsFunction(error, this.forwardOnly)) {
      this.cause = cause
      this.skippedRecords.noteFailure(reasonOf(error), cause !== undefined)
      return failure(error)
    }
    if (badSignal) return this.signals.reject(badSignal) ? undefined : this.failOrStall(error)
    if (this.cancellation.requested && findCause(error, Dropped)) return canceled
    return void this.stallOnBug(error)
  }

  /** Waits for the work that the body has left open, and returns the final ending. */
  private async finishOpenWork(ending: Ending): Promise<Ending> {
    const { settlement, cancellation, journal } = this
    if (ending.case === 'return' || ending.case === 'continue') {
      const drained = await settlement.drain((ref) => this.warnOfDrop(ref))
      const pending = journal.undelivered.some(
        ({ kind, entry }) => kind === CallKind.CANCELLATION && entry <= this.horizon,
      )
      const aware = this.bodyAwareOf === cancellation.count && !pending
      if (cancellation.halted.ended || !(aware || (drained && ending.case === 'return'))) ending = canceled
      else if (aware) cancellation.checkEnd(this.target.location)
    }
    // A call in a finally block may fail after continueWith.
    if (this.forwardOnly && this.continues && (ending.case === 'return' || (ending.case === 'fail' && !this.cause))) {
      const advice = 'call it outside of try blocks, and await a branch or helper that calls it'
      this.stall(`the function called pawl.continueWith, but ends without starting the next round; ${advice}`)
      return ending
    }
    if (ending.case === 'return' && this.entityState) ending = await this.commit(this.entityState, ending.value.output)
    if (ending.case === 'continue') {
      if (this.forwardOnly) await this.checkNextInput(ending.value.input)
      this.lostSignals.checkContinue()
      if (this.stopped) return ending
      this.signals.dropUnread()
      this.signals.dropDiscarded()
      for (const record of journal.open.values()) this.drop(record)
    } else if (ending.case === 'return') {
      this.repeatedCalls.dropRepeatedLosers()
    } else {
      await settlement.settle()
    }
    if (ending.case === 'fail' && this.cause) {
      // Other members of a Promise.all can fail while the function settles.
      const [cause = '', ...unhandled] = this.batchFailures.refs(this.cause)
      return { case: 'fail', value: { ...ending.value, cause, unhandled } }
    }
    return ending
  }

  /** Stalls if the next round would reject its input, because no deployment could correct that input later. */
  private async checkNextInput(input: string): Promise<void> {
    try {
      await checkInput(this.target, input)
    } catch (error) {
      this.stall(`input of continueWith: ${messageOf(error)}`, 'bug', error)
    }
  }

  /** Returns the ending of a method. It runs after draining, because branches can change the state until then. */
  private async commit(state: EntityState, output: string): Promise<Ending> {
    try {
      const warn = (message: string) => scope.run(undefined, () => this.logger.warn(message))
      return { case: 'return', value: { output, ...(await state.commit(output, warn)) } }
    } catch (error) {
      if (this.forwardOnly || !(error instanceof Terminal))
        this.stall(`new entity state: ${messageOf(error)}`, 'bug', error)
      return failure(error) // A stalled run ignores its ending.
    }
  }

  /** Logs that a keyed call has received the error of an earlier execution, unless the run is a replay. */
  warnOfEarlierError({ ref, earlierError }: CallRecord): void {
    if (!earlierError || this.replaying) return
    scope.run(undefined, () => this.logger.warn(`pawl: execution ${this.executionId}, call ${ref}: ${earlierError}`))
  }

  private warnOfDrop(ref: string): void {
    const problem = `execution ${this.executionId} ends without waiting for ${ref}, which appears to have lost a Promise.race`
    scope.run(undefined, () => this.logger.warn(`pawl: ${problem}; await the call, or use pawl.race`))
  }
}

/** Returns the rules of an execution. One that has made calls without storing its rules is classic. */
function rulesFor(target: Spec, { rules, calls }: History): FunctionRules {
  if (rules) return rules
  const isCall = ({ ref, kind }: CallRecord) => ref !== entityRef && kind !== CallKind.CANCELLATION
  return isForwardOnly(target) && calls.some(isCall) ? FunctionRules.V0_4 : rulesOf(target)
}

/** The wire order of a map varies, but every replay must iterate in the same order. */
function sortKeys(context: RequestContext): RequestContext {
  return Object.fromEntries(Object.entries(context).sort(([a], [b]) => (a < b ? -1 : 1)))
}

/** Reports whether an error is typical for code that uses a value of the wrong shape. */
function isDataError(error: unknown): boolean {
  return error instanceof TypeError || error instanceof RangeError || error instanceof SyntaxError
}

type FailedEnding = Extract<Ending, { case: 'fail' }>

function badRequest(message: string): FailedEnding {
  return failure(new Terminal(message, { type: 'BadRequest' }))
}

function failure(error: unknown): FailedEnding {
  return {
    case: 'fail',
    value: { reason: reasonOf(error), output: describeError(error, false), cause: '', unhandled: [] },
  }
}

/** Throws the error of a call that has not completed. */
export function checkOutcome(record: CallRecord): void {
  if (record.outcome === Outcome.COMPLETED) return
  const error = errorOf(record)
  if (record.earlierError) earlierErrors.set(error, record.earlierError)
  throw error
}

function errorOf({ outcome, kind, ref, reason, output }: CallRecord): CallError {
  const effects = remainingEffectsIn(output)
  if (outcome === Outcome.CANCELED) return new Canceled(ref, 'was canceled', reason, { type: 'Canceled' }, effects)
  if (outcome === Outcome.TIMED_OUT) {
    return new (isWait(kind) ? TimedOut : StepFailed)(ref, 'timed out', reason, { type: 'TimedOut' }, effects)
  }
  const { message, ...details } = parseError(output, reason)
  return new StepFailed(ref, 'failed', message, details, effects)
}
