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
  /** The run is a call of streamText. */
  streams?: boolean
  /** A hook of another run, such as prepareStep, has started this run. */
  nested?: boolean
  /** The telemetry settings hide the run's text or its output setting from the observer. */
  hidesOutput?: boolean
  /** Set only for streamText in a classic function, if the settings include `_internal`. */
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
  /** The reason why the function must stall before the model call. */
  refusal?: string
}

const publishAdvice =
  "set the option publish of durable to 'off' (nothing), 'checked' (the final output) or 'live' (the model's raw text)"

/** Follows the option publish. Only a classic function can leave the choice to the adapter. */
export function planStream(run: AgentRun, agent: AgentSteps, call: AgentCall | undefined): StreamPlan {
  const { forwardOnly } = run.activation
  const publish = currentBranch()?.inTool || call?.nested ? 'off' : (agent.publish ?? 'text')
  if (publish === 'text' || publish === 'text-and-tools') {
    if (!forwardOnly) return inferPlan(run, agent, call)
    const refusal = `a streamed run in a forward-only function must declare what clients see; ${publishAdvice}`
    return { live: false, keepsDeltas: false, refusal }
  }
  // A forward-only function does not detect transforms, so it assumes that there is one.
  const keepsDeltas = forwardOnly || (call ? Boolean(findObstacle(call) || call.transforms?.count) : anyTransform(run))
  if (publish !== 'checked') return { live: publish === 'live', keepsDeltas }
  const refusal =
    !call || call.hidesOutput
      ? "publish: 'checked' reads the output through the telemetry setting that durable returns; do not replace it, " +
        'and do not disable recordInputs or recordOutputs'
      : undefined
  return { live: false, keepsDeltas, withheld: ['output'], refusal }
}

/** Selects live tokens only if no code can change them on their way to the agent's caller. */
function inferPlan(run: AgentRun, agent: AgentSteps, call: AgentCall | undefined): StreamPlan {
  if (!call) {
    const transformed = anyTransform(run)
    if (transformed) {
      const problem = 'experimental_transform needs the telemetry setting that durable returns'
      void run.refuse(`agent ${agent.name}: ${problem}; pass your telemetry to durable`)
    }
    return { live: !transformed, keepsDeltas: transformed }
  }
  const obstacle = findObstacle(call)
  const keepsDeltas = Boolean(obstacle || call.transforms?.count)
  if (obstacle) run.warn(agent, `clients receive its text only at the end of each turn, because ${obstacle}`)
  const withheld: Withheld = keepsDeltas ? ['text'] : []
  if (agent.publish === 'text-and-tools') withheld.push('tools')
  return { live: !keepsDeltas, keepsDeltas, withheld: withheld.length > 0 ? withheld : undefined }
}

/** A request without a known run may belong to any run that the observer does not see. */
function anyTransform(run: AgentRun): boolean {
  return [...run.calls.values()].some(({ transforms }) => transforms?.count)
}

function findObstacle({ hasOuterMiddleware, transforms }: AgentCall): string | undefined {
  if (!detectsTransforms()) return 'Pawl cannot detect transforms in this version of the AI SDK'
  if (!transforms) return 'it may have a transform; pass all settings that durable returns'
  return hasOuterMiddleware ? 'a middleware wraps the durable model; pass the wrapped model to durable' : undefined
}
