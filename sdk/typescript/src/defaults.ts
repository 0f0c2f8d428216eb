// Records the values that a schema generates, such as a default id, so that every replay gets the same ones.
import { CallKind } from './gen/function_pb.js'
import { chain, decode, digest, encode, type Format } from './payload.js'
import { Call } from './replay/branch.js'
import type { Machine } from './replay/machine.js'
import { defaultsName } from './replay/records.js'

/** Stands for the function's input in place of a reference name. */
export const inputSource = '$input'
/** Deeper fields are not examined. */
const maxDepth = 32
/** A time within this distance of the clock may have been derived from it. */
const recentMillis = 10 * 365 * 86_400_000

const parsers = {
  string: String,
  number: Number,
  bigint: BigInt,
  boolean: (text: string) => text === 'true',
  date: (text: string) => new Date(Number(text)),
}

/** A scalar that the schema has added to a payload. */
interface Field {
  path: string[]
  type: keyof typeof parsers
  text: string
}

/**
 * Like decode, but records generated defaults, or restores the recorded ones. source is the reference name of the
 * payload's call. All defaults of the input are recorded. Those of results and signals are recorded only if they
 * vary or look like a time, so that a constant default does not add a record to every call.
 */
export function decodeRecorded(machine: Machine, source: string, text: string, format: Format): unknown {
  if (!format.schema) return decode(text, format)
  return chain(decode(text, format), (value) => {
    const raw = decode(text, { ...format, schema: undefined })
    const added = addedFields(value, raw)
    if (added.length === 0) return value
    const identity = { ref: '', kind: CallKind.VALUE, name: defaultsName, digest: digest(source) }
    const record = (fields: Field[]) => {
      const slot = machine.call({ ...identity, input: encode(fields) })
      return slot instanceof Call ? restore(value, added, decode(slot.record.output, {}) as Field[]) : value
    }
    const recorded = machine.records.group(identity.kind, identity.name)?.find(identity)
    if (recorded || source === inputSource) return record(added)
    return chain(decode(text, format), (second) => {
      const again = addedFields(second, raw)
      const generated = added.filter(
        ({ type, text }, i) => text !== again[i]?.text || type === 'date' || looksLikeTime(text),
      )
      return generated.length > 0 ? record(generated) : value
    })
  })
}

/** Returns the scalars of a validated value that are missing or null in the raw JSON. */
function addedFields(value: unknown, raw: unknown, path: string[] = []): Field[] {
  const missing = raw === undefined || raw === null
  if (isContainer(value) && path.length < maxDepth && (missing || isContainer(raw))) {
    return Object.entries(value).flatMap(([key, member]) => addedFields(member, raw?.[key], [...path, key]))
  }
  const type = value instanceof Date ? 'date' : typeof value
  if (!missing || !(type in parsers)) return []
  return [{ path, type: type as Field['type'], text: String(value instanceof Date ? value.getTime() : value) }]
}

/** Reports whether the text of a scalar may have been derived from the clock. */
export function looksLikeTime(text: string): boolean {
  if (/\d{4}-\d\d-\d\d|\d\d:\d\d/.test(text)) return true
  const number = Number(/\d{10,}/.exec(text)?.[0])
  return [number, number * 1000].some((millis) => Math.abs(millis - Date.now()) < recentMillis)
}

/** Replaces added fields with their recorded values. A field whose type has changed keeps its new value. */
function restore(value: unknown, added: Field[], recorded: Field[]): unknown {
  const key = ({ type, path }: Field) => JSON.stringify([type, path])
  const texts = new Map(recorded.map((field) => [key(field), field.text]))
  const copies = new Set<unknown>()
  // The schema may have frozen its result, or may share a default between results, so containers are copied.
  const replace = (target: unknown, [name, ...rest]: string[], leaf: unknown): unknown => {
    if (name === undefined || !isContainer(target)) return leaf
    const copy = copies.has(target) ? target : Object.assign(Array.isArray(target) ? [] : {}, target)
    copies.add(copy)
    copy[name] = replace(copy[name], rest, leaf)
    return copy
  }
  for (const field of added) {
    const text = texts.get(key(field)) ?? field.text
    if (text !== field.text) value = replace(value, field.path, parsers[field.type](text))
  }
  return value
}

function isContainer(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false
  return Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype
}
