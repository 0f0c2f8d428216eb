// Describes the fields of an input or a state, and compares data with the code that wrote it.
// docs/internals/renamed-fields.md specifies the format and the comparison.
//
// TypeScript's types do not exist at run time. The fields are therefore known only from a schema of Zod or Valibot, and
// from the defaults of an entity.
import { hasPlainDefault, isPlainFactory } from './default-factories.js'
import { parse } from './json.js'
import { decode, type Format, isObject, type Schema } from './payload.js'
import { metadataNames } from './trigger-metadata.js'

/** The server's limit. A larger declaration loses its deepest levels. */
const maxBytes = 4 << 10
const maxDepth = 8
/** More nodes cannot fit. */
const maxNodes = maxBytes / 8
/** The limit for the fields in one message. */
const maxNames = 20
/** The declaration of code whose fields are unknown, and the key of an object that accepts any field. */
const any = '*'

export const renameAdvice = 'declare both fields and use the old one if it is set, or roll back'

export type Declaration = string | Declaration[] | { [key: string]: Declaration }
type Origins = readonly (Declaration | undefined)[]

/** One level of a schema, without its wrappers. */
interface Level {
  type: string
  optional?: boolean
  fields?: Record<string, unknown> | undefined
  open?: boolean
  element?: unknown
  /** Returns the input that is equivalent to an absent field, or undefined if its factory may have a side effect. */
  getDefault?: (() => unknown) | undefined
  /** The schema may return another value than it has received. */
  converts?: boolean
  /** The schema accepts values of other types, because it coerces or preprocesses them, or has a fallback. */
  lenient?: boolean
}

/** The parts of the definitions of Zod 3, Zod 4 and Valibot that this module reads. */
interface Definition {
  type?: unknown
  typeName?: string
  shape?: Record<string, unknown> | (() => Record<string, unknown>)
  entries?: Record<string, unknown>
  effect?: { type: string }
  [part: string]: unknown
}

/** These wrappers require a value. */
const transparentTypes = ['nullable', 'readonly', 'pipe', 'pipeline', 'effects', 'branded', 'nonoptional']

/** Returns the declaration of an input as JSON, or an empty string if it is unknown. */
export function inputFieldsOf(schema: Schema | undefined): string {
  return schema ? declare(schema, schemaLevel) : ''
}

/** Like inputFieldsOf, but keeps the server from checking the parts of a result that accept values of other types. */
export function resultFieldsOf(schema: Schema | undefined): string {
  return schema ? declare(schema, resultLevel) : ''
}

/** Returns the declaration of a state as JSON. The defaults replace a schema that cannot be read. */
export function stateFieldsOf({ schema, defaults }: { schema?: Schema | undefined; defaults: string }): string {
  const fields = inputFieldsOf(schema)
  return fields.startsWith('{') ? fields : declare(parse(defaults), valueLevel)
}

const declared = new WeakMap<object, string>()

/**
 * Explains why an input was written for other fields. error is the message of a failed validation, if any.
 * hasHistory means that the caller has already searched for renamed fields in a history, which is more exact.
 */
export function inputProblem(
  text: string,
  format: Format,
  origins = '',
  error = '',
  forwardOnly = false,
  hasHistory = false,
): string | undefined {
  const { schema } = format
  if (!schema || !origins || (hasHistory && !error)) return undefined
  if (!declared.has(schema)) declared.set(schema, inputFieldsOf(schema))
  const read = () => decodeInput(text, format)
  // Earlier deployments do not explain why a new input is invalid.
  const kind = error && isNewInput(origins, forwardOnly) ? 'current' : 'input'
  const changes = compare(declared.get(schema), origins, kind, read, forwardOnly)
  const prefix = 'the input was written for other code'
  if (changes?.unknown.size && !hasHistory) return `${prefix}: ${changes.names()}; ${renameAdvice}`
  return error && changes?.incompatible ? `${prefix}: ${error}; accept the old input, or roll back` : undefined
}

/** Returns the input of a function without trigger metadata. It does not apply the schema. */
export function decodeInput(text: string, format: Format): unknown {
  const data = decode(text, { ...format, schema: undefined })
  if (isObject(data)) for (const name of metadataNames) delete data[name]
  return data
}

/** Names the fields that may have been renamed. */
export function describeRename(unknown: ReadonlySet<string>, missing: ReadonlySet<string>): string {
  return `this code does not know the field ${listNames(unknown)}, and ${listNames(missing)} is missing`
}

export function listNames(names: ReadonlySet<string>): string {
  return [...names].sort().slice(0, maxNames).join(', ')
}

/** Reports whether the input of a classic function was first stored after the declarations in `current`. */
export function isNewInput(origins: string | undefined, forwardOnly: boolean): boolean {
  return !forwardOnly && !!origins && !!(JSON.parse(origins) as { current?: Declaration[] }).current?.length
}

/** Explains why a state was written with other fields. */
export function stateProblem(
  state: object,
  entity: Parameters<typeof stateFieldsOf>[0],
  origins = '',
): string | undefined {
  if (!origins) return undefined
  if (!declared.has(entity)) declared.set(entity, stateFieldsOf(entity))
  const changes = compare(declared.get(entity), origins, 'state', () => state)
  const advice = 'if a field was renamed, raise stateVersion and convert the state in migrate'
  return changes?.unknown.size ? `${changes.names()}; ${advice}, and otherwise declare both fields` : undefined
}

function declare(root: unknown, levelOf: (node: unknown) => Level): string {
  let nodes = 0
  const describe = ({ type, fields, open, element }: Level, depth: number): Declaration => {
    if (++nodes > maxNodes || depth === 0) return type
    if (element) return [describe(levelOf(element), depth - 1)]
    if (!fields) return type
    const members = Object.entries(fields)
      .filter(([name]) => !metadataNames.includes(name))
      .map(([name, node]) => {
        const level = levelOf(node)
        return [`${level.optional ? '?' : '!'}${name}`, describe(level, depth - 1)] as const
      })
    return Object.fromEntries(open ? [...members, [any, any]] : members)
  }
  try {
    for (let depth = maxDepth; depth > 0; depth--, nodes = 0) {
      const text = JSON.stringify(describe(levelOf(root), depth))
      if (nodes <= maxNodes && Buffer.byteLength(text) <= maxBytes) return text
    }
  } catch {
    // A getter in a recursive schema may refer to a constant that is not initialized yet.
  }
  return ''
}

/** An empty object is usually a map, so it declares no field. */
function valueLevel(value: unknown): Level {
  const fields = isObject(value) && Object.keys(value).length > 0 ? value : undefined
  return { type: value === null ? 'null' : Array.isArray(value) ? 'array' : typeof value, optional: true, fields }
}

/** The element of a list whose schema is lenient. */
class UncheckedElement {
  constructor(readonly schema: unknown) {}
}

/** An unchecked part keeps its fields, because the history of a result still reveals renames. */
function resultLevel(node: unknown): Level {
  const inherited = node instanceof UncheckedElement
  const level = schemaLevel(inherited ? node.schema : node)
  if (!inherited && !level.lenient) return level
  const element = level.element ? new UncheckedElement(level.element) : undefined
  return { ...level, type: 'unknown', optional: true, open: true, element }
}

/** Reads the outermost level of a schema. */
export function schemaLevel(schema: unknown): Level {
  const node = schema as { _zod?: { def: Definition }; _def?: Definition; '~standard'?: { vendor?: string } }
  const def = node._zod?.def ?? node._def ?? (node['~standard']?.vendor === 'valibot' ? (schema as Definition) : {})
  const type = def.typeName?.slice('Zod'.length).toLowerCase() ?? (typeof def.type === 'string' ? def.type : 'unknown')
  const level = definitionLevel(type, def, node._zod !== undefined)
  const lenient = type === 'catch' || type === 'transform' || def.coerce === true || 'fallback' in def
  return lenient ? { ...level, lenient } : level
}

function definitionLevel(type: string, def: Definition, isZod4: boolean): Level {
  if (def.effect?.type === 'preprocess') return { type: 'unknown', optional: true } // It may convert an old field.
  const inner = def.innerType ?? def.wrapped ?? def.in ?? def.schema ?? (type === 'branded' ? def.type : undefined)
  if (inner) {
    const level = schemaLevel(inner)
    if (transparentTypes.includes(type)) return type === 'pipe' ? { ...level, converts: true } : level
    return { ...level, optional: true, getDefault: defaultOf(type, def, level, isZod4) }
  }
  if (type === 'array') return { type, element: def.element ?? def.item ?? def.type }
  if (type === 'record') return { type, element: def.valueType ?? def.value }
  if (!type.includes('object')) return { type }
  const rest = def.catchall ?? def.rest
  const open =
    type === 'loose_object' || def.unknownKeys === 'passthrough' || (!!rest && schemaLevel(rest).type !== 'never')
  return { type, open, fields: typeof def.shape === 'function' ? def.shape() : (def.shape ?? def.entries) }
}

/** Returns Level.getDefault for a wrapper that accepts an absent field. inner describes the wrapped schema. */
function defaultOf(type: string, def: Definition, inner: Level, isZod4: boolean): Level['getDefault'] {
  if (isZod4) {
    // Zod 4 does not convert a default, so an equal input may have another result.
    if (type === 'prefault' || (type === 'default' && !inner.converts)) {
      return () => (hasPlainDefault(def) ? def.defaultValue : undefined)
    }
    return type === 'optional' ? inner.getDefault : undefined
  }
  if (type === 'default') return withoutSideEffects(def.defaultValue) // Zod 3 wraps a constant in a function.
  if (!['optional', 'exact_optional', 'nullish'].includes(type)) return undefined
  return typeof def.default === 'function' ? withoutSideEffects(def.default) : () => def.default
}

function withoutSideEffects(factory: unknown): Level['getDefault'] {
  return isPlainFactory(factory) ? factory : undefined
}

/** Returns undefined if no origin differs from the declaration. */
function compare(
  declaration = '',
  origins: string,
  kind: 'input' | 'current' | 'state',
  data: () => unknown,
  forwardOnly = false,
): Changes | undefined {
  const earlier = (JSON.parse(origins) as Record<typeof kind, Declaration[]>)[kind]
  if (!declaration || earlier.every((origin) => JSON.stringify(origin) === declaration)) return undefined
  const changes = new Changes(forwardOnly)
  changes.visit(data(), JSON.parse(declaration) as Declaration, earlier, '')
  return changes
}

/** The result of comparing data with the current declaration and with its origins. */
class Changes {
  /** The paths of the fields that may have been renamed. */
  readonly unknown = new Set<string>()
  readonly missing = new Set<string>()
  /** A changed declaration may explain why the data is invalid. */
  incompatible = false

  constructor(private readonly forwardOnly: boolean) {}

  names(): string {
    return describeRename(this.unknown, this.missing)
  }

  visit(data: unknown, declaration: Declaration, origins: Origins, path: string): void {
    const [first] = origins
    if (isObject(declaration) && isObject(data)) {
      this.visitObject(data, declaration, origins, path)
    } else if (Array.isArray(declaration) && typeof data === 'object' && data !== null) {
      const nested = origins.map((origin) => (origin === any ? any : Array.isArray(origin) ? origin[0] : undefined))
      for (const item of Object.values(data)) this.visit(item, declaration[0] ?? any, nested, path)
    } else if (first !== undefined && first !== any && JSON.stringify(first) !== JSON.stringify(declaration)) {
      this.incompatible = true
    }
  }

  private visitObject(data: object, declaration: Record<string, Declaration>, origins: Origins, path: string): void {
    const absent = Object.keys(declaration).filter((key) => key !== any && !Object.hasOwn(data, key.slice(1)))
    const wasOptional = (key: string) =>
      origins.some((origin) => origin === any || (isObject(origin) && !(key in origin)))
    this.incompatible ||= absent.some((key) => key.startsWith('!') && wasOptional(key))
    for (const [name, item] of Object.entries(data)) {
      const nested = origins.map((origin) => (origin === any ? any : fieldOf(origin, name)))
      const child = fieldOf(declaration, name)
      if (child !== undefined) {
        this.visit(item, child, nested, `${path}${name}.`)
        continue
      }
      const index = nested.findIndex((origin) => origin !== undefined)
      if (index < 0 || any in declaration) continue
      this.incompatible ||= index === 0 && nested[0] !== any
      for (const other of absent.map((key) => key.slice(1))) {
        const lacksOther = (i: number) => fieldOf(origins[i], other) === undefined
        // In a classic function, the deployment that has removed the field must also have added the other one.
        const renamed = this.forwardOnly
          ? nested.some((field, i) => field !== undefined && lacksOther(i))
          : lacksOther(index) && (index === 0 || !lacksOther(index - 1))
        if (!renamed) continue
        this.unknown.add(path + name)
        this.missing.add(path + other)
      }
    }
  }
}

/** Returns the declaration of an object's field. */
export function fieldOf(declaration: Declaration | undefined, name: string): Declaration | undefined {
  if (typeof declaration !== 'object' || Array.isArray(declaration)) return undefined
  return declaration[`?${name}`] ?? declaration[`!${name}`]
}
