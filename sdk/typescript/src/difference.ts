// Compares JSON values for error messages.
import { stringify } from './json.js'
import { isObject } from './payload.js'

/** Describes the first field that differs, and skips masked paths. source names the origin of the expected value. */
export function firstDifference(
  actual: unknown,
  expected: unknown,
  path: string,
  source: string,
  masked?: Set<string>,
): string | undefined {
  if (actual === expected || masked?.has(path)) return undefined
  if (!(isObject(actual) && isObject(expected)) && !(Array.isArray(actual) && Array.isArray(expected))) {
    const show = (value: unknown) => (value === undefined ? 'no value' : abbreviate(stringify(value), 200))
    return `${path} has ${show(actual)}, but ${source} has ${show(expected)}`
  }
  const [now, before] = [new Map(Object.entries(actual as object)), new Map(Object.entries(expected as object))]
  for (const key of new Set([...now.keys(), ...before.keys()])) {
    const difference =
      key !== 'pawl.types' && firstDifference(now.get(key), before.get(key), `${path}.${key}`, source, masked)
    if (difference) return difference
  }
  return undefined
}

/** Truncates a text to limit characters, and marks the truncation with an ellipsis. */
export function abbreviate(text: string, limit: number): string {
  return text.length > limit ? `${text.slice(0, limit)}…` : text
}
