// Runs the tools of an agent as inline steps, or as function code.
import type { Tool, ToolExecutionOptions } from 'ai'
import { Continuation } from '../activation.js'
import { attempt } from '../attempt.js'
import { OutsideFunction } from '../calls.js'
import { BadSignal, CallError, Dropped, Failure, findCause, Snooze, Terminal } from '../errors.js'
import { spec } from '../spec.js'
import { CodeMismatch } from '../worker/step-run.js'
import { type AgentRun, type AgentSteps, currentRun } from './agent.js'
import { applyChanges, changesOf, type ContextChanges, copyData } from './tool-context.js'
import { checkAbortSignal } from './unsupported.js'
import { isPlainObject, marshal, unmarshal } from './values.js'

type Options = ToolExecutionOptions<unknown>
type Execute = (input: unknown, options: Options) => unknown

interface ToolRecord {
  output?: unknown
  modelError?: string
  context?: ContextChanges | undefined
}

const marker = Symbol('inFunction')
/** Marks the options of a wrapped tool. The framework passes them to the model, and JSON omits a symbol. */
const wrappedMarker = Symbol('durable')
/** These errors end the agent's loop, and are not shown to the model. */
const loopErrors = [CallError, Terminal, Dropped, Continuation, BadSignal]

/** The framework catches all errors of execute, but not those of toModelOutput. This result passes one between them. */
class DelayedError {
  constructor(readonly error: unknown) {}
}

/**
 * Makes a tool run as function code instead of as a step. It can then sleep, wait for a signal, register a
 * compensation or run another durable agent. Every replay runs it again, so its I/O belongs in steps.
 *
 * @returns A marked copy of the tool.
 * @throws `TypeError` if the tool has no `execute` function.
 */
export function inFunction<T extends { execute?: unknown }>(tool: T): T {
  if (typeof tool?.execute !== 'function') throw new TypeError('inFunction needs a tool that has an execute function')
  return { ...tool, [marker]: true }
}

/** Reports whether a tool runs as an inline step. A Pawl step or function is called directly. */
export function needsStep(tool: Tool): boolean {
  return typeof tool.execute === 'function' && !(marker in tool) && !(spec in tool.execute)
}

/** Reports whether a tool definition in a model request comes from wrapTool. The original tool has the same name. */
export function isWrappedTool({
  args,
  providerOptions,
}: {
  name: string
  args?: object
  providerOptions?: object
}): boolean {
  return wrappedMarker in (args ?? providerOptions ?? {})
}

/** Returns a copy of a tool that is durable in a function. */
export function wrapTool(agent: AgentSteps, name: string, tool: Tool): Tool {
  const optionsKey = tool.type === 'provider' ? 'args' : 'providerOptions'
  return {
    ...wrapExecute(agent, name, tool),
    [optionsKey]: { ...Object(tool)[optionsKey], [wrappedMarker]: true },
    // streamText can generate the approval id before it calls onInputAvailable, and generateText has no deltas.
    onInputDelta(event) {
      currentRun()?.ids.enterToolCall(event.toolCallId)
      return tool.onInputDelta?.(event)
    },
    onInputAvailable(event) {
      currentRun()?.ids.enterToolCall(event.toolCallId)
      return tool.onInputAvailable?.(event)
    },
  }
}

function wrapExecute(agent: AgentSteps, name: string, tool: Tool): Tool {
  if (!tool.execute) return tool
  const original = tool.execute.bind(tool) as Execute
  const step = needsStep(tool) && (agent.tools.get(name) ?? agent.sharedTool)
  const call: Execute = async (input, options) => {
    if (!step) return finalOutput(original(input, options))
    const identity = { ...marshal({ id: options.toolCallId, name, arguments: input }), types: undefined }
    const base = copyData(options.context)
    const record = unmarshal<ToolRecord>(
      await step(() => runTool(original, input, { ...options, context: base }), identity),
    )
    if ('output' in record || 'modelError' in record) return applyRecord(record, options.context, base)
    return currentRun()?.refuse(`the result of ${step.name} must be { output } or { modelError }`)
  }
  const execute: Execute = (input, options) => {
    const run = currentRun()
    if (!run) return original(input, options)
    return checkAbortSignal(run, agent, options.abortSignal) ?? callTool(run, call, input, options)
  }
  const toModelOutput: Tool['toModelOutput'] = (result) => {
    const { output = null, toolCallId } = result
    const run = currentRun()
    const isNew = run?.unconverted.delete(toolCallId)
    if (output instanceof DelayedError) run?.rethrow(output.error)
    if (isNew) run?.activation.cancellation.throwIfRequested()
    if (tool.toModelOutput) return tool.toModelOutput(result)
    if (typeof output === 'string') return { type: 'text', value: output }
    return { type: 'json', value: JSON.parse(JSON.stringify(output) ?? 'null') }
  }
  return { ...tool, execute, toModelOutput } as Tool
}

async function callTool(run: AgentRun, call: Execute, input: unknown, options: Options): Promise<unknown> {
  const { cancellation } = run.activation
  const approved = followsApproval(options)
  try {
    cancellation.throwIfRequested()
    const output = await call(input, options)
    if (!approved) run.unconverted.add(options.toolCallId)
    return output
  } catch (error) {
    if (!loopErrors.some((type) => findCause<Error>(error, type))) throw error
    if (!approved) return new DelayedError(error)
    run.failedApprovedTools.set(options.toolCallId, error)
    throw error
  }
}

/** Reports whether a tool call resumes after an approval. The framework runs such calls before its first model call. */
function followsApproval({ messages, toolCallId }: Options): boolean {
  const content = messages?.findLast(({ role }) => role === 'assistant')?.content
  return (
    Array.isArray(content) &&
    content.some((part) => part.type === 'tool-approval-request' && part.toolCallId === toolCallId)
  )
}

/** Runs one attempt. An ordinary error is a result, because the framework shows it to the model. */
async function runTool(execute: Execute, input: unknown, options: Options): Promise<object> {
  const { signal, cancelSignal } = attempt()
  cancelSignal.throwIfAborted()
  const context = copyData(options.context)
  const record: ToolRecord = {}
  try {
    record.output = (await finalOutput(execute(copyData(input), { ...options, context, abortSignal: signal }))) ?? null
  } catch (error) {
    if (findCause(error, OutsideFunction)) throw new CodeMismatch('wrap this tool with inFunction', { cause: error })
    if (signal.aborted || cancelSignal.aborted || findCause(error, Failure) || findCause(error, Snooze)) throw error
    record.modelError = isPlainObject(error) ? JSON.stringify(error) : String(error)
  }
  return marshal({ ...record, context: changesOf(options.context, context) })
}

function applyRecord({ output, modelError, context: changes }: ToolRecord, context: unknown, base: unknown): unknown {
  applyChanges(context, base, changes)
  // The text already starts with the name of the original error.
  if (modelError !== undefined) throw Object.assign(new Error(modelError), { name: '' })
  return output
}

/** Returns the result of a tool, or the last value of a tool that yields preliminary results. */
async function finalOutput(result: unknown): Promise<unknown> {
  if (!(Symbol.asyncIterator in Object(result))) return result
  let last
  for await (const output of result as AsyncIterable<unknown>) last = output
  return last
}
