import { createHash } from 'node:crypto'
import type { Activation } from '../activation.js'

/**
 * Generates ids that are the same in every replay, without storing them.
 *
 * An approval id is derived from its model response and tool call. With a plain counter, a change of the approval
 * rules would assign the id of a pending approval to another tool call.
 */
export class ReplayIds {
  private readonly counts = new Map<string, number>()

  constructor(private readonly activation: Activation) {}

  /** Reports whether the framework uses this generator. It requests a call id before its first model call. */
  get inUse(): boolean {
    return this.counts.size > 0
  }

  /** Sets the model response that the framework processes next. */
  enterResponse(responseId: string | undefined): void {
    this.activation.path.idScope = { responseId }
  }

  /** Sets the tool call that the framework processes next. */
  enterToolCall(toolCallId: string): void {
    const { path } = this.activation
    path.idScope = { responseId: path.idScope?.responseId, toolCallId }
  }

  /** Returns a new id in the framework's format: the prefix, a hyphen and 24 characters. */
  next(prefix: string): string {
    const { executionId, path } = this.activation
    const scope = JSON.stringify([executionId, prefix, path.idScope])
    const count = (this.counts.get(scope) ?? 0) + 1
    this.counts.set(scope, count)
    return `${prefix}-${createHash('sha256').update(`${scope}${count}`).digest('hex').slice(0, 24)}`
  }
}
