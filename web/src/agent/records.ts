// Converts the records of the agent adapters to the entries of a conversation. Mocks, masks and new versions of a
// framework can give a record any shape, so no member is required.
import type { Task } from '../api/types'
import { isModelCall } from '../execution/rows'
import { millis } from '../format'
import { asList, asObject, asText, type Fields, fieldsOf, parse, stringify } from '../json'

export interface Usage {
  input: number
  output: number
  total: number
}

export interface TextPart {
  /** A part of the type other has JSON that the console cannot interpret. */
  type: 'text' | 'reasoning' | 'other'
  text: string
}

export interface ToolCall {
  type: 'tool'
  id: string
  name: string
  arguments: string
  /** It is missing for a handoff, a pending approval, and a tool that makes its own durable calls. */
  task?: Task
  usage?: Usage
  result?: { label: 'Result' | 'Error' | 'Deferred'; text: string }
}

export type Part = TextPart | ToolCall

export interface ModelCall {
  type: 'model'
  task: Task
  model: string
  parts: Part[]
  usage?: Usage
  /** The reason why this attempt or the previous one has ended. */
  reason?: string
}

export type Entry =
  ModelCall | ToolCall | { type: 'message'; role: string; text: string } | { type: 'call'; task: Task }

const messageRoles: Partial<Record<string, string>> = { $receive: 'Request', $signal: 'Signal', $callback: 'Callback' }
const hiddenKinds = ['$function', '$value', '$compensation', '$reply', 'SET_VARIABLE']

const isToolCall = ({ kind, name = '' }: Task): boolean => kind === '$step' && /\.tool(\.|$)/.test(name)

/** Reports whether a call of the model step only charges the tokens that a tool has used. */
export const isUsageReport = (task: Task): boolean => isModelCall(task) && fieldsOf(task.input).operation === 'usage'

export const isMessage = ({ kind = '', status }: Task): boolean => !!messageRoles[kind] && status === 'COMPLETED'

const display = (value: unknown): string => (typeof value === 'string' ? value : stringify(value))

/** Returns the tokens that a model call has used, or a tool that ran another agent. */
export function usageOf(task: Task): Usage | undefined {
  if (task.status !== 'COMPLETED' || !(isModelCall(task) || isToolCall(task))) return
  const usage = asObject(fieldsOf(task.output).usage)
  const [input, output, total] = [usage.input, usage.output, usage.total].map((n) => Number(asText(n)) || 0)
  return total > 0 ? { input, output, total } : undefined
}

/** Returns the entries of consecutive tasks. Pass the execution's input if they are its first tasks. */
export function entriesOf(tasks: Task[], input = '{}'): Entry[] {
  const entries: Entry[] = []
  const requested = new Map<string, ToolCall>()
  const reasons = new Map(tasks.map(({ id, reason }) => [id, reason]))
  const ordered = tasks.toSorted((a, b) => timeOf(a) - timeOf(b))
  const newestAttempts = new Map(ordered.map((task) => [task.ref, task])).values()
  for (const task of newestAttempts) {
    if (isUsageReport(task)) continue
    if (isModelCall(task)) {
      const { model, prompt } = fieldsOf(task.input)
      const completed = task.status === 'COMPLETED'
      const parts = completed ? partsOf(task.output) : []
      const reason = task.reason ?? (completed ? undefined : reasons.get(task.retriedOf))
      addPrompt(entries, asList(prompt).map(asObject))
      entries.push({ type: 'model', task, model: asText(model), parts, usage: usageOf(task), reason })
      for (const part of parts) if (part.type === 'tool') requested.set(`${part.id} ${part.name}`, part)
    } else if (isToolCall(task)) {
      const record = fieldsOf(task.input)
      const call = {
        ...toolCall(record.id, record.name ?? task.name, record.arguments),
        task,
        usage: usageOf(task),
        result: resultOf(task),
      }
      const request = requested.get(`${call.id} ${call.name}`)
      if (request && !request.task) Object.assign(request, call)
      else entries.push(call)
    } else if (isMessage(task)) {
      const role = task.kind === '$callback' ? 'Callback' : `${messageRoles[task.kind!]}: ${task.name}`
      entries.push({ type: 'message', role, text: unwrap(task.output) })
    } else if (!hiddenKinds.includes(task.kind ?? '')) entries.push({ type: 'call', task })
  }
  // Without a request or a recorded prompt, the input usually contains the question.
  const hasInput = Object.values(fieldsOf(input)).some((value) => value !== null)
  if (hasInput && entries.find(({ type }) => type !== 'call')?.type === 'model')
    entries.unshift({ type: 'message', role: 'Input', text: unwrap(input) })
  return entries
}

/** A wait appears at its end, because a function opens a callback before it asks for the answer. */
function timeOf({ kind = '', scheduled, ended }: Task): number {
  return messageRoles[kind] ? millis(ended) || Number.MAX_VALUE : millis(scheduled ?? ended)
}

/** Appends recorded prompts. A prompt replaces the preceding request or signal if their texts are equal. */
function addPrompt(entries: Entry[], messages: Fields[]) {
  const i = entries.findLastIndex(({ type }) => type !== 'call')
  const previous = entries[i]
  if (previous?.type === 'message' && messages.some(({ text }) => text === previous.text)) entries.splice(i, 1)
  for (const { role, text } of messages) entries.push({ type: 'message', role: asText(role), text: asText(text) })
}

/** Returns the text of a payload, without the wrapper of a request or of a value that is not an object. */
function unwrap(json?: string): string {
  const fields = fieldsOf(json)
  return display(Object.keys(fields).length === 1 ? (fields.payload ?? fields.result ?? fields) : fields)
}

function resultOf({ status, output, reason }: Task): ToolCall['result'] {
  if (status !== 'COMPLETED') return reason ? { label: 'Error', text: reason } : undefined
  const record = fieldsOf(output)
  if ('modelError' in record) return { label: 'Error', text: display(record.modelError) }
  if ('output' in record) return { label: 'Result', text: display(record.output) }
  const { type, message } = asObject(record.error)
  if (message !== undefined) return { label: 'Error', text: [type, message].map(asText).filter(Boolean).join(': ') }
  const deferred = record.kind === 'approval_required' || record.kind === 'call_deferred'
  return { label: deferred ? 'Deferred' : 'Result', text: display(record) }
}

/** Reads the parts of Pydantic AI, the output of the OpenAI Agents SDK, or the content of the Vercel AI SDK or LangChain. */
function partsOf(output = '{}'): Part[] {
  const response = asObject(fieldsOf(output).response)
  if (response.type === 'ai') return langChainParts(response)
  const items = response.parts ?? response.output ?? response.content
  return Array.isArray(items) ? items.flatMap(partOf) : [{ type: 'other', text: output }]
}

function langChainParts({ content, tool_calls }: Fields): Part[] {
  const blocks = Array.isArray(content) ? content : [content]
  return [
    ...blocks.flatMap((block) => (asObject(block).type ? partOf(block) : textPart('text', { text: block }))),
    ...asList(tool_calls)
      .map(asObject)
      .map(({ id, name, args }) => toolCall(id, name, args)),
  ]
}

function partOf(value: unknown): Part | Part[] {
  const item = asObject(value)
  switch (item.part_kind ?? item.type) {
    case 'text':
    case 'message':
      return textPart('text', item)
    case 'thinking':
    case 'reasoning':
      return textPart('reasoning', item)
    case 'tool-call':
      return toolCall(item.tool_call_id ?? item.toolCallId, item.tool_name ?? item.toolName, item.args ?? item.input)
    case 'function_call':
      return toolCall(item.call_id, item.name, item.arguments)
  }
  return { type: 'other', text: stringify(value) }
}

function textPart(type: TextPart['type'], { text, content, summary, reasoning }: Fields): TextPart[] {
  const blocks = [...asList(summary), ...asList(content)].map(asObject).map((block) => block.text ?? block.refusal)
  // Structured output is stored as an object, so that its fields can be masked.
  const texts = [text, content, reasoning, ...blocks].map((value) => (Array.isArray(value) ? '' : display(value ?? '')))
  const joined = texts.filter(Boolean).join('\n')
  return joined ? [{ type, text: joined }] : []
}

function toolCall(id: unknown, name: unknown, args: unknown): ToolCall {
  let text = display(args ?? {})
  try {
    text = stringify(parse(text))
  } catch {
    // A model can write invalid JSON, which is shown unchanged.
  }
  return { type: 'tool', id: asText(id), name: asText(name), arguments: text }
}
