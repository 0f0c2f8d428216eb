// Intercepts the parsing of structured output, and restores a recorded output.
import { isDeepStrictEqual } from 'node:util'
import type * as ai from 'ai'
import { decode, encode } from '../payload.js'
import { toData } from './tool-results.js'
import { isPlainObject, isTypedValue, marshal, unmarshal } from './values.js'

export type OutputSpec = ai.Output.Output
type Interceptor = (parse: () => Promise<unknown>, text: string) => Promise<unknown>

/** The result of restoreOutput if the recorded output does not have the structure of the new one. */
export const incompatible = Symbol('incompatible')

const wrapped = new WeakSet<OutputSpec>()
/** Many runs can share an output setting. The usage object of its last turn identifies a run. */
const interceptors = new WeakMap<object, Interceptor>()

/** Intercepts the parsing of one run's output. Other runs are unaffected. It returns false for a frozen setting. */
export function interceptOutput(spec: OutputSpec, usage: object, interceptor: Interceptor): boolean {
  interceptors.set(usage, interceptor)
  if (wrapped.has(spec)) return true
  const original = spec.parseCompleteOutput
  const replacement: typeof original = function (this: OutputSpec, options, context) {
    const parse = () => original.call(this, options, context)
    const intercept = interceptors.get(context?.usage)
    interceptors.delete(context?.usage) // A custom output may delegate to another one.
    return intercept ? intercept(parse, options.text) : parse()
  }
  if (Reflect.set(spec, 'parseCompleteOutput', replacement)) wrapped.add(spec)
  return wrapped.has(spec)
}

/** Parses the output of a finished run now. The framework receives the same result when it parses the output. */
export function parseEagerly(
  spec: OutputSpec,
  { text, response, usage, finishReason }: ai.StepResult<ai.ToolSet>,
): Promise<unknown> {
  const intercept = interceptors.get(usage)
  const key = { ...usage } // With the same key, an output that delegates to another one would await its own result.
  if (intercept) interceptors.set(key, intercept)
  const result = spec.parseCompleteOutput({ text }, { response, usage: key, finishReason })
  interceptors.set(usage, () => result)
  return result
}

/** Reports whether interceptOutput has succeeded for a run. */
export function isIntercepted(spec: OutputSpec, usage: object): boolean {
  return wrapped.has(spec) && interceptors.has(usage)
}

/** Returns the stored form of an output, or an empty object if it is circular or too large. */
export function storeOutput(output: unknown): object {
  try {
    return decode(encode(marshal({ output: toData(output).data })), {}) as object
  } catch {
    return {}
  }
}

/**
 * Returns a parsed output with the recorded values, such as a generated id. Both must have the same fields and types.
 * A class instance cannot be rebuilt, so its JSON form must be equal.
 */
export function restoreOutput(parsed: unknown, recorded: unknown): unknown {
  if (recorded === '***' || isDeepStrictEqual(parsed, recorded)) return parsed
  if ((isPlainObject(parsed) && !parsed.toJSON) || Array.isArray(parsed)) return restoreFields(parsed, recorded)
  if (Object(parsed) === parsed && !isTypedValue(parsed)) {
    return isDeepStrictEqual(unmarshal<{ output?: unknown }>(storeOutput(parsed)).output, recorded)
      ? parsed
      : incompatible
  }
  if ((parsed ?? recorded ?? null) === null) return parsed // JSON stores an undefined array item as null.
  return parsed?.constructor === recorded?.constructor ? recorded : incompatible
}

function restoreFields(parsed: object, recorded: unknown): unknown {
  if (!(Array.isArray(parsed) ? Array.isArray(recorded) : isPlainObject(recorded))) return incompatible
  const fields = new Map(Object.entries(recorded as object))
  const entries = Object.entries(parsed).map(([key, value]) => [key, restoreOutput(value, fields.get(key))] as const)
  if ([...fields.keys()].some((key) => !Object.hasOwn(parsed, key))) return incompatible
  if (entries.some(([, value]) => value === incompatible)) return incompatible
  return Array.isArray(parsed) ? entries.map(([, value]) => value) : Object.fromEntries(entries)
}
