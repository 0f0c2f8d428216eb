import { createHmac } from 'node:crypto'
import type { Activation } from '../activation.js'
import { CallKind } from '../gen/function_pb.js'
import type { ModelParams } from './model-stream.js'
import { marshal } from './values.js'

/**
 * Stalls a replay that gives a model response to the wrong run of an agent. Model calls are matched by their order,
 * which a deployment can change. An edited prompt is allowed, because its hash matches no other call.
 *
 * The hashes are keyed with the execution's value seed, so a reader cannot use them to guess a masked value.
 * pawl.check and pawl.replay have no seed, and skip this check.
 */
export class PromptHashes {
  private readonly requested = new Set<string>()
  /** The hashes of recorded responses that a call with another prompt has received. */
  private readonly reassigned = new Set<string>()
  /** The result of addOffer for the latest call of each model step. */
  private readonly offers = new Map<string, string>()

  constructor(private readonly activation: Activation) {}

  /** Returns the hashes of the user's messages without and with the instructions, for the first model call of a run. */
  add(step: string, { prompt }: ModelParams): string[] | undefined {
    const { valueSeed } = this.activation
    if (!valueSeed || prompt.at(-1)?.role === 'tool') return undefined
    let previous = step
    const hashes = ['user', 'system'].map((role) => {
      const text = JSON.stringify(marshal({ previous, messages: prompt.filter((message) => message.role === role) }))
      previous = createHmac('sha256', valueSeed).update(text).digest('hex').slice(0, 16)
      // Repeated prompts are numbered, so that an edit between two of them does not look like a new order.
      let number = 1
      while (this.requested.has(`${previous}-${number}`)) number++
      return `${previous}-${number}`
    })
    for (const hash of hashes) this.requested.add(hash)
    if (hashes.some((hash) => this.reassigned.has(hash))) this.stall(step)
    return hashes
  }

  /**
   * Returns the hash of a request's instructions and tool names. If they differ from those of the step's previous
   * request, switchedFrom is the previous hash.
   */
  addOffer(step: string, { prompt, tools = [] }: ModelParams): { offer?: string; switchedFrom?: string } {
    const { valueSeed } = this.activation
    if (!valueSeed) return {}
    const text = JSON.stringify([prompt.filter(({ role }) => role === 'system'), tools.map(({ name }) => name).sort()])
    const offer = createHmac('sha256', valueSeed).update(text).digest('hex').slice(0, 16)
    const previous = this.offers.get(step)
    this.offers.set(step, offer)
    return { offer, switchedFrom: previous === offer ? undefined : previous }
  }

  /** Compares the hashes of a call with those of the response that it has received. */
  verify(step: string, hashes: string[] = [], recorded: string[] = []): void {
    const records = this.activation.records.group(CallKind.STEP, step)?.records ?? []
    for (const [i, hash] of hashes.entries()) {
      const other = recorded[i]
      if (!other || other === hash) continue
      this.reassigned.add(other)
      if (this.requested.has(other) || records.some(({ output }) => output.includes(`"${hash}"`))) this.stall(step)
    }
  }

  private stall(step: string): void {
    const advice = "restore the order of the agent's runs, or guard the change with pawl.since"
    this.activation.stall(`a recorded response of ${step} belongs to another prompt; ${advice}`, 'mismatch')
  }
}
