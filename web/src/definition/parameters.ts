// Maps the JSON Schema of a function's input to form fields, and converts between their values and JSON.
import { asList, asObject, asText, childrenOf, type Fields, objectOf, parse, stringify } from '../json'
import { question, simplify } from '../pages/answer'
import type { Field, Values } from '../ui/form'

/** One form field. The members of a nested object are separate parameters. */
export interface Parameter {
  /** The key of its value in Values. */
  id: string
  path: string[]
  field: Field
  /** Returns the entered text as JSON, or '' if it is empty. */
  encode: (text: string) => string
}

export interface InputForm {
  parameters: Parameter[]
  /** Omits empty optional fields, so that the code applies its defaults. Throws if a field has invalid JSON. */
  encode(values: Values): string
  /** Returns undefined if the form cannot represent the input. */
  decode(json: string): Values | undefined
}

/** Deeper objects are entered as JSON. This also ends recursive schemas. */
const maxDepth = 3
/** Once a form has this many fields, each further object is entered as JSON. */
const maxFields = 40

/** Returns undefined unless the schema describes an object with known members. */
export function inputForm(root: Fields): InputForm | undefined {
  const top = simplify(root, root)
  if (!propertiesOf(top).length && top.additionalProperties !== false) return
  // The Python SDK requires a sole parameter in the first alternative, because it also accepts a wrapped value.
  if (propertiesOf(top).length === 1)
    top.required = [...asList(top.required), ...asList(asObject(asList(root.anyOf)[0]).required)]
  const parameters: Parameter[] = []
  /** Adds the parameters of a schema, and returns its encoder. */
  function add(schema: Fields, path: string[], required: boolean): (values: Values) => string {
    if (path.length && (!propertiesOf(schema).length || path.length === maxDepth || parameters.length >= maxFields)) {
      const added = parameter(schema, path, required)
      parameters.push(added)
      return (values) => added.encode(values[added.id] ?? '')
    }
    const children = propertiesOf(schema).map(([name, value]) => {
      const [child, listed] = [simplify(asObject(value), root), asList(schema.required).includes(name)]
      const encode = add(child, [...path, name], required && listed && !child.nullable)
      return { name, encode, empty: listed && child.nullable ? 'null' : '' }
    })
    return (values) => {
      const texts = children.map(({ encode }) => encode(values))
      if (!required && !texts.some(Boolean)) return ''
      const entries = children.map(({ name, empty }, i): [string, string] => [name, texts[i] || empty])
      return objectOf(entries.filter(([, json]) => json))
    }
  }
  const encode = add(top, [], true)
  // The SDKs wrap an input that is not an object in the member "result".
  if (parameters.length === 1 && parameters[0].field.label === 'result') parameters[0].field.label = 'Value'
  return { parameters, encode, decode: (json) => decode(json, parameters, encode) }
}

const propertiesOf = (schema: Fields) => Object.entries(asObject(schema.properties))

function parameter(schema: Fields, path: string[], required: boolean): Parameter {
  const { format, description } = schema
  // The Python SDK lists the declared type first, followed by the types that Pydantic coerces.
  const type = asList(schema.type).find((name) => name !== 'null') ?? schema.type
  const fallback = (schema.default ?? null) === null ? '' : stringify(schema.default)
  // A checkbox cannot be left unset. The title of a referenced schema names its type instead of the parameter.
  const property = { ...(type === 'boolean' && { enum: [true, false] }), ...schema, type, title: '' }
  const [field, encode] = question(path.join('.'), property, required)
  const hints = [
    asText(description).replace(/(?<=\w)$/, '.'),
    !required && (fallback ? `Default: ${fallback}.` : 'Optional.'),
    format && (format === 'date-time' ? 'Example: 2027-01-31T09:00:00Z.' : `Format: ${asText(format)}.`),
    field.kind === 'code' && `A JSON ${type === 'array' || type === 'object' ? type : 'value'}.`,
  ]
  return {
    id: JSON.stringify(path),
    path,
    field: { ...field, initial: required ? field.initial : '', hint: hints.filter(Boolean).join(' ') },
    encode,
  }
}

function decode(json: string, parameters: Parameter[], encode: InputForm['encode']): Values | undefined {
  try {
    const input = parse(json)
    const values = Object.fromEntries(parameters.map((one) => [one.id, textOf(one, input)]))
    return isEqual(parse(encode(values)), input) ? values : undefined
  } catch {
    return undefined // the text is not JSON
  }
}

function textOf({ path, field, encode }: Parameter, input: unknown): string {
  const value = path.reduce((parent, name) => asObject(parent)[name], input)
  if (value === undefined || value === null) return ''
  if (field.options) return field.options.find((option) => encode(option) === stringify(value)) ?? ''
  return field.kind === 'code' ? stringify(value) : asText(value).replace(/[\r\n]/g, '')
}

/** Compares two JSON values, ignoring the order of object members. */
function isEqual(a: unknown, b: unknown): boolean {
  const [left, right] = [childrenOf(a), new Map(childrenOf(b))]
  if (!left?.length) return stringify(a) === stringify(b)
  return left.length === right.size && left.every(([name, value]) => right.has(name) && isEqual(value, right.get(name)))
}

/** Returns the problems of one parameter. The server lists them in its message as "PATH PROBLEM; PATH PROBLEM". */
export function problemsOf({ path }: Parameter, rejection = ''): string[] {
  const own = path.join('.')
  // The server reports a missing member at its object.
  const lacks = `${path.slice(0, -1).join('.')} lacks `.trimStart()
  const problems = /does not match schema .*?: (.*)/s.exec(rejection)?.[1].split('; ') ?? []
  return problems.flatMap((problem) => {
    if (problem.startsWith(`${own} `)) return `The value${problem.slice(own.length)}`
    if (problem.startsWith(`${own}.`) || problem.startsWith(`${own}[`)) return problem
    const missing = problem.startsWith(lacks) && problem.slice(lacks.length).split(', ').includes(path.at(-1)!)
    return missing ? 'A value is required.' : []
  })
}
