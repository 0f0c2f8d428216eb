// Runs the model calls and the downloads of an agent as inline steps.
import * as ai from 'ai'
import { attempt } from '../attempt.js'
import { Failure, findCause, messageOf, RetryAfter, StepFailed, Terminal } from '../errors.js'
import { digest } from '../payload.js'
import { Call } from '../replay/branch.js'
import type { CallRecord } from '../replay/journal.js'
import { agentEndPrefix } from '../replay/records.js'
import { checkNestedCall, requireStep } from '../step-scope.js'
import { spec } from '../spec.js'
import { classicTerminal } from '../terminal-errors.js'
import { type AgentRun, type AgentSteps, currentRun, type DownloadedFile } from './agent.js'
import { type AgentCall, planStream } from './agent-call.js'
import { limitModelAttempts, wasNotSent } from './billing.js'
import { findChangedTool, loadPart, storePart } from './model-content.js'
import {
  failedStream,
  mergeStream,
  type Model,
  type ModelParams,
  type ModelResponse,
  toStream,
} from './model-stream.js'
import { observeModel, requestingCall } from './observer.js'
import { Publisher, type Withheld } from './publisher.js'
import { RunEnd } from './run-end.js'
import type { ParsedValues } from './parsed-values.js'
import { originalTool, preliminaryResults } from './tools.js'
import { checkAbortSignal, notSupported } from './unsupported.js'
import { addUsage, streamWithUsage, type Usage } from './usage.js'
import { marshal, unmarshal } from './values.js'

/** Sends a request. A stream calls onAccepted when the provider has started its response. */
type Send = (params: ModelParams, onAccepted: () => void) => PromiseLike<ModelResponse>

/** The output of a model step. */
interface ModelRecord {
  response?: ModelResponse
  promptHashes?: string[]
  /** The position of the call in its run, from 1. */
  runTurn?: number
  /** The digest of the output schema. */
  outputFormat?: string
  withheld?: Withheld
  /** The hash of the previous request's instructions and tools, if this request had other ones. */
  switchedFrom?: string
}

/** The delay for a 429 response without a valid Retry-After header, and the limit for any delay. */
const defaultRetryMillis = 1000
const maxRetryMillis = 86_400_000

/** A provider always refuses the same request again after these errors. docs/internals/agents.md has their sources. */
const permanentCodes = [
  ...['context_length_exceeded', 'exceed_context_size_error', 'request_too_large', 'content_filter', 'invalid_prompt'],
  ...['invalid_image', 'invalid_image_format', 'invalid_base64_image', 'image_parse_error', 'image_too_large'],
  'image_content_policy_violation',
]

const lostSwitch =
  'a recorded model call had switched to other instructions or tools, but this replay has not. A replay skips tool ' +
  'steps, so a tool cannot select the next agent in a captured variable; keep that state in toolsContext, or wrap the ' +
  'tool with inFunction. If a deployment has removed the switch, guard that change with pawl.since'

/** Marks the provider name of a wrapped model. Callbacks get that name, but not the model itself. */
export const providerSuffix = '.durable'

/** The agent of each wrapped model. prepareStep may return such a model unchanged. */
const owners = new WeakMap<object, AgentSteps>()

export function wrapModel(agent: AgentSteps, original: ai.LanguageModel): Model {
  const provider = globalThis.AI_SDK_DEFAULT_PROVIDER ?? ai.gateway
  const resolved = typeof original === 'string' ? provider.languageModel(original) : original
  if (owners.get(resolved) === agent) return resolved as Model
  const wrapped = ai.wrapLanguageModel({
    model: resolved,
    providerId: resolved.provider + providerSuffix,
    middleware: {
      async transformParams({ params }) {
        checkNestedCall(`the durable agent ${agent.name}`)
        return params
      },
      async wrapGenerate({ doGenerate, model, params }) {
        const run = currentRun()
        return run ? callModel(run, agent, model, params, (params) => model.doGenerate(params)) : doGenerate()
      },
      async wrapStream({ doStream, model, params }) {
        const run = currentRun()
        if (!run) return doStream()
        const { activation } = run
        const plan = planStream(run, agent, requestingCall())
        if (plan.refusal) return run.refuse(`agent ${agent.name}: ${plan.refusal}`)
        const send: Send = async (params, onAccepted) => {
          const { stream } = await streamWithUsage(model, params)
          onAccepted()
          return mergeStream(stream, plan)
        }
        const idle = () =>
          new Promise<void>((resolve) => activation.enqueue(resolve, activation.path, activation.branches.current()))
        const response = callModel(run, agent, model, params, send, plan.withheld)
        return { stream: await response.then((complete) => toStream(complete, idle), failedStream) }
      },
    },
  })
  const observed = observeModel(wrapped)
  owners.set(observed, agent)
  return observed
}

async function callModel(
  run: AgentRun,
  agent: AgentSteps,
  { modelId }: Model,
  params: ModelParams,
  send: Send,
  withheld?: Withheld,
): Promise<ModelResponse> {
  const { cancellation } = run.activation
  throwDelayedError(run, params)
  cancellation.throwIfRequested()
  const call = requestingCall()
  const refusal = refuseUnsupported(run, agent, params) ?? (call ? undefined : reportUnobserved(run, agent))
  if (refusal) return refusal
  const turn = (run.turns.get(agent) ?? 0) + 1
  run.turns.set(agent, turn)
  const input = { model: modelId, turn, prompt: agent.recordPrompts ? newMessages(params) : undefined }
  const step = agent.model.name
  const promptHashes = run.prompts.add(step, params)
  const { offer, switchedFrom } = run.prompts.addOffer(step, params)
  const runTurn = call && ++call.turns
  const details = { promptHashes, runTurn, outputFormat: outputFormatOf(params), withheld, switchedFrom }
  const delegated = run.unchargedUsage.get(agent)
  run.unchargedUsage.delete(agent)
  const slot = agent.model(async () => ({ ...(await request(run, agent, params, send, delegated)), ...details }), input)
  if (slot instanceof Call) call?.end?.beforeTurn(slot.record)
  let stored: ModelRecord
  try {
    stored = unmarshal(await slot)
  } catch (error) {
    // These markers make the isInstance method of a permanent error's original class accept the failure.
    const { errorClass, statusCode } = Object(error instanceof StepFailed && error.data)
    const markers = { [Symbol.for('vercel.ai.error')]: true, [Symbol.for(`vercel.ai.error.${errorClass}`)]: true }
    throw String(errorClass).startsWith('AI_') ? Object.assign(error as StepFailed, markers, { statusCode }) : error
  }
  const { response } = stored
  cancellation.throwIfRequested()
  if (!Array.isArray(response?.content) || !response.usage || !response.finishReason) {
    return run.refuse(
      `the result of ${step} in turn ${turn} needs response.content, response.usage and response.finishReason`,
    )
  }
  const lost = offer && offer === stored.switchedFrom ? run.refuseOrWarn(agent, lostSwitch, 'mismatch') : undefined
  if (lost) return lost
  run.prompts.verify(step, promptHashes, stored.promptHashes)
  if (response.usage.inputTokens?.total === undefined && response.usage.outputTokens?.total === undefined) {
    run.warn(agent, "the model reports no usage, so a token budget misses its tokens; set the provider's includeUsage")
  }
  // A simulation may deviate from its records, and has no stream.
  if (call && slot instanceof Call && !run.activation.config.unverified) {
    const values = trackTurn(run, agent, call, params, slot.record, stored)
    if (run.activation.forwardOnly && call.streams && call.output?.name === 'array') {
      const text = response.content.map(loadPart).find((part) => part.type === 'text')?.text
      if (text) await values?.checkElements(call.output, text)
    }
    call.publisher = stored.withheld && new Publisher(run.activation, agent, turn, stored.withheld, call.output)
    if (call.transforms) call.transforms.listener = call.publisher
  }
  const changedTool = await findChangedTool(response.content, params)
  if (changedTool) return run.refuse(`agent ${agent.name}: ${changedTool}`, 'mismatch')
  for (const part of response.content) if (part.type === 'tool-call') run.approvals.add(part.toolCallId, part.toolName)
  run.ids.enterResponse(response.response?.id)
  return { ...response, content: response.content.map(loadPart) }
}

function trackTurn(
  run: AgentRun,
  { name }: AgentSteps,
  call: AgentCall,
  params: ModelParams,
  record: CallRecord,
  { response, runTurn, outputFormat, promptHashes }: ModelRecord,
): ParsedValues | undefined {
  if (run.activation.config.dropped.includes(agentEndPrefix + name)) return undefined
  const format = outputFormatOf(params)
  const turn = {
    record,
    runTurn,
    position: call.turns,
    content: response?.content ?? [],
    text:
      (format ?? outputFormat)
        ? undefined
        : response?.content.map((part) => (part.type === 'text' ? part.text : '')).join(''),
    formatChanged: runTurn !== undefined && format !== outputFormat,
    startsRun: promptHashes !== undefined && params.prompt.at(-1)?.role === 'tool',
  }
  call.end ??= new RunEnd(run, name, turn)
  const values = call.end.addTurn(turn)
  if (!call.transforms) return values
  call.transforms.onEarlyStop = () => call.end?.fail(new ai.NoOutputGeneratedError())
  if (call.output?.name === 'array') call.transforms.onOutput = (chunk) => values.onArrayChunk(chunk)
  return values
}

function outputFormatOf({ responseFormat }: ModelParams): string | undefined {
  if (responseFormat?.type !== 'json') return undefined
  // A generated default differs in each replay, and a description does not affect validation.
  const isAnnotation = (key: string, value: unknown) =>
    key === 'default' || (key === 'description' && typeof value === 'string')
  const schema = JSON.stringify(responseFormat.schema ?? {}, (key, value) =>
    isAnnotation(key, value) ? undefined : value,
  )
  return digest(schema).toString(16)
}

/** Warns, or stalls a strict function, if a model call does not belong to a run that the observer follows. */
function reportUnobserved(run: AgentRun, agent: AgentSteps): Promise<never> | undefined {
  const problem =
    'Pawl cannot record the end of this run or apply its transforms; use generateText, streamText or ToolLoopAgent ' +
    'with all settings that durable returns, and do not replace or disable their telemetry; replace generateObject ' +
    'and streamObject with the setting output'
  return run.activation.config.strict ? run.refuse(`agent ${agent.name}: ${problem}`) : void run.warn(agent, problem)
}

function throwDelayedError(run: AgentRun, { prompt }: ModelParams): void {
  const { failedDownload, failedApprovedTools } = run
  run.failedDownload = undefined
  if (failedDownload?.path === run.activation.path) run.rethrow(failedDownload.error)
  if (failedApprovedTools.size === 0) return
  const errors: unknown[] = []
  for (const part of prompt.flatMap(({ role, content }) => (role === 'tool' ? content : []))) {
    const id = part.type === 'tool-result' ? part.toolCallId : ''
    const error = failedApprovedTools.get(id)
    if (failedApprovedTools.delete(id)) errors.push(error)
  }
  if (errors.length > 0) run.rethrow(errors[0])
}

/** Checks the settings that durable has not seen, because they were added to the agent or to one call. */
function refuseUnsupported(
  run: AgentRun,
  agent: AgentSteps,
  { abortSignal, includeRawChunks, tools = [] }: ModelParams,
) {
  if (includeRawChunks) return run.refuse(`agent ${agent.name}: ${notSupported('include.rawChunks')}`)
  const unwrapped = tools.find((tool) => !originalTool(tool))
  if (unwrapped) return run.refuseUnwrapped(agent, `tool ${unwrapped.name}`)
  const yielding = tools.find(
    (tool) => Object(originalTool(tool)?.execute)[Symbol.toStringTag] === 'AsyncGeneratorFunction',
  )
  const refusal = yielding && run.refuseOrWarn(agent, preliminaryResults(yielding.name))
  if (refusal) return refusal
  if (tools.length > 0 && !run.ids.inUse) {
    return run.refuse(
      `agent ${agent.name}: the AI SDK does not use the id generators of durable, so approval ids would change in each replay; ` +
        'pass all settings that durable returns, including in prepareCall',
    )
  }
  return checkAbortSignal(run, agent, abortSignal)
}

/** Returns the instructions and the user's messages since the last response. Tool results have their own records. */
function newMessages({ prompt }: ModelParams): { role: string; text: string }[] {
  return prompt.slice(prompt.findLastIndex(({ role }) => role === 'assistant') + 1).flatMap(({ role, content }) => {
    if (role === 'tool') return []
    const text =
      typeof content === 'string'
        ? content
        : content.map((part) => ('text' in part ? part.text : `[${part.type}]`)).join('\n')
    return { role, text }
  })
}

/** Runs one attempt. Its record omits the echoed request, the headers and the raw body. */
async function request(
  run: AgentRun,
  agent: AgentSteps,
  params: ModelParams,
  send: Send,
  delegated: Usage | undefined,
): Promise<object> {
  let accepted = false
  const body = () =>
    callProvider(run, agent, (abortSignal) => send({ ...params, abortSignal }, () => (accepted = true)))
  const isBilled = (error: unknown) => accepted || !(Object(error).data?.statusCode >= 400 || wasNotSent(error))
  const limited = run.activation.forwardOnly && !agent.ownLimits.has(agent.model.name)
  const result = await (limited ? limitModelAttempts(body, isBilled) : body())
  // The framework would generate a missing id or time again in each replay.
  const { id = ai.generateId(), timestamp = new Date(), modelId } = result.response ?? {}
  const usage = addUsage({ input: result.usage.inputTokens.total, output: result.usage.outputTokens.total }, delegated)
  const content = await Promise.all(result.content.map((part) => storePart(part, params)))
  const response = { ...result, content, request: undefined, response: { id, timestamp, modelId } }
  return marshal({ response, usage })
}

/** Makes a request that a cancellation aborts, and classifies its error for Pawl's retries. */
async function callProvider<T>(
  run: AgentRun,
  agent: AgentSteps,
  send: (signal: AbortSignal) => PromiseLike<T>,
): Promise<T> {
  const { signal, cancelSignal } = attempt()
  cancelSignal.throwIfAborted()
  try {
    return await send(AbortSignal.any([signal, cancelSignal]))
  } catch (error) {
    if (findCause(error, Failure)) throw error
    const raises = run.activation.forwardOnly && Boolean(agent.model[spec].raiseErrors)
    throw (run.activation.forwardOnly && permanentFailure(error, raises)) || classify(error, raises)
  }
}

/** Returns the failure for a permanent error, or undefined. Without raises, it also parks the running step's call. */
function permanentFailure(error: unknown, raises: boolean): Failure | undefined {
  const { name = 'ProviderError', statusCode, data, message } = Object(error)
  const details = Object(data?.error ?? Object(error).error ?? data ?? error)
  const listed = permanentCodes.includes(details.code) || permanentCodes.includes(details.type)
  // Anthropic has no code for an overlong prompt, and an error inside a stream has no status.
  if (!listed && !String(details.message).startsWith('prompt is too long')) return undefined
  if (![undefined, 400, 413, 422].includes(statusCode)) return undefined
  requireStep('a model call').parks = !raises
  const text = `${statusCode ? `HTTP ${statusCode}: ` : ''}${messageOf(message ?? details.message)}`
  return new (raises ? Terminal : Failure)(text, { type: name, data: { statusCode, errorClass: name } })
}

function classify(error: unknown, raises: boolean): unknown {
  const { name: type = 'ProviderError', message, code, statusCode = code, responseHeaders, cause } = Object(error)
  if (!Number.isInteger(statusCode) || statusCode < 400) return error
  const text = `HTTP ${statusCode}: ${messageOf(message ?? error)}`
  const details = { type: String(type), data: { statusCode } }
  if (statusCode === 429) return new RetryAfter(retryMillis(responseHeaders ?? cause?.responseHeaders), text, details)
  if (statusCode >= 500 || statusCode === 408 || statusCode === 409) return new Failure(text, details)
  // Some providers report an expired API key or an empty balance with the status 400.
  return raises ? new Terminal(text, details) : classicTerminal('retry', text, details)
}

function retryMillis(headers: Record<string, string> = {}): number {
  const after = headers['retry-after']
  const candidates = [Number(headers['retry-after-ms']), Number(after) * 1000, Date.parse(after ?? '') - Date.now()]
  return Math.min(Math.max(candidates.find((millis) => millis >= 0) ?? defaultRetryMillis, 1), maxRetryMillis)
}

/** Downloads each file of a prompt once. The framework asks for all of them before every model call. */
export function wrapDownload(
  agent: AgentSteps,
  custom?: ai.Experimental_DownloadFunction,
): ai.Experimental_DownloadFunction {
  const download: ai.Experimental_DownloadFunction = custom ?? ai.createDownload()
  return async (requests) => {
    const run = currentRun()
    if (!run) return download(requests)
    const files: DownloadedFile[] = []
    try {
      for (const { url, isUrlSupportedByModel } of requests) {
        const key = `${agent.name} ${isUrlSupportedByModel} ${url}`
        if (!run.downloads.has(key) && (custom || !isUrlSupportedByModel)) {
          const send = async (abortSignal: AbortSignal) =>
            marshal({ file: (await download([{ url, isUrlSupportedByModel, abortSignal }]))[0] })
          run.activation.cancellation.throwIfRequested()
          // The query is not stored, because it may contain a signature.
          const stored = await agent.io(() => callProvider(run, agent, send), { download: url.origin + url.pathname })
          run.downloads.set(key, unmarshal<{ file: DownloadedFile }>(stored).file)
        }
        files.push(run.downloads.get(key) ?? null)
      }
      return files
    } catch (error) {
      run.failedDownload = { path: run.activation.path, error }
      return requests.map(() => null)
    }
  }
}
