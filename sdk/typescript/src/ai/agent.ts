// The declared steps of an agent, and the adapter's state in one run of a function.
import { Activation } from '../activation.js'
import type { InlineStep } from '../inline-step.js'
import type { Logger } from '../log.js'
import { currentBranch, type Path, scope } from '../replay/branch.js'
import type { FaultKind } from '../replay/machine.js'
import type { AgentCall } from './agent-call.js'
import { Approvals } from './approvals.js'
import type { DurableOptions } from './durable.js'
import { EndRecords } from './end-records.js'
import { ReplayIds } from './ids.js'
import type { ParsedValues } from './parsed-values.js'
import { PromptHashes } from './prompt-hashes.js'
import { ToolBatch } from './tool-batch.js'
import { ContextLock } from './tool-context.js'
import type { Usage } from './usage.js'

export interface AgentSteps {
  name: string
  /** The options of the first declaration, which a later one may only repeat. */
  options: object
  recordPrompts: boolean
  publish: DurableOptions['publish']
  /** The names of the steps for which the user has set retries, totalTimeout or onError. */
  ownLimits: Set<string>
  model: InlineStep<unknown>
  io: InlineStep<unknown>
  tools: Map<string, InlineStep<unknown>>
  /** Runs the tools that have no step of their own. */
  sharedTool: InlineStep<unknown>
}

export type DownloadedFile = { data: Uint8Array; mediaType: string | undefined } | null

const runs = new WeakMap<Activation, AgentRun>()
const warnings = new WeakMap<Logger, Set<string>>()

/** Holds the state that all agents share in one run of a function. A replay rebuilds it. */
export class AgentRun {
  /** The number of model calls of each agent. */
  readonly turns = new Map<AgentSteps, number>()
  /** The unfinished runs of agents, by the framework's call id. */
  readonly calls = new Map<string, AgentCall>()
  /** The tokens that tool steps have used since the last model call of each agent, in a classic function. */
  readonly unchargedUsage = new Map<AgentSteps, Usage>()
  readonly downloads = new Map<string, DownloadedFile>()
  /** The ids of the tool calls whose results the framework has not converted to messages yet. */
  readonly unconverted = new Set<string>()
  /** The latest model response that contains each tool call id. */
  readonly parsedValues = new Map<string, ParsedValues>()
  // streamText swallows errors that precede a model call, so that call throws them instead.
  readonly failedApprovedTools = new Map<string, unknown>()
  failedDownload: { path: Path; error: unknown } | undefined
  readonly contextLock = new ContextLock()
  readonly approvals: Approvals
  readonly ends: EndRecords
  readonly ids: ReplayIds
  readonly prompts: PromptHashes
  private readonly batches = new WeakMap<object, ToolBatch>()
  /** The keys of the batches whose error the function has not received yet. */
  private readonly failedBatches = new Set<object>()

  constructor(readonly activation: Activation) {
    this.approvals = new Approvals(activation)
    this.ends = new EndRecords(activation)
    this.ids = new ReplayIds(activation)
    this.prompts = new PromptHashes(activation)
  }

  /** Returns the state for a call id, and creates it if necessary. */
  startCall(id: string): AgentCall {
    const call = this.calls.get(id) ?? { turns: 0 }
    this.calls.set(id, call)
    return call
  }

  /** Returns the batch of a tool call. The framework passes the same array of messages to all tools of a turn. */
  batchOf({ messages = [] }: { messages?: object }): ToolBatch {
    const batch = this.batches.get(messages) ?? new ToolBatch(this.activation, () => this.failedBatches.add(messages))
    this.batches.set(messages, batch)
    return batch
  }

  /** Throws an error that the framework has delayed. The code that catches it can then make clean-up calls. */
  rethrow(error: unknown): never {
    for (const messages of this.failedBatches) {
      if (this.batches.get(messages)?.errors[0] !== error) continue
      this.batches.delete(messages) // The function may call the agent again with the same array.
      this.failedBatches.delete(messages)
    }
    this.activation.cancellation.acknowledge(error)
    throw error
  }

  /** Logs a problem once for each logger. */
  warn({ name }: AgentSteps, problem: string): void {
    const { logger } = this.activation
    const logged = warnings.get(logger) ?? new Set()
    const message = `pawl: agent ${name}: ${problem}`
    if (!logged.has(message)) scope.run(undefined, () => logger.warn(message))
    warnings.set(logger, logged.add(message))
  }

  /** Stalls the function. The promise never settles, because the framework would catch an error. */
  refuse(reason: string, kind?: FaultKind): Promise<never> {
    this.activation.stall(reason, kind)
    return new Promise(() => {})
  }

  /** Stalls a forward-only function, and warns once in a classic one. */
  refuseOrWarn(agent: AgentSteps, problem: string, kind?: FaultKind): Promise<never> | undefined {
    if (this.activation.forwardOnly) return this.refuse(`agent ${agent.name}: ${problem}`, kind)
    return void this.warn(agent, problem)
  }

  /** Stalls because durable has not wrapped a model or a tool, such as "tool refund". */
  refuseUnwrapped({ name }: AgentSteps, subject: string): Promise<never> {
    return this.refuse(
      `the ${subject} is not durable, so every replay would call it again; pass it to durable('${name}', …) and use the result, or wrap the agent with durableAgent`,
    )
  }
}

/** Returns the state of the running function, or undefined in a step or in ordinary code. */
export function currentRun(): AgentRun | undefined {
  const machine = currentBranch()?.machine
  if (!(machine instanceof Activation)) return undefined
  if (!runs.has(machine)) runs.set(machine, new AgentRun(machine))
  return runs.get(machine)
}

/** Like currentRun, but also returns undefined if the function has not called an agent yet. */
export function existingRun(): AgentRun | undefined {
  const machine = currentBranch()?.machine
  return machine instanceof Activation ? runs.get(machine) : undefined
}
