// Follows the runs of the AI SDK through a telemetry integration. The user's settings would replace any other callback.
import { AsyncLocalStorage, executionAsyncId } from 'node:async_hooks'
import * as ai from 'ai'
import { replaying } from '../calls.js'
import { scope } from '../replay/branch.js'
import { currentRun, existingRun } from './agent.js'
import type { AgentCall } from './agent-call.js'
import { hasTracer } from './framework.js'
import { isIntercepted, type OutputSpec, parseEagerly } from './output.js'
import { enterSubAgent } from './sub-agent-keys.js'
import { countSubAgentUsage } from './usage.js'

const requesting = new AsyncLocalStorage<{ call: AgentCall | undefined }>()
/** Holds the run whose loop and hooks are running. An unrelated branch can inherit it, so the scope must match too. */
const enclosing = new AsyncLocalStorage<{ callId: string; scope: object | undefined }>()
/**
 * streamText calls the user's onStepEnd outside that context, and before the observer. It reads the model's id in the
 * same microtask, so that read provides an empty holder, which the observer then fills.
 */
const endingStep = new AsyncLocalStorage<object>()
/** The microtask in which the id of a durable model was read last. */
let modelReadIn: number | undefined

const callOf = (event: unknown) => existingRun()?.calls.get(Object(event).callId)

const isRunning = (outer: object | undefined) => Boolean(callOf(outer)) && Object(outer).scope === scope.getStore()

const observer: ai.Telemetry = {
  onStart(event) {
    if (event.operationId !== 'ai.generateText' && event.operationId !== 'ai.streamText') return
    const run = currentRun()
    if (!run) return enterSubAgent()
    const call = run.startCall(event.callId)
    call.output = Object(event).output as OutputSpec | undefined
    call.streams = event.operationId === 'ai.streamText'
    call.hidesOutput = event.recordInputs === false || event.recordOutputs === false
    call.nested = isRunning(enclosing.getStore()) || isRunning(endingStep.getStore())
    // The framework calls this hook after its first await, so the run's caller does not inherit the value.
    enclosing.enterWith({ callId: event.callId, scope: scope.getStore() })
  },
  onLanguageModelCallStart(event) {
    const call = callOf(event)
    // The framework has just read the id of its model. A middleware around the durable model has its own copy.
    if (call) call.hasOuterMiddleware = modelReadIn !== executionAsyncId()
  },
  executeLanguageModelCall(event) {
    const request = { call: callOf(event) }
    if (!request.call) return event.execute()
    return Promise.resolve(requesting.run(request, event.execute)).finally(() => (request.call = undefined))
  },
  onLanguageModelCallEnd: ({ usage }) => countSubAgentUsage(usage),
  onObjectStepEnd: ({ usage }) => countSubAgentUsage(usage),
  onToolExecutionStart: (event) => callOf(event)?.end?.beforeTool(),
  async onStepEnd(step) {
    const holder = modelReadIn === executionAsyncId() && endingStep.getStore()
    if (holder && !isRunning(holder)) Object.assign(holder, { callId: step.callId, scope: scope.getStore() })
    await callOf(step)?.publisher?.onStepEnd(step)
  },
  // If a transform stops the stream in the first turn, this is the only report of the run's end.
  onStepError(event) {
    const run = existingRun()
    const stopped = event.stepNumber === 0 && ai.NoOutputGeneratedError.isInstance(event.error)
    if (!stopped || !run?.activation.forwardOnly) return
    callOf(event)?.end?.fail(event.error)
    run.calls.delete(event.callId)
  },
  async onEnd(event) {
    const call = callOf(event)
    existingRun()?.calls.delete(event.callId)
    if (!('finalStep' in event)) return
    call?.end?.finish(call.output, event.finalStep.usage, event.recordOutputs === false ? undefined : event.text)
    if (!call?.end) return
    const { output, transforms, streams, publisher } = call
    const { finalStep, finishReason, recordOutputs } = event
    let parsed: Promise<unknown> | undefined
    const parse = () => (parsed ??= output ? parseEagerly(output, finalStep) : Promise.resolve())
    // streamText parses its output on first use, which may be after a deployment.
    const parsesLate = existingRun()?.activation.forwardOnly ? streams : transforms
    if (parsesLate && output && finishReason === 'stop' && recordOutputs !== false) {
      if (isIntercepted(output, finalStep.usage)) await parse().catch(() => {}) // The reader receives the error.
    }
    if (publisher) await publisher.onEnd(finalStep, parse).catch(() => {})
  },
  onError(event) {
    const { callId, error, recordInputs, recordOutputs } = Object(event)
    callOf(event)?.end?.fail(recordInputs === false || recordOutputs === false ? undefined : error)
    existingRun()?.calls.delete(callId)
  },
}

/** Adds the observer to the global integrations, which also see the plain agents that a tool runs. */
export function registerObserver(): void {
  if (!globalThis.AI_SDK_TELEMETRY_INTEGRATIONS?.includes(observer)) ai.registerTelemetry(observer)
}

/** Returns telemetry options that include the observer in a function, and omit all other integrations in a replay. */
export function withObserver<Options extends Pick<ai.TelemetryOptions, 'isEnabled' | 'integrations'>>(
  options: Options | undefined,
): Options {
  return {
    ...options,
    get isEnabled() {
      return currentRun() && !hasTracer() ? true : options?.isEnabled
    },
    get integrations() {
      if (!currentRun()) return options?.integrations
      if (replaying() || options?.isEnabled === false) return [observer]
      return [...new Set([observer, options?.integrations ?? globalThis.AI_SDK_TELEMETRY_INTEGRATIONS ?? []].flat())]
    },
  } as Options
}

/** Lets the observer detect whether the framework calls this model directly. */
export function observeModel<Model extends { modelId: string }>(model: Model): Model {
  return {
    ...model,
    get modelId() {
      const isFirstRead = modelReadIn !== executionAsyncId() && existingRun()?.activation.forwardOnly
      if (isFirstRead && !isRunning(endingStep.getStore())) endingStep.enterWith({})
      modelReadIn = executionAsyncId()
      return model.modelId
    },
  }
}

/** Returns the run that makes the current model request, or undefined if its settings exclude the observer. */
export function requestingCall(): AgentCall | undefined {
  return requesting.getStore()?.call
}
