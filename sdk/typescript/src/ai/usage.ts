// Collects the token counts that a budget on NAME.model charges.
import type { LanguageModelUsage } from 'ai'
import { scope } from '../replay/branch.js'
import { StepScope } from '../step-scope.js'
import type { Model, ModelParams } from './model-stream.js'

/** An unknown count stays absent, so that a rate limit by cost keeps its reservation. */
export interface Usage {
  input?: number
  output?: number
  total?: number
}

const delegated = new WeakMap<StepScope, Usage>()
const listeners = new WeakMap<StepScope, () => void>()
/** Holds whether the endpoint of a model accepts the request for usage, once that is known. */
const acceptsUsage = new WeakMap<Model, boolean>()

export function addUsage(a: Usage = {}, b: Usage = {}): Usage {
  const sum = (x?: number, y?: number) => (x === undefined && y === undefined ? undefined : (x ?? 0) + (y ?? 0))
  const input = sum(a.input, b.input)
  const output = sum(a.output, b.output)
  return { input, output, total: sum(input, output) }
}

/** Counts a model call that the code of a step has made. */
export function countSubAgentUsage({ inputTokens: input, outputTokens: output }: LanguageModelUsage): void {
  const step = scope.getStore()
  if (!(step instanceof StepScope)) return
  delegated.set(step, addUsage(delegated.get(step), { input, output }))
  listeners.get(step)?.()
}

/** Calls a listener after each model call of a step's plain agents. */
export function onDelegatedUsage(step: StepScope, listener: () => void): void {
  listeners.set(step, listener)
}

/** Returns the tokens of the plain agents that a step has run. */
export function delegatedUsageOf(step: StepScope): Usage | undefined {
  return delegated.get(step)
}

/**
 * Opens a stream that reports its usage. `createOpenAICompatible` omits that request by default, and has no option for
 * one call. An explicit `includeUsage` wins, and an endpoint that rejects the request gets it again without the option.
 */
export async function streamWithUsage(
  model: Model,
  params: ModelParams,
): Promise<Awaited<ReturnType<Model['doStream']>>> {
  const config = Object(Reflect.get(model, 'config'))
  const usesDefault = 'includeUsage' in config && config.includeUsage === undefined
  if (!usesDefault || acceptsUsage.get(model) === false) return model.doStream(params)
  const copy: Model = Object.create(model, { config: { value: { ...config, includeUsage: true } } })
  try {
    const result = await copy.doStream(params)
    acceptsUsage.set(model, true)
    return result
  } catch (error) {
    if (acceptsUsage.get(model) || ![400, 422].includes(Object(error).statusCode)) throw error
    const result = await model.doStream(params)
    acceptsUsage.set(model, false)
    return result
  }
}
