// Runs the tools of an agent as inline steps, or as function code.
import type { Tool, ToolExecutionOptions } from 'ai'
import { attempt } from '../attempt.js'
import { invoke, OutsideFunction } from '../calls.js'
import { Failure, findCause, messageOf, Snooze, StepFailed, Terminal } from '../errors.js'
import { CallKind, RecordedCall_Outcome as Outcome } from '../gen/function_pb.js'
import type { InlineStep } from '../inline-step.js'
import { stringify } from '../json.js'
import { hasMask } from '../masks.js'
import { decode, digest, encode } from '../payload.js'
import { Call } from '../replay/branch.js'
import { type Spec, spec } from '../spec.js'
import { checkNestedCall, requireStep } from '../step-scope.js'
import { classicTerminal, isBug } from '../terminal-errors.js'
import { type AgentRun, type AgentSteps, currentRun } from './agent.js'
import { meterToolAttempt } from './billing.js'
import { restoreJsonText, type StoredOutput, storeJsonText } from './json-text.js'
import { withIdempotencyKey } from './mcp.js'
import { guardKey } from './sub-agent-keys.js'
import { type ContextChanges, ContextSnapshot } from './tool-context.js'
import { type RaisedError, restoreRaised, selectError, storeRaised, terminalOfCall } from './tool-errors.js'
import { ErrorForModel, RaisedForModel, type StoredError, storeError, toData } from './tool-results.js'
import { checkAbortSignal } from './unsupported.js'
import { addUsage, delegatedUsageOf, type Usage } from './usage.js'
import { isPlainObject, marshal, unmarshal } from './values.js'

type Options = ToolExecutionOptions<unknown>
type Execute = (input: unknown, options: Options) => unknown
type ModelOutput = Awaited<ReturnType<NonNullable<Tool['toModelOutput']>>>

interface ToolCall {
  run: AgentRun
  agent: AgentSteps
  name: string
  tool: Tool
  execute: Execute
  input: unknown
  options: Options
}

interface ToolRecord extends StoredError, StoredOutput {
  /** Replaces modelError in a forward-only function. */
  error?: RaisedError
  /** The result of toModelOutput. It is stored only if output has lost a class or a function. */
  modelOutput?: unknown
  /** The reason why the tool must run as function code. It is a result, because no worker serves the step after that fix. */
  needsFunction?: string
  context?: ContextChanges | undefined
  /** The tokens of the plain agents that the tool has run. The agent's model step is charged for them. */
  delegatedUsage?: Usage
}

const marker = Symbol('inFunction')
/** Marks the options of a wrapped tool. The framework passes them to the model, and JSON omits a symbol. */
const wrappedMarker = Symbol('durable')
const wrappedExecutes = new WeakSet<object>()

/** The recorded results of toModelOutput. Tool call ids cannot be the keys, because some providers reuse them. */
const modelOutputs = new WeakMap<object, ModelOutput>()
const modelOutputKey = (input: unknown, output: unknown): object => Object(Object(output) === output ? output : input)

/** The framework catches all errors of execute, but not those of toModelOutput. This result passes one between them. */
class DelayedError {
  constructor(readonly error: unknown) {}
}

/**
 * Makes a tool run as function code instead of as a step. It can then sleep, wait for a signal, register a
 * compensation or run another durable agent. Every replay runs it again, so its I/O belongs in steps.
 *
 * In a classic function, an error that it throws ends the agent's run, so return a problem as the result. In a
 * forward-only function, the model receives the tool's own `Terminal`, and the errors that {@link raises} declares. A
 * failed call ends the run, because the model could repeat the tool's earlier effects. A bug stalls the function.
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

/** Returns the message for a tool whose preliminary results would be lost. */
export function preliminaryResults(name: string): string {
  return `the tool ${name} yields preliminary results, but Pawl records only the last one; return one result, and report progress with pawl.emit`
}

/** Returns the tool for a definition in a model request, or undefined if wrapTool has not wrapped it. */
export function originalTool(definition: { name: string; args?: object; providerOptions?: object }): Tool | undefined {
  return Reflect.get(definition.args ?? definition.providerOptions ?? {}, wrappedMarker)
}

/** Returns a copy of a tool that is durable in a function. */
export function wrapTool(agent: AgentSteps, name: string, tool: Tool): Tool {
  if (tool.execute && wrappedExecutes.has(tool.execute)) return tool
  const optionsKey = tool.type === 'provider' ? 'args' : 'providerOptions'
  const wrapped: Tool = {
    ...wrapExecute(agent, name, tool),
    [optionsKey]: { ...Object(tool)[optionsKey], [wrappedMarker]: tool },
    // streamText can generate the approval id before it calls onInputAvailable, and generateText has no deltas.
    onInputDelta(event) {
      currentRun()?.ids.enterToolCall(event.toolCallId)
      return tool.onInputDelta?.(event)
    },
    onInputAvailable(event) {
      currentRun()?.ids.enterToolCall(event.toolCallId)
      const stalled = currentRun()?.parsedValues.get(event.toolCallId)?.onToolInput(event.toolCallId, event.input)
      return stalled ?? tool.onInputAvailable?.(event)
    },
  }
  return needsStep(tool) ? checkContextEarly(agent, name, wrapped) : wrapped
}

/**
 * Makes a forward-only function check a tool's context before each model call, so that a refusal precedes all effects.
 * A description function is the only public hook that receives the context that early.
 */
function checkContextEarly(agent: AgentSteps, name: string, tool: Tool): Tool {
  let { description } = Object(tool)
  const describe = (options: { context: unknown }) => {
    const [path] = new ContextSnapshot(options.context).unsupportedPaths
    if (path) void currentRun()?.refuse(unrecordable(`${agent.name}.tool.${name}`, path))
    return typeof description === 'function' ? description(options) : description
  }
  return Object.defineProperty(tool, 'description', {
    get: () => (currentRun()?.activation.forwardOnly ? describe : description),
    set: (value) => (description = value),
    enumerable: true,
    configurable: true,
  })
}

function unrecordable(step: string, path: string): string {
  const advice =
    'keep state in plain objects and arrays, and wrap clients, functions and read-only values with untracked(); ' +
    'a replay creates an untracked value again, so store the id of any resource that it opens as data'
  return `${step}: Pawl cannot record changes to ${path}; ${advice}`
}

function wrapExecute(agent: AgentSteps, name: string, tool: Tool): Tool {
  if (!tool.execute) return tool
  const original = tool.execute.bind(tool) as Execute
  const step = needsStep(tool) && (agent.tools.get(name) ?? agent.sharedTool)
  const execute: Execute = (input, options) => {
    const run = currentRun()
    if (!run) {
      checkNestedCall(`the durable agent ${agent.name}`)
      return original(input, options)
    }
    const call = { run, agent, name, tool, execute: original, input, options }
    const body = () => (step ? callAsStep(step, call) : run.batchOf(options).spawn(() => callInFunction(call)))
    return checkAbortSignal(run, agent, options.abortSignal) ?? callTool(run, body, options)
  }
  const toModelOutput: Tool['toModelOutput'] = (result) => {
    const { output = null, toolCallId } = result
    const run = currentRun()
    const isNew = run?.unconverted.delete(toolCallId)
    if (output instanceof DelayedError) run?.rethrow(output.error)
    if (isNew) run?.activation.cancellation.throwIfRequested()
    if (tool.toModelOutput) return modelOutputs.get(modelOutputKey(result.input, output)) ?? tool.toModelOutput(result)
    if (typeof output === 'string') return { type: 'text', value: output }
    return { type: 'json', value: JSON.parse(JSON.stringify(output) ?? 'null') }
  }
  wrappedExecutes.add(execute)
  return { ...tool, execute, toModelOutput } as Tool
}

async function callTool(run: AgentRun, call: () => unknown, options: Options): Promise<unknown> {
  const { cancellation } = run.activation
  const approved = followsApproval(options)
  if (!approved && !run.approvals.start(options.toolCallId)) return new Promise(() => {}) // The function has stalled.
  try {
    cancellation.throwIfRequested()
    const output = await run.batchOf(options).run(call)
    if (!approved) run.unconverted.add(options.toolCallId)
    return output
  } catch (error) {
    if (error instanceof ErrorForModel) throw error instanceof RaisedForModel ? error.original : error
    if (!approved) return new DelayedError(error)
    run.failedApprovedTools.set(options.toolCallId, error)
    throw error
  }
}

/** Reports whether a tool call resumes after an approval. The framework runs such calls before its first model call. */
function followsApproval({ messages = [], toolCallId }: Options): boolean {
  const lastTurn = messages.slice(messages.findLastIndex(({ role }) => role === 'assistant'))
  const has = (type: 'tool-approval-request' | 'tool-result') =>
    lastTurn.some(
      ({ content }) =>
        Array.isArray(content) && content.some((part) => part.type === type && part.toolCallId === toolCallId),
    )
  return has('tool-approval-request') && !has('tool-result') // With a result, the provider has reused the id.
}

async function callAsStep(step: InlineStep<unknown>, call: ToolCall): Promise<unknown> {
  const { output, needsFunction } = await callStep(step[spec], call)
  return needsFunction
    ? call.run.refuse(`${step.name}: wrap this tool with inFunction: ${needsFunction}`, 'mismatch')
    : output
}

/** Runs a tool as function code, unless an earlier deployment has already completed this call as a step. */
async function callInFunction(call: ToolCall): Promise<unknown> {
  const { run, agent } = call
  const { sharedTool } = agent
  for (const name of [`${sharedTool.name}.${call.name}`, sharedTool.name]) {
    const record = run.activation.records.group(CallKind.STEP, name)?.withDigest(digest(encode(stepInput(call))))
    if (record?.outcome !== Outcome.COMPLETED) continue
    const { output, needsFunction } = await callStep({ ...sharedTool[spec], name }, call)
    if (!needsFunction) return output
  }
  const onYield = () => run.refuseOrWarn(agent, preliminaryResults(call.name))
  if (!run.activation.forwardOnly) return finalOutput(call.execute(call.input, call.options), onYield)
  try {
    return await finalOutput(call.execute(call.input, call.options), onYield)
  } catch (error) {
    // After a failed call in a longer tool, the model could repeat the tool's earlier effects.
    const isStep = spec in Object(call.tool.execute)
    return routeError(call, error, isStep ? terminalOfCall(run.activation, error) : selectError(call.tool, error))
  }
}

/** Passes an error of a forward-only function's tool to the framework, stalls on a bug, or ends the run. */
function routeError({ run: { activation } }: ToolCall, error: unknown, raised: Error | undefined): Promise<never> {
  if (raised) throw new RaisedForModel(raised)
  if (!isBug(error)) throw error
  activation.stallOnBug(error)
  return new Promise(() => {})
}

/** Distinguishes a record from the plain return value that an operator or a mock may supply instead. */
function isToolRecord(result: unknown): boolean {
  return isPlainObject(result) && ['output', 'modelError', 'error', 'needsFunction'].some((key) => key in result)
}

function callStep(step: Spec, call: ToolCall): Promise<ToolRecord> {
  const { run, agent } = call
  const { forwardOnly } = run.activation
  const batch = run.batchOf(call.options)
  const body = async (snapshot: ContextSnapshot) => {
    run.activation.cancellation.throwIfRequested()
    const [path] = snapshot.unsupportedPaths
    if (path) return run.refuse(unrecordable(step.name, path))
    // A model gives a repeated call a new id.
    const workDigest = forwardOnly ? digest(encode({ ...stepInput(call), id: undefined })) : undefined
    const slot = invoke({ ...step, workDigest }, CallKind.STEP, stepInput(call), () =>
      forwardOnly
        ? meterToolAttempt(!agent.ownLimits.has(step.name), (usage) => runTool(call, snapshot, usage))
        : runTool(call, snapshot, () => delegatedUsageOf(requireStep('a tool'))),
    )
    if (slot instanceof Call && slot.byPlace) slot.masked = hasMask(slot.call.input)
    let stored
    try {
      stored = await slot
    } catch (error) {
      if (!forwardOnly || !(error instanceof StepFailed) || !(slot instanceof Call)) throw error
      await chargeUsage(call, Object(decode(slot.record.output || '{}', {})).delegatedUsage)
      return routeError(call, error, terminalOfCall(run.activation, error))
    }
    const record = unmarshal<ToolRecord>(forwardOnly && !isToolRecord(stored) ? { output: stored } : stored)
    restoreJsonText(record)
    if (isPlainObject(record.context)) snapshot.apply(record.context) // A recording may have masked it.
    if (record.delegatedUsage) {
      if (forwardOnly) await chargeUsage(call, record.delegatedUsage)
      else run.unchargedUsage.set(agent, addUsage(run.unchargedUsage.get(agent), record.delegatedUsage))
    }
    if (record.modelError !== undefined) throw new ErrorForModel(record)
    if (forwardOnly && isPlainObject(record.error)) {
      const error = restoreRaised(call.tool, record.error)
      if (error) throw new RaisedForModel(error)
      const advice = 'pass a class with that name to raises'
      return run.refuse(`${step.name} has recorded an error of the class ${record.error.class}; ${advice}`, 'mismatch')
    }
    if (record.modelOutput)
      modelOutputs.set(modelOutputKey(call.input, record.output), record.modelOutput as ModelOutput)
    if ('output' in record || record.needsFunction) return record
    const advice = forwardOnly
      ? 'cancel the execution'
      : `terminate the execution, and rerun it with --result '{"output": VALUE}'`
    return run.refuse(`the result of ${step.name} must be { output } or { modelError }; ${advice}`)
  }
  // The batch must see a failure before the next tool gets the lock.
  return run.contextLock.run(call.options.context, (snapshot) => batch.run(() => body(snapshot)))
}

/** Reports the tokens of a tool in a call of the model step, because a budget applies to that step. */
async function chargeUsage({ agent, options }: ToolCall, usage: Usage | undefined): Promise<void> {
  const input = { operation: 'usage', call: options.toolCallId }
  if (usage) await invoke({ ...agent.model[spec], refTag: 'usage' }, CallKind.STEP, input, () => ({ usage }))
}

function stepInput({ name, input, options }: ToolCall): object {
  return { ...marshal({ id: options.toolCallId, name, arguments: input }), types: undefined }
}

/** Runs one attempt. An error that the framework may show to the model is a result. */
async function runTool(call: ToolCall, snapshot: ContextSnapshot, usage: () => Usage | undefined): Promise<object> {
  const { run, agent, name, tool, execute, input, options } = call
  const { forwardOnly, config } = run.activation
  const { signal, cancelSignal, idempotencyKey } = attempt()
  cancelSignal.throwIfAborted()
  if (forwardOnly) guardKey(requireStep('a tool'))
  const context = snapshot.copy()
  const inputCopy = withIdempotencyKey(tool, new ContextSnapshot(input).copy().value, idempotencyKey)
  const onYield = () => {
    if (forwardOnly) throw classicTerminal('park', preliminaryResults(name), { type: 'UnsupportedResult' })
    return void run.warn(agent, preliminaryResults(name))
  }
  let result: { output: unknown } | { error: unknown } | { raised: Error }
  try {
    const body = async () =>
      finalOutput(await execute(inputCopy, { ...options, context: context.value, abortSignal: signal }), onYield)
    result = { output: await withoutNestedCalls(body) }
  } catch (error) {
    if (findCause(error, OutsideFunction))
      return { needsFunction: messageOf(error), delegatedUsage: forwardOnly ? usage() : undefined }
    if (signal.aborted || cancelSignal.aborted || findCause(error, Snooze)) throw error
    const raised = forwardOnly ? selectError(tool, error) : undefined
    if (!raised && (forwardOnly || findCause(error, Failure))) throw error
    result = raised ? { raised } : { error }
  }
  try {
    let record: ToolRecord
    if ('raised' in result) record = { error: storeRaised(tool, result.raised) }
    else record = 'error' in result ? storeError(result.error) : await storeOutput(call, result.output)
    if (config.strict) storeJsonText(record) // Other functions may run on a 0.4 worker, which cannot restore the text.
    const stored = marshal({ ...record, context: context.changes(), delegatedUsage: usage() })
    stringify(stored) // If the worker found an encoding error later, it would run the tool again.
    return stored
  } catch (error) {
    if (error instanceof Terminal) throw error
    // The cause is omitted, because it may quote the result.
    throw classicTerminal(
      'park',
      `the tool ${name} has already run, but its result cannot be converted to JSON; check it for circular references`,
      { type: 'UnsupportedResult' },
    )
  }
}

async function storeOutput({ tool, input, options: { toolCallId } }: ToolCall, output: unknown): Promise<ToolRecord> {
  const { data = null, lossy } = toData(output)
  if (!lossy || !tool.toModelOutput) return { output: data }
  try {
    const converted = await withoutNestedCalls(() => tool.toModelOutput?.({ toolCallId, input, output }))
    return { output: data, modelOutput: toData(converted).data }
  } catch {
    // The function calls toModelOutput again. A bug then stalls the function without repeating the tool.
    return { output: data }
  }
}

/** Runs a tool, and throws if it calls a step or a durable agent, even if the tool catches that error. */
function withoutNestedCalls(body: () => unknown): Promise<unknown> {
  const step = requireStep('a tool')
  let refusal: Error | undefined
  step.onNestedCall = (callee) => {
    throw (refusal ??= new OutsideFunction(
      `${callee} would share the tool's idempotency key and lose its compensations`,
    ))
  }
  return Promise.resolve()
    .then(body)
    .finally(() => {
      step.onNestedCall = undefined
      if (refusal) throw refusal
    })
}

/** Returns the result of a tool, or the last value of a tool that yields preliminary results. onYield may refuse that. */
async function finalOutput(result: unknown, onYield: () => Promise<never> | undefined): Promise<unknown> {
  if (!(Symbol.asyncIterator in Object(result))) return result
  const refusal = onYield()
  if (refusal) return refusal
  let last
  for await (const output of result as AsyncIterable<unknown>) last = output
  return last
}
