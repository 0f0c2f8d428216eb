// Declares the types of payloads to the server. docs/internals/renamed-fields.md specifies the format.
import { type Declaration, inputFieldsOf, resultFieldsOf, schemaLevel } from './declared-fields.js'
import { looksLikeTime } from './defaults.js'
import { parse, stringify } from './json.js'
import { isObject, type Schema } from './payload.js'
import type { PayloadFields } from './work-stream/messages.js'

/** The server's limit for a declaration with defaults. A larger one loses them. */
const maxInputBytes = 8 << 10
const maxDefaultBytes = 256
/** The declarations of schemas that reveal nothing about their payloads. */
const opaque = ['"unknown"', '"any"', '"transform"']

/** The declared fields of a schema. */
export class PayloadType {
  /** The declaration without defaults as JSON, or an empty string if the type is unknown. */
  readonly text: string
  readonly tree: Declaration | undefined
  /** The paths of all fields, such as `lines.cents`. */
  readonly paths = new Set<string>()
  private detailed: unknown

  constructor(private readonly schema: Schema | undefined) {
    this.text = unlessOpaque(inputFieldsOf(schema))
    this.tree = this.text ? (JSON.parse(this.text) as Declaration) : undefined
    addPaths(this.paths, this.tree, '')
  }

  /** The tree with the constant defaults. The first use evaluates them. */
  get withDefaults(): unknown {
    return (this.detailed ??= addDefaults(this.tree, this.schema))
  }
}

const types = new WeakMap<Schema, PayloadType>()
const unknownType = new PayloadType(undefined)

/** Returns the declaration of a schema, which is computed once. */
export function payloadTypeOf(schema: Schema | undefined): PayloadType {
  if (!schema) return unknownType
  let type = types.get(schema)
  if (!type) types.set(schema, (type = new PayloadType(schema)))
  return type
}

/** Returns the declarations that a worker registers for a step, a function or a request. */
export function payloadFields(input: Schema | undefined, result: Schema | undefined): PayloadFields {
  const { text, withDefaults } = payloadTypeOf(input)
  const detailed = text && stringify(withDefaults)
  const fits = Buffer.byteLength(detailed) <= maxInputBytes
  return { input: fits ? detailed : text, result: unlessOpaque(resultFieldsOf(result)) }
}

/** Returns the declaration of the input of a request or a sent signal, with its defaults. */
export function envelopeFields(payload: Schema | undefined, start?: Schema): unknown {
  return { '?payload': payloadTypeOf(payload).withDefaults, '?start': payloadTypeOf(start).withDefaults }
}

/** Returns the names and declarations of the fields of an object. */
export function fieldsOf(declaration: Record<string, Declaration>): [name: string, field: Declaration][] {
  return Object.entries(declaration).flatMap(([key, field]) => (/^[!?]/.test(key) ? [[key.slice(1), field]] : []))
}

function unlessOpaque(text: string): string {
  return opaque.includes(text) ? '' : text
}

function addPaths(paths: Set<string>, declaration: Declaration | undefined, prefix: string): void {
  if (Array.isArray(declaration)) return addPaths(paths, declaration[0], prefix)
  if (typeof declaration !== 'object') return
  for (const [name, field] of fieldsOf(declaration)) {
    paths.add(prefix + name)
    addPaths(paths, field, `${prefix}${name}.`)
  }
}

function addDefaults(declaration: Declaration | undefined, schema: unknown): unknown {
  if (typeof declaration !== 'object') return declaration
  const { element, fields = {} } = schemaLevel(schema)
  if (Array.isArray(declaration)) return [addDefaults(declaration[0], element)]
  const detailed: Record<string, unknown> = { ...declaration }
  for (const [name, field] of fieldsOf(declaration)) {
    detailed[`${`?${name}` in declaration ? '?' : '!'}${name}`] = addDefaults(field, fields[name])
    const constant = constantOf(schemaLevel(fields[name]).getDefault)
    if (constant) detailed[`=${name}`] = parse(constant)
  }
  return detailed
}

/** Returns the JSON of a default, or an empty string unless it is small. A time may differ between processes. */
function constantOf(getDefault: (() => unknown) | undefined): string {
  try {
    const value = getDefault?.()
    if (value === undefined) return ''
    const text = stringify(value)
    return Buffer.byteLength(text) <= maxDefaultBytes && !hasTime(parse(text)) ? text : ''
  } catch {
    return '' // The default is not JSON, or its variable is not initialized yet.
  }
}

function hasTime(value: unknown): boolean {
  return isObject(value) || Array.isArray(value) ? Object.values(value).some(hasTime) : looksLikeTime(String(value))
}
