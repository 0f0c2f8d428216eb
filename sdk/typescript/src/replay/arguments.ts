// A deployment may add an optional field to the arguments of a call, which changes their digest. A forward-only
// function therefore also compares the recorded JSON. docs/internals/renamed-fields.md specifies the rules.
import { isDeepStrictEqual } from 'node:util'
import { parse } from '../json.js'
import { isObject } from '../payload.js'
import type { Call } from './branch.js'
import { type CallRecord, startsExecution, stepKey } from './journal.js'
import { causesWork, type Group, type Loaded } from './records.js'

/** The limit for the records whose JSON one call is compared with. */
const maxComparedRecords = 256

/** Reports whether the JSON of a group's records may decide the match of a call. */
export function needsArguments(group: Group, { call, options, machine }: Call): boolean {
  if (!machine.forwardOnly || !causesWork(call.kind) || options.onlyDigest) return false
  const oldest = group.firstUnused()
  return oldest !== undefined && oldest.digest !== call.digest
}

/**
 * Returns the oldest unused record that equals a call, except that it lacks fields which hold their defaults in the
 * call. It returns undefined if an older record has the call's digest, or if the two are separate calls.
 */
export function matchByDefaults(group: Group, { call, options }: Call): Loaded | undefined {
  let current
  for (const record of group.upcoming(maxComparedRecords)) {
    if (record.slot || (stepKey(record) && stepKey(call) && record.key !== call.key)) continue
    if (record.digest === call.digest) return undefined
    if (!record.input || (startsExecution(call.kind) && (record.childKey ?? '') !== (call.key ?? ''))) continue
    current ??= parse(call.input)
    const isEqual = firstDifference(argumentsOf(record), current, options.declaration?.(), '') === undefined
    if (isEqual && !group.isSeparate(record, call.digest)) return record
  }
  return undefined
}

/** Returns a remark that names the first field in which a call differs from a record, or an empty string. */
export function changedField({ call, options }: Call, record: CallRecord): string {
  if (!record.input) return ''
  const path = firstDifference(argumentsOf(record), parse(call.input), options.declaration?.(), '')
  return path && path !== '.result' ? ` (the field ${path.slice(1)} differs)` : ''
}

function argumentsOf(record: CallRecord): unknown {
  return (record.parsedInput ??= parse(record.input ?? '{}'))
}

/**
 * Returns the path of the first difference, in which each name starts with a dot. The current arguments may have
 * additional members that hold their declared defaults.
 */
function firstDifference(recorded: unknown, current: unknown, declared: unknown, path: string): string | undefined {
  // A wrapped list has one more level than its declaration.
  const element: unknown = Array.isArray(declared) ? declared[0] : declared
  if (Array.isArray(recorded) && Array.isArray(current)) {
    let found = recorded.length === current.length ? undefined : path
    for (let i = 0; i < current.length && found === undefined; i++)
      found = firstDifference(recorded[i], current[i], element, path)
    return found
  }
  if (!isObject(recorded) || !isObject(current)) return recorded === current ? undefined : path
  const fields = isObject(declared) ? declared : undefined
  for (const name of new Set([...Object.keys(recorded), ...Object.keys(current)])) {
    if (!Object.hasOwn(current, name)) return `${path}.${name}`
    if (Object.hasOwn(recorded, name)) {
      const field = fields ? (fields[`?${name}`] ?? fields[`!${name}`]) : element
      const found = firstDifference(recorded[name], current[name], field, `${path}.${name}`)
      if (found !== undefined) return found
    } else if (!isDeepStrictEqual(current[name], fields?.[`=${name}`])) {
      return `${path}.${name}`
    }
  }
  return undefined
}
