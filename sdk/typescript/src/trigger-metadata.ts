// Handles the members that schedules and event handlers add to an input. See docs/internals/protocol.md.
import { chain, decode, encodeObject, type Format, isObject } from './payload.js'

export const metadataNames = [
  '_startedByScheduler',
  '_scheduledTime',
  '_executedTime',
  '_executionId',
  '_schedulerCron',
  'conductor.event.messageId',
  'conductor.event.name',
]

/**
 * Returns the input to decode. It omits the metadata if that would prevent unwrapping or fail validation.
 * It returns a promise only if the schema is asynchronous.
 */
export function selectInput(text: string, format: Format): string | Promise<string> {
  if (!metadataNames.some((name) => text.includes(name))) return text
  const whole = decode(text, { ...format, schema: undefined })
  if (!isObject(whole) || !metadataNames.some((name) => name in whole)) return text
  const members = Object.fromEntries(Object.entries(whole).filter(([name]) => !metadataNames.includes(name)))
  const stripped = encodeObject(members)
  const value = decode(stripped, {})
  const wrapped = !isObject(value) || encodeObject(value) !== stripped
  if (!format.schema) return wrapped ? stripped : text
  const { validate } = format.schema['~standard']
  const keepIfValid = () => chain(validate(whole), ({ issues }) => (issues ? stripped : text))
  const selected = wrapped ? chain(validate(value), ({ issues }) => (issues ? keepIfValid() : stripped)) : keepIfValid()
  return selected as string | Promise<string>
}
