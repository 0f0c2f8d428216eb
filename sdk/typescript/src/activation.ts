import {
  CallError,
  Canceled,
  describeError,
  findCause,
  messageOf,
  StepFailed,
  Terminal,
  TimedOut,
  traceOf,
} from './errors.js'
import { CallKind, RecordedCall_Outcome as Outcome } from './gen/function_pb.js'
import { parse } from './json.js'
import type { Ending, NewCall } from './work-stream/messages.js'
import type { Logger } from './log.js'
import { decode, encode, isObject } from './payload.js'
import type { CallRecord } from './replay/journal.js'
import { Machine, type MachineConfig } from './replay/machine.js'
import type { Spec } from './spec.js'
import { type TraceContext, withTrace } from './tracing.js'

/** The recorded state of an execution. */
export interface History {
  executionId: string
  input: string
  calls: readonly CallRecord[]
  known: number
  traceContext?: TraceContext
}

/** Thrown by continueWith. */
export class Continuation extends Error {
  override name = 'Continuation'

  constructor(readonly input: unknown) {
    super('a catch block must rethrow the error of pawl.continueWith')
  }
}

/** A machine that runs the body of a declared function, and decides how the execution ends. */
export class Activation extends Machine {
  readonly executionId: string
  readonly compensations: { call: NewCall; was: readonly string[] }[] = []
  /** The answers of since, by tag. */
  readonly guards = new Map<string, boolean>()

  constructor(
    private readonly target: Spec,
    { executionId, input, calls, known, traceContext = {} }: History,
    config: Omit<MachineConfig, 'dropped'>,
    readonly logger: Logger,
  ) {
    super({ ...config, dropped: target.dropped }, calls, known)
    this.executionId = executionId
    const fresh = calls.length === 0
    const main = async () => {
      let ending
      try {
        ending = await this.spawn(() => this.execute(input, fresh))
      } catch (error) {
        ending = await this.conclude(error)
      }
      this.dropSignals()
      if (ending) this.end(ending)
    }
    const replaying = () => this.replaying
    void this.spawn(() => withTrace(traceContext, main, replaying))
  }

  private async execute(text: string, fresh: boolean): Promise<Ending | undefined> {
    let input
    try {
      input = decode(text, this.target.input)
      if (input instanceof Promise) input = await input
    } catch (error) {
      // With records, the input has fitted before, so the new code is wrong.
      if (fresh) return failure(new Error(`input: ${messageOf(error)}`))
      return void this.stall(`input: ${messageOf(error)}`)
    }
    const result = await this.target.body?.(input)
    try {
      const output = encode(result)
      if (this.target.output.schema) await decode(output, this.target.output)
      return { case: 'return', value: { output } }
    } catch (error) {
      return failure(new Error(`output: ${messageOf(error)}`))
    }
  }

  /** Returns the ending for an error that has left the function, after any compensations. */
  private async conclude(error: unknown): Promise<Ending | undefined> {
    const next = findCause(error, Continuation)
    const cause = findCause(error, CallError)
    if (next) {
      try {
        const input = encode(next.input)
        this.dropAll(true)
        return { case: 'continue', value: { input } }
      } catch (error) {
        return void this.stall(`input of continueWith: ${messageOf(error)}`)
      }
    }
    if (!cause && !findCause(error, Terminal)) {
      return void this.stall(`the function threw an error that is not terminal: ${traceOf(error)}`)
    }
    await this.compensate()
    return cause instanceof Canceled ? { case: 'canceled', value: {} } : failure(error, cause?.ref)
  }

  private async compensate(): Promise<void> {
    await this.settle()
    if (this.compensations.length === 0) return
    this.dropAll(false) // In a replay, an unused record may be a running compensation.
    for (const { call, was } of this.compensations.toReversed()) {
      try {
        await this.call(call, checkOutcome, was)
      } catch (error) {
        if (this.replaying) continue
        this.logger.error(`pawl: compensation failed in execution ${this.executionId}: ${messageOf(error)}`)
      }
    }
  }
}

function failure(error: unknown, cause = ''): Ending {
  return { case: 'fail', value: { reason: messageOf(error), output: describeError(error), cause } }
}

/** Throws the error of a call that has not completed. */
export function checkOutcome({ outcome, kind, ref, reason, output }: CallRecord): void {
  if (outcome === Outcome.COMPLETED) return
  if (outcome === Outcome.CANCELED) throw new Canceled(ref, 'was canceled', reason, { type: 'Canceled' })
  if (outcome === Outcome.TIMED_OUT) {
    throw new (kind === CallKind.SIGNAL ? TimedOut : StepFailed)(ref, 'timed out', reason, { type: 'TimedOut' })
  }
  // Other workers may report any output.
  const { error } = parse(output || '{}') as { error?: unknown }
  const { type, message, data } = isObject(error) ? error : ({} as Record<string, unknown>)
  const text = (value: unknown, otherwise: string) => (typeof value === 'string' && value) || otherwise
  throw new StepFailed(ref, 'failed', text(message, reason), { type: text(type, 'Error'), data })
}
