// Describes functions, methods and requests as MCP tools.
import { messageOf } from './errors.js'
import type { Logger } from './log.js'
import { isObject, type Schema } from './payload.js'
import { checkChoice, checkKeys } from './validation.js'
import type { ToolRegistration } from './work-stream/messages.js'

/** Publishes a function, a method or a request as an MCP tool. An operator's edit overrides the declaration. */
export interface ToolOptions {
  /** Explains to a model when to use the tool. At most 16 KiB. */
  description: string
  /**
   * The JSON Schema of the input. The default comes from the `input` schema, which must then implement Standard JSON
   * Schema, as Zod does. If the input of a function or a method is not an object, it becomes the argument `result`.
   */
  inputSchema?: object
  /** The JSON Schema of the result. The default comes from the `output` schema, if that can be converted. */
  outputSchema?: object
  /**
   * Set it to true if an MCP host adds arguments such as `sessionId`. The `input` schema alone then decides, so
   * `z.object` drops undeclared arguments, including misspelled ones. By default, the cluster rejects such a call, and
   * the worker logs a warning at its start. False rejects the call without that warning. Do not set it with `inputSchema`.
   */
  allowUndeclaredArguments?: boolean
}

type JsonSchema = Record<string, unknown>

/** The tools that each logger has warned about. A serverless handler starts a worker for each invocation. */
const warned = new WeakMap<Logger, Set<string>>()

interface Options {
  tool?: ToolOptions | undefined
  input?: Schema | undefined
  output?: Schema | undefined
}

/** Validates the tool option of a function or a method. takesInput means that the body has an input parameter. */
export function functionTool(options: Options, takesInput: boolean): ToolRegistration | undefined {
  const tool = requestTool(options)
  if (tool?.inputSchema) return { ...tool, inputSchema: JSON.stringify(toArguments(JSON.parse(tool.inputSchema))) }
  if (tool && takesInput) throw new TypeError('a tool must describe its input; add an input schema or tool.inputSchema')
  return tool
}

/** Validates the tool option of a request, whose payload may have any type. */
export function requestTool({ tool, input, output }: Options): ToolRegistration | undefined {
  if (tool === undefined) return undefined
  if (typeof tool?.description !== 'string' || !tool.description.trim()) {
    throw new TypeError("tool needs a description, as in { description: 'Refund an order.' }")
  }
  checkKeys(tool, ['description', 'inputSchema', 'outputSchema', 'allowUndeclaredArguments'])
  for (const option of ['inputSchema', 'outputSchema'] as const) {
    const value = tool[option]
    if (
      value === undefined ||
      (isObject(value) &&
        Object.getPrototypeOf(value) === Object.prototype &&
        !Object.keys(value).includes('~standard'))
    )
      continue
    throw new TypeError(`tool.${option} must be a JSON Schema object; pass a validator as input or output instead`)
  }
  const { description, outputSchema = toJsonSchema(output), allowUndeclaredArguments: allows } = tool
  checkChoice('tool.allowUndeclaredArguments', allows, [true, false])
  if (allows !== undefined && tool.inputSchema) {
    throw new TypeError('tool.allowUndeclaredArguments cannot change tool.inputSchema; set additionalProperties there')
  }
  const declared = tool.inputSchema ?? toJsonSchema(input)
  const inputSchema = tool.inputSchema || allows ? declared : withoutUnknownKeys(declared)
  if (inputSchema instanceof Error) {
    throw new TypeError(`input cannot be converted to JSON Schema: ${inputSchema.message}; set tool.inputSchema`)
  }
  const text = (schema: object | undefined) => (!schema || schema instanceof Error ? '' : JSON.stringify(schema))
  const closedByDefault = allows === undefined && text(inputSchema) !== text(declared)
  const schemas = { inputSchema: text(inputSchema), outputSchema: text(outputSchema) }
  return { enabled: true, description, ...schemas, closedByDefault }
}

/** Warns once for each logger about tools that reject the arguments which their validators would drop. */
export function warnOfClosedTools(names: readonly string[], logger: Logger): void {
  const known = warned.get(logger) ?? new Set()
  const added = [...new Set(names)].filter((name) => !known.has(name))
  if (added.length === 0) return
  warned.set(logger, new Set([...known, ...added]))
  logger.warn(
    `pawl: these MCP tools reject calls with undeclared arguments: ${added.join(', ')}; set tool.allowUndeclaredArguments ` +
      'to true if a host adds arguments such as sessionId, or to false to keep rejecting them without this warning',
  )
}

/** Describes the values that a schema accepts. That also fits a result, because it is stored before its conversion. */
function toJsonSchema(schema: Schema | undefined): object | Error | undefined {
  if (!schema) return undefined
  const { jsonSchema } = schema['~standard'] as { jsonSchema?: { input(options: { target: string }): object } }
  try {
    return jsonSchema?.input({ target: 'draft-2020-12' }) ?? new Error('it does not implement Standard JSON Schema')
  } catch (error) {
    return new Error(messageOf(error))
  }
}

/**
 * Forbids undeclared properties, unless the schema allows them explicitly. A validator would drop a misspelled
 * argument, and the tool would run with its default.
 */
function withoutUnknownKeys(root: object | Error | undefined): object | Error | undefined {
  if (!root || root instanceof Error) return root
  // A part of an intersection must accept the properties of the other parts, and any definition could be such a part.
  const maps = JSON.stringify(root).includes('"allOf":') ? ['properties'] : ['properties', '$defs']
  const close = (schema: unknown): unknown => {
    if (Array.isArray(schema)) return schema.map(close)
    if (!isObject(schema)) return schema
    if (schema.allOf) return { unevaluatedProperties: false, ...schema }
    const closed: JsonSchema = { ...schema }
    for (const [keyword, value] of Object.entries(schema)) {
      if (['items', 'prefixItems', 'anyOf', 'oneOf', 'additionalProperties'].includes(keyword)) {
        closed[keyword] = close(value)
      } else if (maps.includes(keyword) && isObject(value)) {
        closed[keyword] = Object.fromEntries(Object.entries(value).map(([name, inner]) => [name, close(inner)]))
      }
    }
    if (schema.properties) closed.additionalProperties ??= false
    return closed
  }
  return close(root) as object
}

/** Returns the schema of the stored input, in which a value that is not an object is wrapped. */
function toArguments(schema: JsonSchema): JsonSchema {
  const types = typesOf(schema, schema, new Set())
  if (types.every((type) => type === 'object')) return { ...resolve(schema, schema), type: 'object' }
  if (types.some((type) => type === 'object' || type === undefined)) {
    throw new TypeError('the input of a tool must always be an object, or never; wrap it in an object schema')
  }
  const relocate = (key: string, value: unknown) =>
    key === '$ref' && typeof value === 'string' ? value.replace(/^#(?=$|\/(?!\$defs\/))/, '#/properties/result') : value
  const { $schema, $defs, ...result } = JSON.parse(JSON.stringify(schema, relocate)) as JsonSchema
  return { $schema, $defs, type: 'object', properties: { result }, required: ['result'], additionalProperties: false }
}

/** Returns the JSON types that a schema allows. The list contains undefined if they are unknown. */
function typesOf(schema: unknown, root: JsonSchema, visited: Set<unknown>): unknown[] {
  if (!isObject(schema)) return [undefined]
  if (visited.has(schema)) return []
  visited.add(schema)
  const { type, anyOf, oneOf, allOf } = resolve(schema, root)
  const members = anyOf ?? oneOf ?? allOf
  return !type && Array.isArray(members) ? members.flatMap((member) => typesOf(member, root, visited)) : [type].flat()
}

/** Replaces a top-level reference to $defs with its target. */
function resolve(schema: JsonSchema, { $defs }: JsonSchema): JsonSchema {
  const { $ref, ...rest } = schema
  const target = isObject($defs) && typeof $ref === 'string' && $defs[$ref.replace('#/$defs/', '')]
  return isObject(target) ? { ...target, ...rest } : schema
}
