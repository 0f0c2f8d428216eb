import { inspect } from 'node:util'
import { type Duration, toMillis } from './duration.js'
import { parse, stringify } from './json.js'
import { isObject } from './payload.js'
import type { RemainingEffect } from './entity/remaining-effects.js'
import { currentBranch } from './replay/branch.js'
import { formatStack } from './stack.js'

/** The limit for the data of an error, because every failed attempt stores it. */
const maxErrorData = 64 << 10
const maxReason = 2000
/** The number of causes that are reported. A chain of causes may be circular. */
const maxCauses = 4

/** Replacement messages, by error name, for library errors that quote a payload. Their causes are not reported. */
export const redactedMessages = new Map<string, string>()

/** The details of a {@link Failure}. */
export interface FailureOptions {
  /** The type that the caller finds in StepFailed. The default is the name of the error's class. */
  type?: string
  /** Any JSON value of at most 64 KiB. Other values are omitted. */
  data?: unknown
  /** The underlying error. Its type and message are added to the task's failure reason. */
  cause?: unknown
}

/** An error with a type and data, which the caller finds in its StepFailed. A step that throws it is retried. */
export class Failure extends Error {
  /** The error type that callers compare. The default is the name of the class. */
  readonly type: string
  /** The JSON details of the error, if it has any. */
  readonly data: unknown

  constructor(message: string, options: FailureOptions = {}) {
    super(message, options)
    this.name = new.target.name
    this.type = options.type ?? this.name
    this.data = options.data
  }
}

/** Fails a step without a retry. If a function throws it, the compensations run and the execution fails. */
export class Terminal extends Failure {}

/**
 * A step throws RetryAfter when a provider has asked for a delay, as in a Retry-After header. Under a policy with
 * retryAfter, all tasks with the same key wait that long, and the failure uses no attempt. Without such a policy,
 * it is an ordinary Failure, except that it delays the next attempt in a forward-only function.
 */
export class RetryAfter extends Failure {
  /** The requested delay in milliseconds. */
  readonly millis: number

  /**
   * Creates the error.
   *
   * @param delay - The delay that the provider has requested.
   * @param message - The failure reason. The default states the delay.
   */
  constructor(delay: Duration, message?: string, options?: FailureOptions) {
    const millis = toMillis(delay)
    super(message ?? `retry after ${millis / 1000} s`, options)
    this.millis = millis
  }
}

/** A step throws Snooze to run again after a delay, without using an attempt. */
export class Snooze extends Error {
  override name = 'Snooze'
  /** The delay in whole seconds. */
  readonly seconds: number

  /**
   * Creates the error.
   *
   * @param delay - The time until the step runs again. It is rounded up to whole seconds.
   */
  constructor(delay: Duration) {
    super(`the step runs again in ${delay}`)
    this.seconds = Math.min(Math.ceil(toMillis(delay) / 1000), 2 ** 31 - 1)
  }
}

/**
 * The recorded failure of a call. It is the same in the first run and in every replay. If it leaves the
 * function, the compensations run and the execution ends.
 */
export class CallError extends Failure {
  /**
   * Empty, unless a call with a key has received the error of an earlier execution with that key. The text then names
   * that execution, and the calls that prevent a new attempt.
   */
  get earlierError(): string {
    return earlierErrors.get(this) ?? ''
  }

  constructor(
    /** The call's reference name, such as charge__2. */
    readonly ref: string,
    /** The way in which the call ended. */
    readonly outcome: 'failed' | 'timed out' | 'was canceled',
    message: string,
    options: FailureOptions,
    /** The effects of the unsuccessful entity methods among the child and its descendants. */
    readonly remainingEffects: RemainingEffect[] = [],
  ) {
    super(message, options)
  }
}

/** @internal These texts are not own properties, because a function may pass those of an error to a call. */
export const earlierErrors = new WeakMap<object, string>()

/** A step, task or child has no attempt left. */
export class StepFailed extends CallError {}

/** A wait has timed out. A StepFailed whose last attempt timed out is also an instance of TimedOut. */
export class TimedOut extends CallError {
  static override [Symbol.hasInstance](value: unknown): boolean {
    return value instanceof CallError && value.outcome === 'timed out'
  }
}

/**
 * The cancellation of the execution has interrupted a call. Code that catches it can make further calls, but only
 * shielded ones if the cancellation is final. To handle a failure, test for {@link StepFailed} and rethrow other errors.
 */
export class Canceled extends CallError {
  /** @internal */
  static override [Symbol.hasInstance](value: unknown): boolean {
    const matches = inherits(value, this)
    if (matches) currentBranch()?.machine.cancellation.noteTest()
    return matches
  }
}

/** Like `instanceof Canceled`, but does not count as a test by the application. */
export function isCanceled(value: unknown): value is Canceled {
  return inherits(value, Canceled)
}

function inherits(value: unknown, type: object): boolean {
  return Function.prototype[Symbol.hasInstance].call(type, value)
}

// A minifier renames classes, but these names are recorded as error types.
for (const [name, type] of Object.entries({
  Failure,
  Terminal,
  RetryAfter,
  CallError,
  StepFailed,
  TimedOut,
  Canceled,
})) {
  Object.defineProperty(type, 'name', { value: name })
}

/** A signal does not fit its schema. If the function does not catch it, the call waits for the next signal. */
export class BadSignal extends Error {
  override name = 'BadSignal'

  constructor(
    /** The name of the signal. */
    readonly signal: string,
    /** The payload before validation. */
    readonly payload: unknown,
    cause: unknown,
  ) {
    super(`signal ${signal}: ${messageOf(cause)}`, { cause })
  }
}

/** Unwinds a branch that has lost a race, and rejects a canceled future. A catch block must rethrow it. */
export class Dropped extends Error {
  override name = 'Dropped'

  constructor() {
    super('the call or branch was canceled')
  }
}

/** Returns the first error of a class among an error and its causes. */
export function findCause<T>(error: unknown, type: abstract new (...args: never[]) => T): T | undefined {
  for (let depth = 0; error instanceof Error && depth < 16; depth++) {
    if (inherits(error, type)) return error as T
    error = causeOf(error)
  }
  return undefined
}

/** Returns a message of limited length for any thrown value. */
export function messageOf(error: unknown): string {
  if (error instanceof CallError)
    return shorten(`${error.ref} ${error.outcome}${error.message && ': '}${error.message}`)
  if (isError(error)) return redactedMessages.get(error.name) ?? shorten(error.message || error.name)
  return shorten(typeof error === 'string' ? error : inspect(error))
}

/**
 * Returns the type and message of an error and its causes. It keeps line breaks, so that the server can recognize and
 * mask a multi-line secret.
 */
export function reasonOf(error: unknown): string {
  let text = summaryOf(error)
  for (const cause of causesOf(error)) if (!text.includes(messageOf(cause))) text += `; caused by ${summaryOf(cause)}`
  return shorten(text)
}

/** Returns the stack traces of an error and its causes, for the worker's log. */
export function traceOf(error: unknown): string {
  return [error, ...causesOf(error)].map((each) => stackOf(each) ?? summaryOf(each)).join('\ncaused by ')
}

/** Returns the reason for a stall, followed by the stack trace if an error has caused it. */
export function withTraceOf(reason: string, error: unknown): string {
  if (error === undefined) return reason
  return reason === reasonOf(error) ? traceOf(error) : `${reason}\n${traceOf(error)}`
}

/** Like messageOf, but with the error's type if that adds information. */
function summaryOf(error: unknown): string {
  const type = typeOf(error)
  if (['Error', 'TimedOut', 'Canceled', messageOf(error)].includes(type)) return messageOf(error)
  return shorten(
    error instanceof CallError
      ? `${error.ref} ${error.outcome}: ${type}: ${error.message}`
      : `${type}: ${messageOf(error)}`,
  )
}

function stackOf(error: unknown): string | undefined {
  return isError(error) ? formatStack(shorten(`${typeOf(error)}: ${messageOf(error)}`), error) : undefined
}

function causesOf(error: unknown): unknown[] {
  const causes = []
  while (error instanceof Error && !redactedMessages.has(error.name) && causes.length < maxCauses) {
    error = causeOf(error)
    if (error !== undefined && error !== null) causes.push(error)
  }
  return causes
}

function causeOf(error: Error): unknown {
  return error instanceof AggregateError ? (error.cause ?? error.errors[0]) : error.cause
}

/** Returns the output for a failure or a stall. The output of a whole execution has no stacks, because callers read it. */
export function describeError(error: unknown, withStacks = true): string {
  const failure = findCause(error, Failure)
  const fields = (each: unknown, type: string, cause?: object) => ({
    type: shorten(type),
    message: messageOf(each),
    stack: withStacks ? stackOf(each) : undefined,
    cause,
  })
  const cause = causesOf(error).reduceRight<object | undefined>(
    (inner, each) => fields(each, typeOf(each), inner),
    undefined,
  )
  const text = stringify(fields(error, typeOf(failure ?? error), cause))
  return `{"error":${text.slice(0, -1)}${dataField(failure?.data)}}}`
}

/** Reads the error in the output of a failed call or execution. Other workers may report any output. */
export function parseError(output: string, reason: string): { type: string; message: string; data: unknown } {
  const { error } = parse(output || '{}') as { error?: unknown }
  const { type, message, data } = isObject(error) ? error : ({} as Record<string, unknown>)
  const text = (value: unknown, otherwise: string) => (typeof value === 'string' && value) || otherwise
  return { type: text(type, 'Error'), message: text(message, reason), data }
}

function typeOf(error: unknown): string {
  if (error instanceof Failure) return isMinified(error, error.type) ? error.name : error.type
  return (isError(error) && (error.name === 'Error' ? error.constructor.name : error.name)) || 'Error'
}

/** Reports whether type is the name of the error's class, and is as short as the names that a minifier generates. */
function isMinified(error: Error, type: string): boolean {
  return type === error.constructor.name && type.length <= 2
}

/** Returns a warning if the reported type of an error is a minified class name, which changes with every build. */
export function minifiedTypeWarning(thrown: unknown): string | undefined {
  const error = findCause(thrown, Failure) ?? thrown
  if (!isError(error) || !isMinified(error, typeOf(error))) return undefined
  return (
    `the error type "${typeOf(error)}" looks minified, so comparisons with StepFailed.type will fail; ` +
    "set name = 'MyError' in the class, or keep class names in the bundler (esbuild: --keep-names)"
  )
}

function dataField(data: unknown): string {
  try {
    const text = stringify(data)
    return text === 'null' || Buffer.byteLength(text) > maxErrorData ? '' : `,"data":${text}`
  } catch {
    return '' // The failure itself must still be reported.
  }
}

function isError(value: unknown): value is Error {
  return value instanceof Error && typeof value.message === 'string' && typeof value.name === 'string'
}

function shorten(text: string): string {
  return text.length > maxReason ? `${text.slice(0, maxReason)}…` : text
}
