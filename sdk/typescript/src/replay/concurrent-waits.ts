import type { FunctionRules } from '../gen/function_pb.js'
import { Call, type Slot } from './branch.js'
import { type CallRecord, inboxName, usesInbox } from './journal.js'
import { mayHaveLost } from './races.js'

/** Reports the order of an execution. A server that predates the arrival order sends neither codeOrder nor rules. */
export function followsCodeOrder(
  calls: readonly CallRecord[],
  codeOrder: boolean | undefined,
  rules: FunctionRules | undefined,
): boolean {
  return codeOrder === true || (!rules && calls.some(({ kind }) => usesInbox(kind)))
}

/**
 * Finds waits for several message names in an execution that follows the code order. New executions of the same code
 * receive the oldest message. See "Message order" in docs/internals/protocol.md.
 */
export class ConcurrentWaits {
  /** Two messages that the code has waited for at once. */
  names: [string, string] | undefined
  /** The waits for messages, in the order in which the code began to wait for them. */
  private readonly waits: Call[] = []

  /** Compares a new wait with the waits of concurrent code. */
  noteWait(slots: Slot[]): void {
    const { waits } = this
    const added = slots.filter((slot): slot is Call => slot instanceof Call && usesInbox(slot.record.kind))
    if (this.names || added.length === 0) return
    waits.length = waits.findLastIndex((slot) => slot.waiters.length > 0 && !mayHaveLost(slot)) + 1
    // All earlier waits that still have a waiter have the same name.
    this.compare([...waits.slice(-1), ...added].map(({ record }) => record))
    waits.push(...added)
  }

  /** Sets names if the records of some alternatives belong to different messages. */
  compare(records: (CallRecord | undefined)[]): void {
    const [first, ...others] = records.filter((record): record is CallRecord => !!record && usesInbox(record.kind))
    const second = first && others.find((record) => inboxName(record) !== inboxName(first))
    if (first && second) this.names ??= [first.name, second.name]
  }
}
