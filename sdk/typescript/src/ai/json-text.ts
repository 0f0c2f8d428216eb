// Stores the JSON text in an MCP result as objects, so that maskedFields applies to it.
import { stringify } from '../json.js'
import { isPlainObject, marshal } from './values.js'

export interface StoredOutput {
  output?: unknown
  /** The indexes of the parts of output.content whose text is stored as an object or an array. */
  jsonText?: number[]
  /** The original text of each part that JSON.stringify does not reproduce. */
  _masked?: Record<number, string>
}

/** Converts the JSON text parts of a record in place. */
export function storeJsonText(record: StoredOutput): void {
  for (const [index, part] of partsOf(record).entries()) {
    if (!isPlainObject(part) || part.type !== 'text' || typeof part.text !== 'string') continue
    const parsed = parseObject(part.text)
    if (!parsed) continue
    if (JSON.stringify(parsed) !== part.text) (record._masked ??= {})[index] = part.text
    part.text = parsed
    record.jsonText ??= []
    record.jsonText.push(index)
  }
}

/** Reverses storeJsonText. A replay from a recording gets the JSON of the masked object. */
export function restoreJsonText(record: StoredOutput): void {
  const originals = isPlainObject(record._masked) ? record._masked : {}
  for (const index of record.jsonText ?? []) {
    const part = partsOf(record)[index]
    if (isPlainObject(part) && typeof part.text === 'object') part.text = originals[index] ?? JSON.stringify(part.text)
  }
}

function partsOf({ output }: StoredOutput): unknown[] {
  return isPlainObject(output) && Array.isArray(output.content) ? output.content : []
}

function parseObject(text: string): unknown {
  try {
    const value: unknown = JSON.parse(text)
    stringify(marshal({ output: { content: [{ text: value }] } })) // The record must not exceed the nesting limit.
    return typeof value === 'object' ? value : undefined
  } catch {
    return undefined
  }
}
