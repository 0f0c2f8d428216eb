// Follows the runs of the AI SDK through a telemetry integration. The user's settings would replace any other callback.
import { AsyncLocalStorage, executionAsyncId } from 'node:async_hooks'
import * as ai from 'ai'
import { replaying } from '../calls.js'
import { currentRun, existingRun } from './agent.js'
import type { AgentCall } from './agent-call.js'
import { hasTracer } from './framework.js'
import { type OutputSpec, parseEagerly } from './output.js'
import { countSubAgentUsage } from './usage.js'

const requesting = new AsyncLocalStorage<{ call: AgentCall | undefined }>()
/** The microtask in which the id of a durable model was read last. */
let modelReadIn: number | undefined

const callOf = (event: unknown) => existingRun()?.calls.get(Object(event).callId)

const observer: ai.Telemetry = {
  onStart(event) {
    if (event.operationId !== 'ai.generateText' && event.operationId !== 'ai.streamText') return
    const call = currentRun()?.startCall(event.callId)
    if (call) call.output = Object(event).output as OutputSpec | undefined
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
  onStepEnd: async (step) => void (await callOf(step)?.publisher?.onStepEnd(step)),
  async onEnd(event) {
    const call = callOf(event)
    existingRun()?.calls.delete(event.callId)
    if (!('finalStep' in event)) return
    call?.end?.finish(call.output, event.finalStep.usage, event.recordOutputs === false ? undefined : event.text)
    // streamText parses its output on first use, which may be after a deployment.
    const hasAnswer = event.finishReason === 'stop' && event.recordOutputs !== false
    if (call?.end && call.transforms && call.output && hasAnswer) await parseEagerly(call.output, event.finalStep)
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
      modelReadIn = executionAsyncId()
      return model.modelId
    },
  }
}

/** Returns the run that makes the current model request, or undefined if its settings exclude the observer. */
export function requestingCall(): AgentCall | undefined {
  return requesting.getStore()?.call
}
