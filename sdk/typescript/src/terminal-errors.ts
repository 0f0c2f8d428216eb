import { inspect } from 'node:util'
import { BadSignal, CallError, Dropped, type FailureOptions, findCause, Terminal } from './errors.js'

type ErrorClass = abstract new (...args: never[]) => Error

const classes = new Set<ErrorClass>([Terminal])
/** The classes that an adapter has registered. A bug can cause them, so they stall a forward-only function. */
export const classicTerminalClasses = new Set<ErrorClass>()

/** The way in which a step of a forward-only function waits. A step that has had its effect is parked. */
type Recovery = 'retry' | 'park'
const recoveries = new WeakMap<Terminal, Recovery>()

/** Thrown by continueWith. */
export class Continuation extends Error {
  override name = 'Continuation'

  constructor(readonly input: unknown) {
    super('a catch block must rethrow the error of pawl.continueWith')
  }
}

/**
 * Registers error classes that are expected outcomes, such as a library's usage limit. If a function does not catch
 * such an error, its compensations run and the execution fails instead of stalling. Steps still retry these errors.
 *
 * @param types - Subclasses of `Error`. The registration includes their subclasses, and applies to the whole process.
 * @throws `TypeError` for any other value, including `Error` itself.
 */
export function terminalErrors(...types: ErrorClass[]): void {
  for (const type of types) {
    if (type?.prototype instanceof Error) continue
    throw new TypeError(`pawl.terminalErrors: found ${inspect(type, { depth: -1 })}, but needs subclasses of Error`)
  }
  for (const type of types) classes.add(type)
}

/** Reports whether an error or one of its causes is Terminal, or has a registered class. */
export function failsFunction(error: unknown, forwardOnly: boolean): boolean {
  if (forwardOnly && recoveryOf(error)) return false
  return [...classes, ...(forwardOnly ? [] : classicTerminalClasses)].some((type) => findCause(error, type))
}

/** Reports whether an error would stall a forward-only function that does not catch it. */
export function isBug(error: unknown): boolean {
  const expected: ErrorClass[] = [CallError, Dropped, BadSignal, Continuation]
  return !expected.some((type) => findCause(error, type)) && !failsFunction(error, true)
}

/** Reports whether an error has a class that JavaScript itself throws for wrong code. */
export function isProgrammingError(error: unknown): boolean {
  return [TypeError, ReferenceError, RangeError, SyntaxError].some((type) => error instanceof type)
}

/** Returns a bug among the errors of Promise.any. Without that bug, its alternative might have succeeded. */
export function findAggregatedBug(error: unknown): unknown {
  if (!(error instanceof AggregateError) || classes.has(AggregateError)) return undefined
  return error.errors.find(
    (each) => !findCause(each, CallError) && !findCause(each, Dropped) && !failsFunction(each, true),
  )
}

/**
 * Returns an error for a problem that the SDK has detected. It is terminal only in classic executions, because the
 * application has not decided to end the work.
 */
export function classicTerminal(recovery: Recovery, message: string, options?: FailureOptions): Terminal {
  const error = new Terminal(message, options)
  Error.captureStackTrace(error, classicTerminal)
  recoveries.set(error, recovery)
  return error
}

/** Returns the recovery if the first Terminal among an error and its causes comes from classicTerminal. */
export function recoveryOf(error: unknown): Recovery | undefined {
  const terminal = findCause(error, Terminal)
  return terminal && recoveries.get(terminal)
}
