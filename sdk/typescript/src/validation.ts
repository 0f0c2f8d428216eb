// Checks that declarations share.
import { inspect } from 'node:util'
import { type Duration, toMillis } from './duration.js'
import { messageOf } from './errors.js'
import { callerOf } from './stack.js'

export const maxInt32 = 2 ** 31 - 1

/** Runs the checks of a declaration. An error gets the subject, and the file and line from which callee was called. */
export function validated<T>(callee: (...args: never[]) => unknown, subject: string, check: () => T): T {
  try {
    return check()
  } catch (error) {
    // eslint-disable-next-line preserve-caught-error -- The cause would only repeat the message.
    throw new TypeError(`${callerOf(callee)}: ${subject}: ${messageOf(error)}`)
  }
}

/** Throws if options has a value for a key that is not allowed. */
export function checkKeys(options: object, allowed: readonly string[]): void {
  for (const [key, value] of Object.entries(options)) {
    if (value === undefined || allowed.includes(key)) continue
    throw new TypeError(`${key} is not a valid option here; the options are ${allowed.join(', ')}`)
  }
}

/** Throws if an option is set to a value that is not allowed. */
export function checkChoice(option: string, value: unknown, allowed: readonly unknown[]): void {
  if (value === undefined || allowed.includes(value)) return
  throw new TypeError(
    `${option} is ${inspect(value)}, but must be ${allowed.map((each) => inspect(each)).join(' or ')}`,
  )
}

/** Throws if an option is set to something other than a Standard Schema. */
export function checkSchema(option: string, schema: unknown): void {
  if (schema && !('~standard' in Object(schema))) throw new TypeError(`${option} must be a Standard Schema`)
}

/** Checks the name of a request or a method, which becomes the last part of a definition's name. */
export function checkShortName(kind: string, name: unknown): void {
  if (typeof name === 'string' && /^[\w-]{1,64}$/.test(name)) return
  throw new TypeError(`the ${kind} name "${String(name)}" must have 1 to 64 letters, digits, underscores and hyphens`)
}

/** Converts an option to seconds. It rejects fractions, because `timeout: 30` is rarely meant as 30 milliseconds. */
export function wholeSeconds(option: string, duration: Duration | undefined, minimum: number): number | undefined {
  if (duration === undefined) return undefined
  const seconds = String(duration).startsWith('-') ? NaN : toMillis(duration) / 1000
  if (Number.isInteger(seconds) && seconds >= minimum && seconds <= maxInt32) return seconds
  const found = typeof duration === 'number' ? `${duration} ms` : duration
  throw new TypeError(`${option} is ${found}, but must be a whole number of seconds from ${minimum}, such as '30s'`)
}
