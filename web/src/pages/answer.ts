// The form of a human task, from the JSON Schema of its answer.
import { asList, asObject, asText, checked, type Fields, fieldsOf, objectOf } from '../json'
import type { Field, Values } from '../ui/form'

export interface AnswerForm {
  fields: Record<string, Field>
  /** The JSON object of what was entered. */
  answer(values: Values): string
}

/** A field, and the JSON of what is entered in it; empty for nothing. */
type Question = [Field, (value: string) => string]

export function answerForm(schema?: string): AnswerForm {
  const { properties, required } = fieldsOf(schema)
  const questions = Object.entries(asObject(properties)).map(
    ([name, property]) => [name, ...question(name, asObject(property), asList(required).includes(name))] as const,
  )
  if (!questions.length)
    return {
      fields: { json: { label: 'Answer, as JSON', kind: 'code', initial: '{}' } },
      answer: ({ json }) => checked('Answer', json),
    }
  return {
    fields: Object.fromEntries(questions.map(([name, field]) => [name, field])),
    answer: (values) =>
      objectOf(
        questions.map(([name, , encode]): [string, string] => [name, encode(values[name])]).filter(([, json]) => json),
      ),
  }
}

function question(name: string, property: Fields, required: boolean): Question {
  const field: Field = {
    label: asText(property.title) || name,
    hint: asText(property.description),
    initial: asText(property.default),
    required,
  }
  if (property.enum) {
    const choices = new Map(
      asList(property.enum).map((choice) => [asText(choice) || JSON.stringify(choice), JSON.stringify(choice)]),
    )
    return [{ ...field, options: ['', ...choices.keys()] }, (value) => choices.get(value) ?? '']
  }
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
        // Browsers take .5 and 007, which JSON does not.
        (value) => value.replace(/^(-?)\./, '$10.').replace(/^(-?)0+(?=\d)/, '$1'),
      ]
    default:
      return [
        { ...field, kind: 'code', initial: JSON.stringify(property.default), hint: `${field.hint} As JSON.` },
        (value) => value && checked(field.label, value),
      ]
  }
}
