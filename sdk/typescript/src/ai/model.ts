// Runs the model calls and the downloads of an agent as inline steps.
import * as ai from 'ai'
import { attempt } from '../attempt.js'
import { Failure, findCause, messageOf, RetryAfter, Terminal } from '../errors.js'
import { checkNestedCall } from '../step-scope.js'
import { type AgentRun, type AgentSteps, currentRun, type DownloadedFile } from './agent.js'
import { findChangedTool, loadPart, storePart } from './model-content.js'
import {
  failedStream,
  mergeStream,
  type Model,
  type ModelParams,
  type ModelResponse,
  toStream,
} from './model-stream.js'
import { originalTool } from './tools.js'
import { checkAbortSignal, notSupported } from './unsupported.js'
import { marshal, unmarshal } from './values.js'

type Send = (params: ModelParams) => PromiseLike<ModelResponse>

/** The delay for a 429 response without a valid Retry-After header, and the limit for any delay. */
const defaultRetryMillis = 1000
const maxRetryMillis = 86_400_000

/** Marks the provider name of a wrapped model. Callbacks get that name, but not the model itself. */
export const providerSuffix = '.durable'

export function wrapModel(agent: AgentSteps, original: ai.LanguageModel): Model {
  const provider = globalThis.AI_SDK_DEFAULT_PROVIDER ?? ai.gateway
  const resolved = typeof original === 'string' ? provider.languageModel(original) : original
  return ai.wrapLanguageModel({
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
        const send: Send = async (params) => mergeStream((await model.doStream(params)).stream)
        return run
          ? { stream: await callModel(run, agent, model, params, send).then(toStream, failedStream) }
          : doStream()
      },
    },
  })
}

async function callModel(
  run: AgentRun,
  agent: AgentSteps,
  { modelId }: Model,
  params: ModelParams,
  send: Send,
): Promise<ModelResponse> {
  const { cancellation } = run.activation
  throwDelayedError(run, params)
  cancellation.throwIfRequested()
  const refusal = refuseUnsupported(run, agent, params)
  if (refusal) return refusal
  const turn = (run.turns.get(agent) ?? 0) + 1
  run.turns.set(agent, turn)
  const input = { model: modelId, turn, prompt: agent.recordPrompts ? newMessages(params) : undefined }
  const step = agent.model.name
  const promptHashes = run.prompts.add(step, params)
  const stored = await agent.model(async () => ({ ...(await request(params, send)), promptHashes }), input)
  const { response, promptHashes: recorded } = unmarshal<{ response?: ModelResponse; promptHashes?: string[] }>(stored)
  cancellation.throwIfRequested()
  if (!Array.isArray(response?.content) || !response.usage || !response.finishReason) {
    return run.refuse(
      `the result of ${step} in turn ${turn} needs response.content, response.usage and response.finishReason`,
    )
  }
  run.prompts.verify(step, promptHashes, recorded)
  const changedTool = await findChangedTool(response.content, params)
  if (changedTool) return run.refuse(`agent ${agent.name}: ${changedTool}`, 'mismatch')
  for (const part of response.content) if (part.type === 'tool-call') run.approvals.add(part.toolCallId, part.toolName)
  run.ids.enterResponse(response.response?.id)
  return { ...response, content: response.content.map(loadPart) }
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
async function request(params: ModelParams, send: Send): Promise<object> {
  const result = await callProvider((abortSignal) => send({ ...params, abortSignal }))
  // The framework would generate a missing id or time again in each replay.
  const { id = ai.generateId(), timestamp = new Date(), modelId } = result.response ?? {}
  const input = result.usage.inputTokens.total
  const output = result.usage.outputTokens.total
  // An unknown total stays absent, so that a rate limit by cost keeps its reservation.
  const total = input === undefined && output === undefined ? undefined : (input ?? 0) + (output ?? 0)
  const content = await Promise.all(result.content.map((part) => storePart(part, params)))
  const response = { ...result, content, request: undefined, response: { id, timestamp, modelId } }
  return marshal({ response, usage: { input, output, total } })
}

/** Makes a request that a cancellation aborts, and classifies its error for Pawl's retries. */
async function callProvider<T>(send: (signal: AbortSignal) => PromiseLike<T>): Promise<T> {
  const { signal, cancelSignal } = attempt()
  cancelSignal.throwIfAborted()
  try {
    return await send(AbortSignal.any([signal, cancelSignal]))
  } catch (error) {
    throw findCause(error, Failure) ? error : classify(error)
  }
}

function classify(error: unknown): unknown {
  const { name: type = 'ProviderError', message, code, statusCode = code, responseHeaders, cause } = Object(error)
  if (!Number.isInteger(statusCode) || statusCode < 400) return error
  const text = `HTTP ${statusCode}: ${messageOf(message ?? error)}`
  const details = { type: String(type), data: { statusCode } }
  if (statusCode === 429) return new RetryAfter(retryMillis(responseHeaders ?? cause?.responseHeaders), text, details)
  return new (statusCode < 500 && statusCode !== 408 && statusCode !== 409 ? Terminal : Failure)(text, details)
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
          const stored = await agent.io(() => callProvider(send), { download: url.origin + url.pathname })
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
