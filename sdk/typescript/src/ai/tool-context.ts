// Records the changes that a tool makes to its context, so that a replay can apply them without running the tool.
import { isDeepStrictEqual } from 'node:util'
import { Terminal } from '../errors.js'
import { isPlainObject } from './values.js'

/** The top-level fields that a tool has set or deleted. */
export interface ContextChanges {
  set: object
  deleted: string[]
}

/** Copies a plain object and its JSON fields. Other fields, such as a database client, are shared. */
export function copyData(value: unknown): unknown {
  if (!isPlainObject(value)) return value
  return Object.fromEntries(
    Object.entries(value).map(([key, field]) => [key, isData(field) ? structuredClone(field) : field]),
  )
}

function isData(value: unknown, parents: unknown[] = []): boolean {
  if (!Array.isArray(value) && !isPlainObject(value))
    return value instanceof Date || (Object(value) !== value && typeof value !== 'symbol')
  return !parents.includes(value) && Object.values(value).every((member) => isData(member, [...parents, value]))
}

/** Returns the changes that a tool has made to its copy of the context. */
export function changesOf(before: unknown, after: unknown): ContextChanges | undefined {
  if (!isPlainObject(before) || !isPlainObject(after)) return undefined
  const changed = Object.entries(after).filter(
    ([key, value]) => isData(value) && !isDeepStrictEqual(value, before[key]),
  )
  const deleted = Object.keys(before).filter((key) => before[key] !== undefined && after[key] === undefined)
  return changed.length + deleted.length > 0 ? { set: Object.fromEntries(changed), deleted } : undefined
}

/** Applies all changes, or throws ContextConflict and applies none. base is the context at the start of the tool call. */
export function applyChanges(context: unknown, base: unknown, changes: ContextChanges | undefined): void {
  if (!changes || !isPlainObject(context) || !isPlainObject(base)) return
  const fields = [...Object.entries(changes.set), ...changes.deleted.map((key) => [key, undefined] as const)]
  const merged = fields.map(([key, value]) => [key, merge(base[key], context[key], value, `context.${key}`)] as const)
  for (const [key, value] of merged) {
    if (value === undefined) delete context[key]
    else context[key] = value
  }
}

/** Performs a three-way merge. Equal numbers also conflict, because each tool may have added the same amount. */
function merge(base: unknown, current: unknown, changed: unknown, path: string): unknown {
  if (isDeepStrictEqual(base, current)) return changed
  if (isDeepStrictEqual(base, changed)) return current
  const [list, fields] = [base ?? [], base ?? {}]
  if (Array.isArray(list) && startsWith(current, list) && startsWith(changed, list)) {
    return [...current, ...changed.slice(list.length)]
  }
  if (isPlainObject(fields) && isPlainObject(current) && isPlainObject(changed)) {
    const keys = Object.keys({ ...current, ...changed })
    const entries = keys.map((key) => [key, merge(fields[key], current[key], changed[key], `${path}.${key}`)])
    return Object.fromEntries(entries.filter(([, value]) => value !== undefined))
  }
  if (current === changed && typeof changed !== 'number' && typeof changed !== 'bigint') return changed
  throw new Terminal(`parallel tool calls have changed ${path}; set toolCallConcurrency to 1, or append to an array`, {
    type: 'ContextConflict',
  })
}

function startsWith(value: unknown, prefix: unknown[]): value is unknown[] {
  return Array.isArray(value) && isDeepStrictEqual(value.slice(0, prefix.length), prefix)
}
