// Finds the values in an entity's state that JSON would change or omit.
import { atPath } from '../json.js'

type Container = Record<PropertyKey, unknown>

/** Describes the first difference between the state that a method has left and the state that the next call gets. */
export function stateDifference(left: unknown, loaded: unknown, path: PropertyKey[] = []): string | undefined {
  if (left === loaded) return undefined
  const [before, after] = [typeName(left), typeName(loaded)]
  if (before !== after || !isContainer(left) || !isContainer(loaded)) {
    const advice = 'convert the value to null, a string, a number, an array or a plain object'
    return atPath(path, `the next call would get ${after} instead of ${before}; ${advice}`)
  }
  // Only the loaded array has keys for the holes of a sparse array.
  for (const key of Reflect.ownKeys({ ...left, ...loaded })) {
    if (Object.hasOwn(loaded, key)) {
      const difference = stateDifference(left[key], loaded[key], [...path, key])
      if (difference) return difference
    } else if (left[key] !== undefined) {
      return atPath([...path, key], 'the next call would not get this property; use a plain object with string keys')
    }
  }
  return undefined
}

/**
 * Throws if the result of a migration contains undefined, which usually comes from a misspelled field. A migration may
 * use undefined only to delete a stored field that has no default.
 */
export function refuseUndefined(result: unknown, stored: unknown, defaults: unknown, path: string[] = []): void {
  if (result === undefined && (stored === undefined || defaults !== undefined)) {
    throw new Error(atPath(path, 'the value is undefined; return a value or null, or omit the field'))
  }
  if (!isContainer(result) || typeof result.toJSON === 'function') return
  for (const [key, value] of Object.entries(result)) {
    refuseUndefined(value, member(stored, key), member(defaults, key), [...path, key])
  }
}

function member(value: unknown, key: string): unknown {
  return isContainer(value) && Object.hasOwn(value, key) ? value[key] : undefined
}

function isContainer(value: unknown): value is Container {
  return typeof value === 'object' && value !== null
}

/** Identifies a class by its name, because test runners such as Jest have their own Object and Array. */
function typeName(value: unknown): string {
  if (!isContainer(value)) return value === null ? 'null' : typeof value
  const prototype = Object.getPrototypeOf(value) as { constructor?: { name: string } } | null
  return (prototype?.constructor?.name ?? 'Object') || 'a class instance'
}
