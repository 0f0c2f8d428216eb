// Detects the settings of the AI SDK that a replay cannot reproduce.
import { type AsyncHook, createHook } from 'node:async_hooks'
import { type AgentRun, type AgentSteps, existingRun } from './agent.js'

const timeoutAdvice = 'use the timeout option of the steps, pawl.race, or a cancellation of the execution'
const toolCallerAdvice = 'call other steps from a tool that is wrapped with inFunction'
const alternatives = {
  timeout: timeoutAdvice,
  abortSignal: timeoutAdvice,
  'include.rawChunks': 'remove it',
  'the delay function of the AI SDK': 'use pawl.sleep, or pass delayInMs: null to smoothStream',
  experimental_steering: 'read requests or signals in prepareStep',
  experimental_toolCaller: toolCallerAdvice,
  experimental_toolCallers: toolCallerAdvice,
  experimental_toolApprovalSecret: 'keep the messages in the function, where a client cannot change them',
  experimental_telemetry: 'pass it to durable as telemetry',
  experimental_onLanguageModelCallStart: 'pass it to durable as onLanguageModelCallStart',
}

type Feature = keyof typeof alternatives

let hook: AsyncHook | undefined

/** Returns the error message for an unsupported feature. */
export function notSupported(feature: Feature): string {
  return `${feature} is not supported in a function; ${alternatives[feature]}`
}

/** Returns the error message for the first unsupported setting, if there is one. */
export function findUnsupported(settings: object): string | undefined {
  const values = { ...Object(settings), 'include.rawChunks': Object(settings).include?.rawChunks || undefined }
  const feature = (Object.keys(alternatives) as Feature[]).find((key) => values[key] !== undefined)
  return feature && notSupported(feature)
}

/** Stalls for any signal except pawl.cancelSignal(). The framework merges three settings into this signal. */
export function checkAbortSignal(
  run: AgentRun,
  { name }: AgentSteps,
  signal?: AbortSignal,
): Promise<never> | undefined {
  if (!signal || signal === run.activation.cancellation.signal) return undefined
  return run.refuse(
    `agent ${name}: timeout, abortSignal and experimental_steering are not supported in a function; ${timeoutAdvice}`,
  )
}

/**
 * Stalls a function when its agent starts a Web Crypto job or a timer. Their order among the results of steps differs
 * in each replay. The framework does not pass the settings that cause them to any callback of generateText or streamText.
 */
export function detectAsyncWork(): void {
  hook ??= createHook({
    init(_id, type, _trigger, resource) {
      const run = (type === 'HASHREQUEST' || type === 'Timeout') && existingRun()
      if (!run) return
      if (type === 'HASHREQUEST') {
        const otherCause = 'If your own code calls crypto.subtle.digest, move that call into a step'
        void run.refuse(`${notSupported('experimental_toolApprovalSecret')}. ${otherCause}`)
      } else if (/@ai-sdk[\\/]provider-utils/.test(String(new Error().stack))) {
        if (run.activation.forwardOnly || !skipSmoothingDelay(resource))
          void run.refuse(notSupported('the delay function of the AI SDK'))
      }
    },
  }).enable()
}

/** Runs the callback of a smoothStream timer in a microtask, which is deterministic. It returns false for other timers. */
function skipSmoothingDelay(timer: object): boolean {
  const trace = { stack: '' }
  Error.captureStackTrace(trace, setTimeout)
  const callback: unknown = Reflect.get(timer, '_onTimeout')
  if (typeof callback !== 'function' || !/transform .*node_modules[\\/]ai[\\/]/.test(trace.stack)) return false
  queueMicrotask(() => {
    clearTimeout(timer as NodeJS.Timeout)
    callback()
  })
  return true
}
