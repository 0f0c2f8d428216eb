import { isDeepStrictEqual } from 'node:util'
import * as ai from 'ai'
import { raisesErrors } from '../call-options.js'
import type { StepOptions } from '../declarations.js'
import { redactedMessages } from '../errors.js'
import { type InlineStep, inlineStep } from '../inline-step.js'
import { isObject } from '../payload.js'
import { spec } from '../spec.js'
import { classicTerminalClasses } from '../terminal-errors.js'
import { checkChoice, checkKeys, checkShortName, validated } from '../validation.js'
import { type AgentSteps, currentRun } from './agent.js'
import { observeTransforms, requireFramework } from './framework.js'
import { providerSuffix, wrapDownload, wrapModel } from './model.js'
import { registerObserver, withObserver } from './observer.js'
import { needsStep, wrapTool } from './tools.js'
import { Transforms } from './transforms.js'
import { detectAsyncWork, findUnsupported, notSupported } from './unsupported.js'

/** The settings of the AI SDK that {@link durable} replaces. Pass all other settings directly to the agent. */
export interface Settings<Tools extends ai.ToolSet> {
  /** Each call becomes the step `NAME.model`. */
  model: ai.LanguageModel
  /** Each call becomes the step `NAME.tool.TOOL`, unless `execute` is a Pawl step or function. See also {@link inFunction}. */
  tools?: Tools
  /** Each download of a file in the prompt becomes the step `NAME.io`. */
  experimental_download?: ai.Experimental_DownloadFunction
  /** The integrations get no events from a call of the agent that starts during a replay. */
  telemetry?: ai.TelemetryOptions<Record<string, unknown>, NoInfer<Tools>>
  /** Called after the adapter has checked that the model is durable. */
  onLanguageModelCallStart?: ai.OnLanguageModelCallStartCallback
}

/** The settings to spread into `ToolLoopAgent`, `generateText` or `streamText`. */
export interface DurableSettings<Tools extends ai.ToolSet> extends Required<Settings<Tools>> {
  /** Checks the other settings of a `ToolLoopAgent`. Your own `prepareCall` can replace it, or call it. */
  prepareCall: <Call extends object>(call: Call) => Promise<Call>
  /** Generates the same `approvalId` and `callId` in every replay. */
  _internal: { generateId: ai.IdGenerator; generateCallId: ai.IdGenerator }
}

/** Options of {@link durable}. */
export interface DurableOptions<Tools extends ai.ToolSet = ai.ToolSet> {
  /** The retries and timeouts of the model step. */
  model?: StepOptions
  /** The step options of each tool. A compensation gets `{ id, name, arguments }`. */
  tools?: { [Name in keyof Tools]?: StepOptions }
  /**
   * Sets the call option `onError` for the agent's model calls, tool steps and downloads. Without it, a forward-only
   * function waits after any error of the provider, including a status such as 400 or 401. With it, a 4xx status other
   * than 408, 409 and 429 throws `StepFailed` at once. A tool's `StepFailed` ends the run, and never reaches the model.
   * A permanent error, such as an overlong prompt, otherwise parks the call. `APICallError.isInstance` accepts it.
   */
  onError?: 'raise'
  /** Also stores the instructions and the user's new messages, for the console. The default is false. */
  recordPrompts?: boolean
  /**
   * Selects the chunks that a streaming run emits to the execution's stream. A forward-only function needs one of the
   * first three values. A run inside a tool or a hook of another run emits nothing, and needs no value.
   *
   * - `'off'` emits nothing. `'none'` is an alias.
   * - `'checked'` emits only the final answer, after its transforms, when the run has succeeded. Structured output is
   *   emitted as the JSON of its validated value. A run that ends with a tool call emits nothing.
   * - `'live'` emits the model's raw text and reasoning as they arrive. **Transforms do not apply to them.**
   * - `'text'` is the default in a classic function. It is like `'live'`, unless Pawl detects a transform.
   * - `'text-and-tools'` adds tool calls with their results, in a classic function.
   */
  publish?: 'off' | 'checked' | 'live' | 'text' | 'text-and-tools' | 'none'
}

export const settingNames = ['model', 'tools', 'experimental_download', 'telemetry', 'onLanguageModelCallStart']
/** The declared agents, by name. */
export const agents = new Map<string, AgentSteps>()

/**
 * Makes the model calls and tool calls of an agent durable. Outside a function, the agent works as before.
 *
 * The first call with a name declares the steps, and must precede the start of the worker. A later call, which may be
 * in a function, wraps another model or tools that were found at run time. New tools then share the step `NAME.tool`.
 *
 * The adapter was tested with `ai` 7.1.1 and 7.1.5, and warns if your version lacks a required feature.
 *
 * Pass `telemetry`, `experimental_download` and `onLanguageModelCallStart` to `durable`, and put all other settings
 * after the spread. Pawl records the end of a run through telemetry, so replacing it logs a warning or stalls a strict
 * function. In the `prepareStep` of `generateText` or `streamText`, select a model with `durable(name, { model: other
 * }).model`. The model's provider name gets the suffix `.durable`.
 *
 * A tool's result keeps JSON data, dates, URLs, byte arrays and bigints. Other values become their JSON form, but
 * `toModelOutput` gets the original. A result without a JSON form fails with `UnsupportedResult`.
 *
 * In a classic function, the model receives a tool's error, which keeps its `name`, `message`, `code` and `statusCode`,
 * but not its class. A failed model call throws `StepFailed`, with the HTTP status in `data.statusCode`.
 *
 * In a forward-only function, those failures wait for a fix instead; see {@link raises} and the option `onError`.
 * Failures that the provider has probably billed, such as a broken stream or a timeout, park the call after five
 * retries, unless you set `retries`, `totalTimeout` or `onError`. An uncaught error of the AI SDK, such as
 * `NoObjectGeneratedError`, stalls that function unless you pass its class to `terminalErrors`.
 *
 * Results have no response headers or raw bodies, and structured output in `result.text` is reformatted. The durations
 * in `performance` change in each replay, so do not pass them to a step.
 *
 * With `publish: 'text'` and a transform, or a middleware around the durable model, clients get each response at once.
 * This includes `smoothStream`, so smooth the text in the client instead. A transform does not filter the recorded
 * response. A stream from `createOpenAICompatible` requests its token usage, unless you set `includeUsage: false`.
 * Approval requests are never published. Clients can read a Python agent with `toUIMessageStream` too, but without
 * `oneAnswer` and `metadata.cursor`.
 *
 * These features are not supported: `timeout`, your own `abortSignal`, raw chunks, `experimental_steering`,
 * `experimental_toolApprovalSecret`, tool callers, and models or tools that were not passed to `durable`. If the
 * agent's other settings use one, the function stalls, and the reason names the setting. A forward-only function also
 * refuses tools that yield preliminary results, `smoothStream` without `delayInMs: null`, and generated defaults in a
 * streamed `Output.array`.
 *
 * @param name - The prefix of the step names: 1 to 64 letters, digits, underscores and hyphens.
 * @throws `TypeError` for an invalid option or an unsupported feature.
 * @example
 * ```ts
 * const agent = new ToolLoopAgent({ ...durable('support', { model, tools }), instructions })
 * const support = pawl.durableFn('support', async (prompt: string) => (await agent.generate({ prompt })).text)
 * ```
 */
export function durable<Tools extends ai.ToolSet = Record<never, never>>(
  name: string,
  settings: Settings<Tools>,
  options?: DurableOptions<NoInfer<Tools>>,
): DurableSettings<Tools> {
  return validated(durable, `agent ${name}`, () => {
    checkShortName('agent', name)
    checkSettings(settings)
    if (options && agents.has(name) && !isDeepStrictEqual(options, agents.get(name)?.options))
      throw new TypeError('it is already declared, and only the first call can set options; omit them, or repeat them')
    const { model, telemetry, experimental_download, onLanguageModelCallStart } = settings
    const tools = Object.entries(settings.tools ?? {}) as [string, ai.Tool][]
    const agent = agents.get(name) ?? declare(name, tools, options ?? {})
    agents.set(name, agent)
    detectAsyncWork()
    registerObserver()
    const wrapped: DurableSettings<Tools> = {
      model: wrapModel(agent, model),
      tools: Object.fromEntries(tools.map(([name, tool]) => [name, wrapTool(agent, name, tool)])) as Tools,
      experimental_download: wrapDownload(agent, experimental_download),
      telemetry: withObserver(telemetry),
      // prepareStep and prepareCall can select another model.
      onLanguageModelCallStart(event) {
        const run = currentRun()
        if (run && !event.provider.endsWith(providerSuffix)) return run.refuseUnwrapped(agent, `model ${event.modelId}`)
        return onLanguageModelCallStart?.(event)
      },
      prepareCall: async (call) => checkCall(agent, call, wrapped) ?? call,
      // The AI SDK has no other option for its ids. Each model call with tools checks that this one is in effect.
      _internal: internalSettings(),
    }
    return wrapped
  })
}

/**
 * Returns the steps of an agent, for an explicit `serve` option or for mocks. The first one is the model step.
 *
 * @throws `TypeError` if {@link durable} has not declared the agent.
 */
export function stepsOf(name: string): InlineStep<unknown>[] {
  const agent = agents.get(name)
  if (!agent)
    throw new TypeError(`the agent ${name} is not declared; the agents are: ${[...agents.keys()].join(', ') || 'none'}`)
  return [agent.model, ...agent.tools.values(), agent.sharedTool, agent.io]
}

function checkSettings(settings: Pick<Settings<ai.ToolSet>, 'model' | 'tools'>): void {
  requireFramework()
  const model = settings?.model
  if (typeof model !== 'string' && typeof model?.doGenerate !== 'function')
    throw new TypeError('model must be a language model or its id')
  const unsupported = findUnsupported(settings)
  if (unsupported) throw new TypeError(unsupported)
  for (const [key, value] of Object.entries(settings)) {
    if (value === undefined || settingNames.includes(key)) continue
    throw new TypeError(`pass ${key} directly to the agent; durable takes only ${settingNames.join(', ')}`)
  }
  if (!isObject(settings.tools ?? {})) throw new TypeError('tools must be an object whose keys are the tool names')
  for (const [name, tool] of Object.entries<unknown>(settings.tools ?? {})) {
    if (!isObject(tool)) throw new TypeError(`tools.${name} must be a tool, as in tool({ inputSchema, execute })`)
    if ('experimental_toolCaller' in tool) {
      throw new TypeError(`tools.${name}: ${notSupported('experimental_toolCaller')}`)
    }
  }
}

/** Checks the settings of a ToolLoopAgent at the start of a call, because its constructor has no hook. */
function checkCall(agent: AgentSteps, call: object, wrapped: object): Promise<never> | undefined {
  const replaced = ['experimental_download', 'telemetry', 'onLanguageModelCallStart'].find(
    (key) => Reflect.get(call, key) !== Reflect.get(wrapped, key),
  )
  const problem = findUnsupported(call) ?? (replaced && `pass ${replaced} to durable instead of the agent`)
  const { requestBody, responseBody } = Object(Object(call).include)
  if (requestBody || responseBody) currentRun()?.warn(agent, 'raw bodies are not recorded, so include has no effect')
  return problem ? currentRun()?.refuse(`agent ${agent.name}: ${problem}`) : undefined
}

function internalSettings() {
  const nextCallId = idGenerator('call')
  return {
    generateId: idGenerator('aitxt'),
    // Only streamText reads this setting. Its value stays undefined.
    get retention() {
      return currentRun()?.activation.forwardOnly === false ? observeTransforms() : undefined
    },
    generateCallId() {
      const id = nextCallId()
      const transforms = Transforms.end()
      const call = transforms && currentRun()?.startCall(id)
      if (call) call.transforms = transforms
      return id
    },
  }
}

function idGenerator(prefix: 'aitxt' | 'call'): ai.IdGenerator {
  const random = ai.createIdGenerator({ prefix, size: 24 })
  return () => {
    const run = currentRun()
    if (prefix === 'aitxt') run?.approvals.request()
    return run?.ids.next(prefix) ?? random()
  }
}

function declare(name: string, tools: [string, ai.Tool][], options: DurableOptions): AgentSteps {
  if (currentRun())
    throw new TypeError(`call durable('${name}', …) once outside the function, before the worker starts`)
  checkKeys(options, ['model', 'tools', 'recordPrompts', 'publish', 'onError'])
  checkChoice('publish', options.publish, ['off', 'checked', 'live', 'text', 'text-and-tools', 'none'])
  const names = tools.filter(([, tool]) => needsStep(tool)).map(([name]) => name)
  checkKeys(options.tools ?? {}, names)
  const raiseErrors = raisesErrors(name, options)
  classicTerminalClasses
    .add(ai.NoObjectGeneratedError)
    .add(ai.NoOutputGeneratedError)
    .add(ai.ToolChoiceViolationError)
    .add(ai.DownloadError)
  redactedMessages
    .set('AI_TypeValidationError', 'the value does not match its schema')
    .set('AI_JSONParseError', 'the text is not valid JSON')
    .set('AI_InvalidToolInputError', "the arguments do not match the tool's schema")
    .set('AI_InvalidResponseDataError', "the provider's response is invalid")
  // Dynamic tools, such as those of an MCP server, can differ between workers, so they get no step by default.
  const own = tools.filter(([key, tool]) => needsStep(tool) && (tool.type !== 'dynamic' || options.tools?.[key]))
  const ownLimits = new Set<string>()
  const declareStep = (stepName: string, stepOptions?: StepOptions) => {
    const step = inlineStep(stepName, stepOptions)
    step[spec].raiseErrors = raiseErrors
    if (raiseErrors || (stepOptions?.retries ?? stepOptions?.totalTimeout) !== undefined) ownLimits.add(stepName)
    return step
  }
  return {
    name,
    recordPrompts: options.recordPrompts ?? false,
    options,
    publish: options.publish,
    ownLimits,
    // A deployment may change the model or the prompt, also in a strict function.
    model: declareStep(`${name}.model`, { strict: false, ...options.model }),
    tools: new Map(own.map(([key]) => [key, declareStep(`${name}.tool.${key}`, options.tools?.[key])])),
    sharedTool: declareStep(`${name}.tool`),
    io: declareStep(`${name}.io`, { strict: false }),
  }
}
