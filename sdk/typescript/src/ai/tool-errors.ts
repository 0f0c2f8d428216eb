// Selects the errors of tools that the framework receives in a forward-only function, and restores their classes.
import type { Tool } from 'ai'
import type { Activation } from '../activation.js'
import { Canceled, Dropped, Failure, findCause, StepFailed, Terminal } from '../errors.js'
import { spec } from '../spec.js'
import { Continuation, recoveryOf } from '../terminal-errors.js'
import { CodeMismatch } from '../worker/step-run.js'
import { toData } from './tool-results.js'

type ErrorClass = abstract new (...args: never[]) => Error

/** The stored form of an error that the framework receives. A mock needs only type and message. */
export interface RaisedError {
  type: string
  message: string
  name?: string
  /** The name of the nearest declared class. It is absent if that class is Terminal. */
  class?: string
  properties?: object
}

const declared = Symbol('raises')

/**
 * Declares the errors that a tool reports to the model. In a forward-only function, the framework receives only these
 * errors and `Terminal`. Any other error is retried and then waits, because the model could repeat a payment that has
 * timed out. In an {@link inFunction} tool, it stalls the function. Classic functions ignore the declaration.
 *
 * A recorded error keeps its class, name, message and public data properties. An undeclared subclass becomes its
 * nearest declared class. Pawl stores the name of the class, so renaming the class stalls open executions.
 *
 * @param types - Subclasses of `Error` that mean that the tool has had no effect.
 * @returns A marked copy of the tool.
 * @throws `TypeError` for any other type, for two classes with one name, or if `execute` is missing or is a Pawl step.
 * @example
 * ```ts
 * const lookUp = raises(tool({ inputSchema, execute: findOrder }), NotFound)
 * ```
 */
export function raises<T extends { execute?: unknown }>(tool: T, ...types: ErrorClass[]): T {
  if (typeof tool?.execute !== 'function') throw new TypeError('raises needs a tool that has an execute function')
  if (spec in tool.execute)
    throw new TypeError('raises does not apply to a Pawl step or function; throw pawl.Terminal in its body instead')
  if (!types.every((type) => type?.prototype instanceof Error))
    throw new TypeError('raises needs subclasses of Error, because Error itself would include timeouts')
  const all = [...new Set([...declaredBy(tool), ...types])]
  const repeated = all.find(({ name }, i) => all.findIndex((type) => type.name === name) < i)
  if (repeated) throw new TypeError(`raises got two classes with the name "${repeated.name}"; rename one of them`)
  return { ...tool, [declared]: all }
}

/** Returns the error that the framework may receive for a thrown value, or undefined if it must not receive one. */
export function selectError(tool: Tool, error: unknown): Error | undefined {
  const internal: ErrorClass[] = [Canceled, Dropped, Continuation, CodeMismatch]
  if (recoveryOf(error) || internal.some((type) => findCause(error, type))) return undefined
  return declaredBy(tool).some((type) => error instanceof type) ? (error as Error) : findCause(error, Terminal)
}

/** Returns the Terminal that has failed a call. A call with onError may have failed with an unknown outcome instead. */
export function terminalOfCall({ raisingCalls }: Activation, error: unknown): Error | undefined {
  const failed = findCause(error, StepFailed)
  if (failed?.outcome !== 'failed' || failed.type === 'TimedOut' || raisingCalls.has(failed.ref)) return undefined
  return Object.assign(new Terminal(failed.message, failed), { name: failed.type })
}

/** Omits the properties that contain class instances, such as an HTTP client with its credentials. */
export function storeRaised(tool: Tool, error: Error): RaisedError {
  const types = declaredBy(tool).filter((type) => error instanceof type)
  const nearest = types.find((type) => !types.some((other) => other.prototype instanceof type))
  const isTerminal = error instanceof Terminal && !(nearest?.prototype instanceof Terminal)
  const properties = Object.fromEntries(Object.entries(error).filter(([, value]) => isData(value)))
  const { name, message } = error
  const type = error instanceof Failure ? error.type : name === 'Error' ? error.constructor.name : name
  return { type, message, name, class: isTerminal ? undefined : nearest?.name, properties }
}

/** Rebuilds an error without calling its constructor. It returns undefined if the tool no longer declares the class. */
export function restoreRaised(tool: Tool, stored: RaisedError): Error | undefined {
  const { type, message, name = type, properties = { type } } = stored
  const errorClass = stored.class === undefined ? Terminal : declaredBy(tool).find(({ name }) => name === stored.class)
  if (!errorClass) return undefined
  const error: Error = Object.setPrototypeOf(new Error(message), errorClass.prototype)
  Object.defineProperty(error, 'name', { value: name, writable: true, configurable: true })
  return Object.defineProperties(error, Object.getOwnPropertyDescriptors(properties))
}

function declaredBy(tool: object): ErrorClass[] {
  return Reflect.get(tool, declared) ?? []
}

function isData(value: unknown): boolean {
  try {
    return !toData(value).lossy
  } catch {
    return false // The value is circular.
  }
}
