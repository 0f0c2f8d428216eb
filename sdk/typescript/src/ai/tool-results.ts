// Converts the results and errors of tools to their stored form.
import { types } from 'node:util'
import { isPlainObject, isTypedValue, maxDepth } from './values.js'

export interface StoredError {
  /** The text or JSON object that the model receives. */
  modelError?: unknown
  errorFields?: { name?: string; code?: string | number; statusCode?: number }
}

/** A recorded error of a tool, which the model receives. Any other error ends the agent's loop. */
export class ErrorForModel extends Error {
  readonly #text: string

  constructor({ modelError, errorFields }: StoredError) {
    const text = typeof modelError === 'string' ? modelError : JSON.stringify(modelError)
    const prefix = `${errorFields?.name ?? 'Error'}: `
    super(text.startsWith(prefix) ? text.slice(prefix.length) : text)
    this.#text = text
    Object.assign(this, errorFields)
  }

  /** Returns the text that the framework sends to the model. */
  override toString(): string {
    return this.#text
  }
}

/** Carries an error of a forward-only function's tool to the framework, which receives the original. */
export class RaisedForModel extends ErrorForModel {
  constructor(readonly original: Error) {
    super({ modelError: '' })
  }
}

/** Returns the stored form of a thrown value. Most fields of an Error are omitted, because they may contain credentials. */
export function storeError(error: unknown): StoredError {
  if (!(error instanceof Error)) return { modelError: toData(error).data ?? 'unknown error' }
  const fields = ['name', 'code', 'statusCode']
    .map((key) => [key, Reflect.get(error, key)])
    .filter(([, value]) => typeof value === 'string' || typeof value === 'number')
  return { modelError: String(error), errorFields: Object.fromEntries(fields) }
}

/**
 * Converts a value by the rules of JSON.stringify, but keeps the types that marshal supports.
 * lossy reports whether the conversion has removed a class or a function. It throws for a circular value.
 */
export function toData(root: unknown): { data: unknown; lossy: boolean } {
  let lossy = false
  const parents = new Set<unknown>()
  const visit = (original: unknown): unknown => {
    if (isTypedValue(original)) return original
    const { toJSON } = Object(original)
    const value: unknown = typeof toJSON === 'function' ? toJSON.call(original) : original
    const omitted = typeof value === 'function' || typeof value === 'symbol'
    lossy ||= omitted || value !== original
    if (omitted) return undefined
    if (typeof value !== 'object' || value === null) return value
    lossy ||= !Array.isArray(value) && !isPlainObject(value)
    if (types.isBoxedPrimitive(value)) return value.valueOf()
    if (parents.has(original) || parents.size > maxDepth) throw new TypeError('the value is circular or too deep')
    parents.add(original)
    const copy = Array.isArray(value)
      ? Array.from(value, visit)
      : Object.fromEntries(Object.entries(value).map(([key, field]) => [key, visit(field)]))
    parents.delete(original)
    return copy
  }
  return { data: visit(root), lossy }
}
