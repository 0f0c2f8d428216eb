import { currentBranch } from '../replay/branch.js'
import type { AgentRun, AgentSteps } from './agent.js'
import { detectsTransforms } from './framework.js'
import type { OutputSpec } from './output.js'
import type { Publisher, Withheld } from './publisher.js'
import type { RunEnd } from './run-end.js'
import type { Transforms } from './transforms.js'

/** The state of one run of an agent, which is one call of generateText or streamText. */
export interface AgentCall {
  /** The number of model calls so far. */
  turns: number
  /** It is undefined for generateText, and if the settings lack `_internal`. */
  transforms?: Transforms
  output?: OutputSpec
  hasOuterMiddleware?: boolean
  /** Set after the first model response. */
  end?: RunEnd
  /** Belongs to the latest model response. */
  publisher?: Publisher
}

/** Describes how a model step handles its stream. */
export interface StreamPlan {
  /** The step emits each delta when it arrives. */
  live: boolean
  /** The step records the lengths of the deltas, because the result of a transform can depend on them. */
  keepsDeltas: boolean
  withheld?: Withheld
}

/** Selects live tokens only if no code can change them on their way to the agent's caller. */
export function planStream(run: AgentRun, agent: AgentSteps, call: AgentCall | undefined): StreamPlan {
  const hidden = agent.publish === 'none' || Boolean(currentBranch()?.inTool)
  if (!call) {
    // The request may belong to any run that the observer does not see.
    const transformed = [...run.calls.values()].some(({ transforms }) => transforms?.count)
    if (transformed && !hidden) {
      const problem = 'experimental_transform needs the telemetry setting that durable returns'
      void run.refuse(`agent ${agent.name}: ${problem}; pass your telemetry to durable`)
    }
    return { live: !hidden && !transformed, keepsDeltas: transformed }
  }
  const obstacle = findObstacle(call)
  const keepsDeltas = Boolean(obstacle || call.transforms?.count)
  if (hidden) return { live: false, keepsDeltas }
  if (obstacle) run.warn(agent, `clients receive its text only at the end of each turn, because ${obstacle}`)
  const withheld: Withheld = keepsDeltas ? ['text'] : []
  if (agent.publish === 'text-and-tools') withheld.push('tools')
  return { live: !keepsDeltas, keepsDeltas, withheld: withheld.length > 0 ? withheld : undefined }
}

function findObstacle({ hasOuterMiddleware, transforms }: AgentCall): string | undefined {
  if (!detectsTransforms()) return 'Pawl cannot detect transforms in this version of the AI SDK'
  if (!transforms) return 'it may have a transform; pass all settings that durable returns'
  return hasOuterMiddleware ? 'a middleware wraps the durable model; pass the wrapped model to durable' : undefined
}
