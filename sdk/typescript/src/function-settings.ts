// Validates the options of forward-only functions.
import { inspect } from 'node:util'
import type { Duration } from './duration.js'
import { inputSchemaOf } from './input-schema.js'
import type { Schema } from './payload.js'
import { wholeSeconds } from './validation.js'
import type { EncodedSettings } from './work-stream/messages.js'

/** The settings of a forward-only function. A worker registers them when it starts. */
export interface FunctionSettings {
  /** An execution that is still open after this time stops and compensates. The default is no limit. */
  timeLimit?: Duration
  /** The names of the payload fields whose values are hidden from readers, such as the console. */
  maskedFields?: readonly string[]
  /** Describes the function in the console and the CLI. */
  description?: string
}

export const settingNames = ['timeLimit', 'maskedFields', 'description'] as const

/** Validates the settings of a forward-only function, and returns their request fields. */
export function encodeSettings(options: FunctionSettings & { input?: Schema }): EncodedSettings {
  const { timeLimit, maskedFields = [], description = '', input } = options
  if (!Array.isArray(maskedFields) || !maskedFields.every((name) => typeof name === 'string' && name)) {
    throw new TypeError(`maskedFields is ${inspect(maskedFields)}, but must be an array of field names`)
  }
  if (typeof description !== 'string')
    throw new TypeError(`description is ${inspect(description)}, but must be a string`)
  const timeLimitSeconds = BigInt(wholeSeconds('timeLimit', timeLimit, 1) ?? 0)
  return { timeLimitSeconds, maskedFields: [...maskedFields], description, inputSchema: inputSchemaOf(input) }
}

/** Throws if a classic function has a setting. */
export function refuseSettings(options: FunctionSettings): void {
  const name = settingNames.find((name) => options[name] !== undefined)
  if (name) throw new TypeError(`${name} needs a forward-only function; use pawl.durableFn, or set rules: '0.6'`)
}

/** Throws if a forward-only function has an option that selects classic behaviour. */
export function refuseClassicOptions(options: { strict?: boolean; rules?: string; onContinue?: string }): void {
  const { strict, rules = '0.6', onContinue } = options
  if (strict === false) throw new TypeError('a forward-only function is always strict; remove the option strict')
  if (rules !== '0.6') {
    throw new TypeError(`rules is ${inspect(rules)}, but pawl.durableFn always uses '0.6'; remove it, or use pawl.fn`)
  }
  if (onContinue !== undefined) {
    throw new TypeError('continueWith always discards the compensations of a forward-only function; remove onContinue')
  }
}
