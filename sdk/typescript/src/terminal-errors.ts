import { inspect } from 'node:util'
import { findCause, Terminal } from './errors.js'

type ErrorClass = abstract new (...args: never[]) => Error

const classes = new Set<ErrorClass>([Terminal])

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
export function failsFunction(error: unknown): boolean {
  return [...classes].some((type) => findCause(error, type))
}
