import * as ai from 'ai'
import { validated } from '../validation.js'
import { currentRun } from './agent.js'
import { durable, type DurableOptions, settingNames, type Settings } from './durable.js'
import { requireFramework } from './framework.js'
import { findUnsupported } from './unsupported.js'

/**
 * Returns a durable copy of a `ToolLoopAgent`. Unlike {@link durable}, it also covers the models and tools that
 * `prepareCall` and `prepareStep` select. The first call with a name must precede the start of the worker.
 *
 * @param name - The prefix of the step names, as in {@link durable}.
 * @throws `TypeError` for an invalid option, an unsupported setting or a subclass of `ToolLoopAgent`.
 * @example
 * ```ts
 * const agent = durableAgent('support', new ToolLoopAgent({ model, tools, instructions }))
 * ```
 */
export function durableAgent<Agent extends { readonly settings: object; readonly tools: ai.ToolSet }>(
  name: string,
  agent: Agent,
  options?: DurableOptions<Agent['tools']>,
): Agent {
  validated(durableAgent, `agent ${name}`, () => {
    requireFramework()
    if (Object(agent).constructor !== ai.ToolLoopAgent)
      throw new TypeError('durableAgent needs a ToolLoopAgent; for a subclass, spread durable into its settings')
    const unsupported = findUnsupported(agent.settings)
    if (unsupported) throw new TypeError(unsupported)
  })
  const settings = agent.settings as ai.ToolLoopAgentSettings
  durable(name, replacedSettings(settings), options)
  const prepareCall: typeof settings.prepareCall = async (original) => {
    const call = (await settings.prepareCall?.(original)) ?? original
    const wrapped = durable(name, replacedSettings(call))
    const prepareStep = wrapPrepareStep(name, Object(call).prepareStep)
    return wrapped.prepareCall({ ...call, ...wrapped, prepareStep } as typeof call)
  }
  return new ai.ToolLoopAgent<never>({ ...settings, prepareCall }) as unknown as Agent
}

function replacedSettings(settings: object): Settings<ai.ToolSet> {
  return Object(Object.fromEntries(settingNames.map((key) => [key, Reflect.get(settings, key)])))
}

function wrapPrepareStep(name: string, prepareStep?: ai.PrepareStepFunction<ai.ToolSet>): typeof prepareStep {
  if (!prepareStep || !currentRun()) return prepareStep
  return async (options) => {
    const step = await prepareStep(options)
    return step?.model ? { ...step, model: durable(name, { model: step.model }).model } : step
  }
}
