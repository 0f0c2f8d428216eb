// Converts the content of a model response to its stored form, and checks stored tool calls against the current tools.
import { isDeepStrictEqual } from 'node:util'
import { asSchema } from 'ai'
import { parse, stringify } from '../json.js'
import { hasMask, uncheckable } from '../masks.js'
import type { ModelParams, ModelResponse } from './model-stream.js'
import { originalTool } from './tools.js'
import { isPlainObject } from './values.js'

type Part = ModelResponse['content'][number] & {
  /** Reports whether the tool existed and accepted the arguments. */
  valid?: boolean
  /** Invalid JSON is stored as { invalidJson: TEXT }, so that maskedFields can hide the whole text. */
  unparsed?: boolean
}

/** Returns the stored form of a part. Tool arguments and structured output become objects, so that maskedFields applies. */
export async function storePart(part: Part, params: ModelParams): Promise<object> {
  if (part.type === 'text' && params.responseFormat?.type === 'json' && part.text.includes('{')) {
    const text = parseObject(part.text)
    return text ? { ...part, text } : { ...part, text: { invalidJson: part.text }, unparsed: true }
  }
  if (part.type !== 'tool-call') return part
  const input = parseObject(part.input.trim() || '{}')
  // The framework repairs invalid JSON, or reports it to the model.
  if (!input) return { ...part, input: { invalidJson: part.input }, unparsed: true }
  const result = await validate(part.toolName, input, params)
  if (!result?.success) return { ...part, input, valid: result?.success }
  // A default such as a UUID would differ in each replay. It is stored unless the schema would transform it again.
  const complete = addDefaults(input, result.value)
  const again = await validate(part.toolName, complete, params)
  const equivalent = again?.success && isDeepStrictEqual(again.value, result.value)
  return { ...part, input: equivalent ? complete : input, valid: true }
}

/** Reverses storePart. */
export function loadPart(stored: Part): Part {
  const { unparsed, ...part } = stored
  const toText = (value: Record<string, unknown>) => (unparsed ? String(value.invalidJson) : stringify(value))
  delete part.valid
  if (part.type === 'text' && isPlainObject(part.text)) part.text = toText(part.text)
  if (part.type === 'tool-call' && isPlainObject(part.input)) part.input = toText(part.input)
  return part
}

/**
 * Describes the first stored tool call whose validity has changed. Without this check, a replay would report a
 * completed call to the model as invalid, or run a call that it has already reported as invalid.
 */
export async function findChangedTool(stored: Part[], params: ModelParams): Promise<string | undefined> {
  for (const part of stored) {
    if (part.type !== 'tool-call' || part.providerExecuted || typeof part.valid !== 'boolean') continue
    if (Boolean((await validate(part.toolName, part.input, params))?.success) === part.valid) continue
    if (hasMask(stringify(part.input)) && params.tools?.some(({ name }) => name === part.toolName)) {
      return `the tool ${part.toolName} cannot validate the masked arguments of the recorded call ${part.toolCallId}, ${uncheckable}`
    }
    const change = part.valid
      ? 'valid, but the tool is now missing or rejects it'
      : 'invalid, but the tool now accepts it'
    return `the recorded call ${part.toolCallId} of the tool ${part.toolName} was ${change}; restore the tool, or deploy the change as a new version`
  }
  return undefined
}

/** Returns undefined if the schema throws, for example because it calls pawl.uuid in a step. */
async function validate(
  toolName: string,
  input: unknown,
  { tools = [] }: ModelParams,
): Promise<{ success: boolean; value?: unknown } | undefined> {
  const definition = tools.find(({ name }) => name === toolName)
  if (!definition) return { success: false }
  try {
    const value: unknown = JSON.parse(stringify(input))
    return (await asSchema(originalTool(definition)?.inputSchema).validate?.(value)) ?? { success: true, value }
  } catch {
    return undefined
  }
}

/** Returns a copy of input with the fields that only the validated value has. */
function addDefaults(input: unknown, validated: unknown): unknown {
  if (Array.isArray(input) && Array.isArray(validated)) return input.map((item, i) => addDefaults(item, validated[i]))
  if (!isPlainObject(input) || !isPlainObject(validated)) return input === undefined ? validated : input
  const keys = Object.keys({ ...input, ...validated })
  return Object.fromEntries(keys.map((key) => [key, addDefaults(input[key], validated[key])]))
}

function parseObject(text: string): object | undefined {
  try {
    const value = parse(text)
    stringify(value) // It throws for a value that cannot be stored, such as 1e999.
    return isPlainObject(value) ? value : undefined
  } catch {
    return undefined
  }
}
