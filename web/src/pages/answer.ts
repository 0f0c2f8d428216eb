// Builds the form of a human task from the JSON Schema of its answer.
import { asList, asObject, asText, checked, type Fields, fieldsOf, objectOf, stringify } from '../json'
import type { Field, Values } from '../ui/form'

export interface AnswerForm {
  fields: Record<string, Field>
  /** Returns the entered values as a JSON object. */
  answer(values: Values): string
}

/** A field, and a function that encodes its value as JSON. The function returns '' to omit the field. */
type Question = [Field, (value: string) => string]

export function answerForm(schema?: string): AnswerForm {
  const root = fieldsOf(schema)
  const { properties, required } = simplify(root, root)
  const questions = Object.entries(asObject(properties)).map(([name, value]) => {
    const property = simplify(asObject(value), root)
    const listed = asList(required).includes(name)
    const [field, encode] = question(name, property, listed && !property.nullable)
    // A required field that allows null may be left empty.
    return { name, field, encode: (text: string) => encode(text) || (listed && property.nullable ? 'null' : '') }
  })
  if (!questions.length)
    return {
      fields: { json: { label: 'Answer (JSON)', kind: 'code', initial: '{}' } },
      answer: ({ json }) => checked('Answer', json),
    }
  return {
    fields: Object.fromEntries(questions.map(({ name, field }) => [name, field])),
    answer: (values) =>
      objectOf(
        questions.map(({ name, encode }): [string, string] => [name, encode(values[name])]).filter(([, json]) => json),
      ),
  }
}

/** Limits the work on recursive schemas. A property that needs more references than this is entered as JSON. */
const maxReferences = 50

/**
 * Rewrites a schema so that it has a single type or an enum where possible. It follows local references, merges
 * allOf, and replaces an alternative of null with the keyword nullable.
 */
export function simplify(schema: Fields, root: Fields, budget = { references: maxReferences }): Fields {
  const { $ref, allOf, anyOf, oneOf, ...own } = schema
  const inner = (value: unknown) => simplify(asObject(value), root, budget)
  const parts = asList(allOf).map(inner)
  if (typeof $ref === 'string' && budget.references-- > 0) parts.push(inner(resolve($ref, root)))
  const alternatives = asList(anyOf ?? oneOf).map(inner)
  const nonNull = alternatives.filter(({ type }) => type !== 'null')
  if (nonNull.length === 1) parts.push(nonNull[0])
  else if (nonNull.length && nonNull.every((one) => one.enum)) parts.push({ enum: nonNull.flatMap((one) => one.enum) })
  parts.push(own)

  const merged: Fields = Object.assign({}, ...parts)
  merged.properties = Object.assign({}, ...parts.map(({ properties }) => asObject(properties)))
  merged.required = parts.flatMap(({ required }) => asList(required))
  if ('const' in own) merged.enum = [own.const]
  const types = asList(merged.type)
  if (nonNull.length < alternatives.length || types.includes('null') || asList(merged.enum).includes(null))
    merged.nullable = true
  const otherTypes = types.filter((type) => type !== 'null')
  if (otherTypes.length === 1) merged.type = otherTypes[0]
  return merged
}

/** Returns the target of a reference within the document, such as "#/$defs/Kind". */
function resolve(reference: string, root: Fields): unknown {
  const [base, ...path] = reference.split('/')
  if (base !== '#') return undefined
  return path.reduce<unknown>((parent, part) => {
    const name = part
      .replace(/(%[0-7][0-9a-f])+/gi, decodeURIComponent)
      .replaceAll('~1', '/')
      .replaceAll('~0', '~')
    return Array.isArray(parent) ? parent[Number(name)] : asObject(parent)[name]
  }, root)
}

/** Returns the field for a property whose schema has been simplified. */
export function question(name: string, property: Fields, required: boolean): Question {
  const field: Field = {
    label: asText(property.title) || name,
    hint: asText(property.description),
    initial: asText(property.default),
    required,
  }
  if (property.enum) return choice(field, property)
  const bounds = (names: Record<string, string>) =>
    Object.fromEntries(
      Object.entries(names).flatMap(([attribute, keyword]) =>
        keyword in property ? [[attribute, asText(property[keyword])]] : [],
      ),
    )
  switch (property.type) {
    case 'boolean':
      return [{ ...field, kind: 'checkbox', initial: property.default ? 'true' : '' }, (value) => String(!!value)]
    case 'string':
      return [
        { ...field, bounds: bounds({ minlength: 'minLength', maxlength: 'maxLength' }) },
        (value) => value && JSON.stringify(value),
      ]
    case 'integer':
    case 'number':
      return [
        {
          ...field,
          kind: 'number',
          bounds: { ...bounds({ min: 'minimum', max: 'maximum' }), step: property.type === 'integer' ? '1' : 'any' },
        },
        // Browsers accept .5 and 007, but JSON does not.
        (value) => value.replace(/^(-?)\./, '$10.').replace(/^(-?)0+(?=\d)/, '$1'),
      ]
    default:
      return [
        {
          ...field,
          kind: 'code',
          initial: (property.default ?? null) === null ? '' : stringify(property.default),
          hint: `${field.hint} Enter JSON.`,
        },
        (value) => value && checked(field.label, value),
      ]
  }
}

function choice(field: Field, property: Fields): Question {
  const values = asList(property.enum).filter((value) => value !== null)
  // Values such as 1 and "1" have the same text, so they are shown as JSON.
  const ambiguous = new Set(values.map(asText)).size < values.length
  const label = (value: unknown) => (!ambiguous && asText(value)) || stringify(value)
  const choices = new Map(values.map((value) => [label(value), stringify(value)]))
  const initial = 'default' in property && choices.has(label(property.default)) ? label(property.default) : ''
  return [{ ...field, initial, options: ['', ...choices.keys()] }, (value) => choices.get(value) ?? '']
}
