import type { Activation } from '../activation.js'
import { newCall } from '../calls.js'
import { CallKind } from '../gen/function_pb.js'
import { decode, encode } from '../payload.js'
import { inDifferentItems } from '../replay/branch-path.js'
import type { CallRecord } from '../replay/journal.js'
import { agentEndPrefix } from '../replay/records.js'

/** The value end.NAME. The framework may parse a structured output later, so that output has a second record. */
export interface EndValue {
  /** The reference names of the run's first and last model calls. */
  first: string
  last: string
  /** The number of model calls. It is null if a retry has resumed the run, and absent in the record of an output. */
  turns?: number | null
  /** The number of tools that have started after the last model call. */
  tools?: number
  /** The final text, if it differs from the model's. It is null if the telemetry settings hide it. */
  text?: string | null
  /** The name of the error that has ended the run or rejected its output. */
  error?: string
  /** If set, output is the parsed input of the tool call at this index of the last response's content. */
  toolCall?: number
  /** If set, output holds the streamed array elements from this index. */
  element?: number
  /** The length of the text from which the framework has parsed those elements. */
  textLength?: number
  output?: unknown
  /** Holds a scalar output, which has no field name for maskedFields. */
  _masked?: unknown
}

export interface EndRecord {
  record: CallRecord
  value: EndValue
}

/** Reads and writes the end records of all agents in one run of a function. */
export class EndRecords {
  private readonly byFirstCall = new Map<string, EndRecord[]>()

  constructor(private readonly activation: Activation) {
    for (const record of activation.records.agentEnds) {
      const value = decode(record.output, {}) as EndValue
      this.byFirstCall.set(value.first, [...this.of(value.first), { record, value }])
    }
  }

  /** Returns the records of the run that began with a model call, oldest first. */
  of(first: string): EndRecord[] {
    return this.byFirstCall.get(first) ?? []
  }

  add(agent: string, value: EndValue): void {
    void this.activation.call(newCall(CallKind.VALUE, agentEndPrefix + agent, encode(value), 0n))
  }

  /**
   * Reports whether the function has made a call that may depend on a recorded end. Otherwise new code may replace that
   * end, so an operator can fix a limit or a schema and retry the failed execution.
   */
  isFinal({ record: end }: EndRecord): boolean {
    const dependsOnEnd = ({ id, afterFailure, branch }: CallRecord) =>
      id > end.id && !afterFailure && !inDifferentItems(branch, end.branch)
    return !end.afterFailure && this.activation.records.loaded.some(dependsOnEnd)
  }
}
