// Derives the JSON Schema with which the server checks the input of a forward-only function.
//
// The schema must accept every input that the validator accepts. Standard JSON Schema does not guarantee that, because
// it ignores coercion, fallbacks and preprocessing. This module therefore reads the definitions of Zod 4, and puts no
// constraint on a part that it does not recognize.
import type { Schema } from './payload.js'
import { metadataNames } from './trigger-metadata.js'

/** These limits keep the registration small. Parts beyond them accept any value. */
const maxNodes = 200
const maxDepth = 8
const maxChoices = 300
const maxBytes = 32 << 10

interface JsonSchema {
  type?: string
  enum?: unknown[]
  anyOf?: JsonSchema[]
  properties?: Record<string, JsonSchema>
  required?: string[]
  [keyword: string]: unknown
}

/** The parts of a Zod 4 schema or check that this module reads. The type selects the fields of a definition. */
interface ZodNode {
  description?: string
  _zod: { def: ZodDefinition; optin?: string; values?: Set<unknown> }
}

interface ZodDefinition {
  type: string
  coerce?: boolean
  shape: Record<string, ZodNode>
  options: ZodNode[]
  element: ZodNode
  innerType: ZodNode
  in: ZodNode
  checks?: ZodNode[]
  check?: string
  when?: unknown
  format?: string
  value?: unknown
  inclusive?: boolean
}

/** Returns the JSON Schema of the stored input, or an empty string if it is unknown. */
export function inputSchemaOf(validator: Schema | undefined): string {
  if (!validator || !('_zod' in validator)) return ''
  let nodes = 0
  const convert = (node: ZodNode, depth: number): JsonSchema => {
    if (++nodes > maxNodes || depth > maxDepth) return {}
    const schema = convertNode(node, (child) => convert(child, depth + 1))
    return node.description ? { ...schema, description: node.description } : schema
  }
  try {
    const schema = convert(validator as ZodNode, 0)
    const text = isConstrained(schema) ? JSON.stringify(toStored(schema)) : ''
    return Buffer.byteLength(text) <= maxBytes ? text : ''
  } catch {
    return '' // A getter in a recursive schema may refer to a constant that is not initialized yet.
  }
}

function convertNode({ _zod: { def, values } }: ZodNode, convert: (child: ZodNode) => JsonSchema): JsonSchema {
  if (def.coerce) return {}
  switch (def.type) {
    case 'string':
    case 'boolean':
    case 'null':
      return { type: def.type }
    case 'number':
      return convertNumber(def)
    case 'enum':
    case 'literal':
      return convertChoices([...(values ?? [])])
    case 'array':
      return { type: 'array', items: convert(def.element) }
    case 'tuple':
      return { type: 'array' }
    case 'record':
      return { type: 'object' }
    case 'object':
      return convertObject(def, convert)
    case 'union':
      return unionOf(def.options.map(convert))
    case 'nullable':
      return unionOf([convert(def.innerType), { type: 'null' }])
    case 'optional':
    case 'default':
    case 'prefault':
    case 'readonly':
      return convert(def.innerType)
    case 'pipe':
      return convert(def.in)
    default:
      return {}
  }
}

function convertNumber(def: ZodDefinition): JsonSchema {
  const schema: JsonSchema = { type: def.format?.includes('int') ? 'integer' : 'number' }
  for (const { check, when, format, value, inclusive } of (def.checks ?? []).map(({ _zod }) => _zod.def)) {
    if (when) continue
    if (check === 'number_format' && format?.includes('int')) schema.type = 'integer'
    else if (!Number.isSafeInteger(value))
      break // Another kind of check may change the value.
    else if (check === 'greater_than') schema[inclusive ? 'minimum' : 'exclusiveMinimum'] = value
    else if (check === 'less_than') schema[inclusive ? 'maximum' : 'exclusiveMaximum'] = value
  }
  return schema
}

function convertChoices(values: unknown[]): JsonSchema {
  if (values.length === 0 || values.length > maxChoices) return {}
  if (values.every((value) => typeof value === 'string')) return { type: 'string', enum: values }
  return values.every((value) => typeof value === 'boolean' || Number.isSafeInteger(value)) ? { enum: values } : {}
}

function convertObject({ shape }: ZodDefinition, convert: (child: ZodNode) => JsonSchema): JsonSchema {
  const fields = Object.entries(shape)
    .filter(([name]) => !metadataNames.includes(name))
    .map(([name, node]) => ({ name, schema: convert(node), optional: node._zod.optin !== undefined }))
  return {
    type: 'object',
    properties: Object.fromEntries(fields.map(({ name, schema }) => [name, schema])),
    required: fields.filter(({ schema, optional }) => !optional && isConstrained(schema)).map(({ name }) => name),
  }
}

function unionOf(members: JsonSchema[]): JsonSchema {
  if (members.length === 0 || !members.every(isConstrained)) return {}
  return { anyOf: members.flatMap((member) => member.anyOf ?? [member]) }
}

function isConstrained(schema: JsonSchema): boolean {
  return Boolean(schema.type ?? schema.enum ?? schema.anyOf)
}

/** Converts the schema of a value to that of its payload, in which a value that is not an object is wrapped. */
function toStored(schema: JsonSchema): JsonSchema {
  const { type, anyOf, properties } = schema
  if (anyOf?.some((member) => member.type === 'object')) return { type: 'object', anyOf: anyOf.map(toStored) }
  if (type !== 'object') return { type: 'object', properties: { result: schema }, required: ['result'] }
  // An object that has only the member "result" is wrapped too.
  return properties?.result ? { ...schema, properties: { ...properties, result: {} } } : schema
}
