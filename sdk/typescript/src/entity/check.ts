// Checks the stored states of entities against new code.
import type { Client } from '../client/client.js'
import { absentFrom, describeNames, type EntitySpec, EntityState, optsIn } from './state.js'
import { NewerState, upgrade } from './version.js'
import { messageOf } from '../errors.js'
import { parse } from '../json.js'
import { hasMask } from '../masks.js'
import { decode, encodeObject, isObject } from '../payload.js'
import type { CallOptions } from '../rpc/connection.js'

/** The limit for each type, so that a check ends in seconds. */
const maxStates = 10_000
/** The server's limit for a page of states. */
const pageSize = 1000
/** The limit for each type, because a message may contain an index that differs in every state. */
const maxProblems = 20

/** The kinds of problems, from the most severe one. */
const kinds = ['newer', 'invalid', 'renamed', 'unknown', 'masked'] as const

interface Problem {
  kind: (typeof kinds)[number]
  text: string
  /** Set if a call would not stall. */
  continues?: boolean
}

/** The stored fields that the code lacks, and the fields of the same objects that get their defaults. */
interface FieldNames {
  unknown: Set<string>
  missing: Set<string>
}

/** Returns the findings for the stored states of a type, and passes their other problems to warn. */
export async function checkStates(
  { api }: Client,
  entity: EntitySpec,
  options: CallOptions,
  warn: (message: string) => void,
): Promise<{ stalls: boolean; reason: string }[]> {
  const problems = new Map<string, Problem & { keys: string[] }>()
  let [count, invalid, cursor] = [0, 0, '']
  do {
    const limit = Math.min(pageSize, maxStates - count)
    const page = await api.entities.list({ type: entity.type, cursor, limit }, options)
    for (const { key, state, running } of page.entities) {
      const problem = await problemOf(entity, state)
      if (!problem) continue
      if (problem.kind === 'invalid') invalid++
      if (problem.kind === 'invalid' && running) continue // The replay of that call reports the problem.
      if (!problems.has(problem.text)) problems.set(problem.text, { ...problem, keys: [] })
      problems.get(problem.text)?.keys.push(key)
    }
    count += page.entities.length
    cursor = page.next
  } while (cursor && count < maxStates)
  if (cursor) warn(`check has read only the first ${count} states of ${entity.type}`)

  const failing = optsIn(entity) || invalid === count ? ['newer', 'invalid', 'renamed'] : ['newer']
  const sorted = [...problems.values()].sort((a, b) => kinds.indexOf(a.kind) - kinds.indexOf(b.kind))
  const findings = []
  for (const { kind, text, keys, continues } of sorted.slice(0, maxProblems)) {
    const others = keys.length > 1 ? ` and ${keys.length - 1} more` : ''
    const reason = `the state of key ${JSON.stringify(keys[0])}${others}: ${text}`
    if (failing.includes(kind)) findings.push({ stalls: !continues, reason })
    else warn(`entity ${entity.type}: ${reason}`)
  }
  return findings
}

async function problemOf(entity: EntitySpec, stored: string): Promise<Problem | undefined> {
  const names: FieldNames = { unknown: new Set(), missing: new Set() }
  let continues: boolean
  try {
    const loaded = new EntityState(entity, stored)
    continues = !loaded.suspectedRename(await loaded.check())
    const { state } = upgrade(entity, stored)
    delete state['pawl.types']
    if (entity.schema) {
      compareWithSchema(
        state,
        await decode(encodeObject(loaded.value), { schema: entity.schema, foreign: true }),
        names,
      )
    } else {
      compareWithDefaults(state, parse(entity.defaults), names, true)
    }
  } catch (error) {
    const text = messageOf(error)
    if (error instanceof NewerState) return { kind: 'newer', text }
    if (!hasMask(stored)) return { kind: 'invalid', text }
    return { kind: 'masked', text: `check cannot read its masked values, which may cause this error: ${text}` }
  }
  if (names.unknown.size === 0) return undefined
  const kind = names.missing.size === 0 ? 'unknown' : 'renamed'
  return { kind, text: describeNames(entity, [...names.unknown], [...names.missing]), continues }
}

/** Compares a state with the output of its schema, which usually omits the fields that the schema does not declare. */
function compareWithSchema(stored: unknown, output: unknown, names: FieldNames): void {
  if (Array.isArray(stored) && Array.isArray(output)) {
    stored.forEach((item, index) => compareWithSchema(item, output[index], names))
  } else if (isObject(stored) && isObject(output) && Object.getPrototypeOf(output) === Object.prototype) {
    addNames(stored, output, names)
    for (const key of Object.keys(stored)) compareWithSchema(stored[key], output[key], names)
  }
}

/** Compares a state with the defaults. A nested object that has all keys of its default may be a map, and is accepted. */
function compareWithDefaults(stored: unknown, defaults: unknown, names: FieldNames, isRoot = false): void {
  if (!isObject(stored) || !isObject(defaults)) return
  if (isRoot || absentFrom(stored, defaults).length > 0) addNames(stored, defaults, names)
  for (const key of Object.keys(defaults)) compareWithDefaults(stored[key], defaults[key], names)
}

function addNames(stored: object, known: object, { unknown, missing }: FieldNames): void {
  const others = absentFrom(known, stored)
  for (const key of others) unknown.add(key)
  if (others.length > 0) for (const key of absentFrom(stored, known)) missing.add(key)
}
