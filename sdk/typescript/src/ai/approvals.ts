import type { Activation } from '../activation.js'
import { newCall } from '../calls.js'
import { CallKind } from '../gen/function_pb.js'
import { digest, encode } from '../payload.js'

const requestedName = 'approval.requested'
const automaticName = 'approval.automatic'

/**
 * Records approval requests and automatic approvals as values. The approval rules run again in each replay, so
 * without these records a changed rule could run a tool call that was denied.
 */
export class Approvals {
  /** The latest tool call with each id. The number distinguishes the calls of a provider that reuses its ids. */
  private readonly calls = new Map<string, { number: number; tool: string; state?: 'requested' | 'started' }>()

  constructor(private readonly activation: Activation) {}

  /** Adds a tool call of a model response. */
  add(id: string, tool: string): void {
    this.calls.set(id, { number: (this.calls.get(id)?.number ?? 0) + 1, tool })
  }

  /** Records an approval request for the current tool call. The framework generates an id for each request. */
  request(): void {
    const id = this.activation.path.idScope?.toolCallId ?? ''
    const call = this.calls.get(id)
    if (!call || call.state) return // The framework also generates ids for other purposes.
    call.state = 'requested'
    this.record(requestedName, id)
  }

  /** Reports whether a tool call may start without an approval response. Otherwise it stalls the function. */
  start(id: string): boolean {
    const call = this.calls.get(id)
    const requested = call?.state === 'requested' || this.hasRecord(requestedName, id)
    if (call) call.state = 'started'
    return !requested || this.record(automaticName, id)
  }

  /** Reports whether an earlier run has requested an approval for a tool call, and has not granted it automatically. */
  wasRequested(id: string): boolean {
    return this.hasRecord(requestedName, id) && !this.hasRecord(automaticName, id)
  }

  /** Records a decision. It stalls and returns false if an earlier run passed this point without that decision. */
  private record(name: string, id: string): boolean {
    const { activation } = this
    const passed = activation.matcher.past && !activation.records.reachedNewest
    if (passed && !activation.config.unverified && !this.hasRecord(name, id)) {
      activation.stall(
        `the approval rule has changed for the recorded call ${id} of the tool ${this.calls.get(id)?.tool}; ` +
          'restore the rule, or deploy the change as a new version',
        'mismatch',
      )
      return false
    }
    activation.call(newCall(CallKind.VALUE, this.recordName(name, id), encode(id), 0n))
    return true
  }

  private hasRecord(name: string, id: string): boolean {
    return this.activation.records.group(CallKind.VALUE, this.recordName(name, id)) !== undefined
  }

  /** The name identifies the tool call, because a masked recording omits the digests of calls. */
  private recordName(prefix: string, id: string): string {
    return `${prefix}.${digest(`${id} ${this.calls.get(id)?.number}`).toString(16)}`
  }
}
