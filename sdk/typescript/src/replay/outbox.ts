import { CallKind } from '../gen/function_pb.js'
import type { Advance, Ending, NewCall } from '../work-stream/messages.js'
import { maxPayload } from '../payload.js'
import type { CallRecord } from './journal.js'

/** The limit for the calls of one report, and for its drops. */
const maxOperations = 256

/** Holds the calls, drops and ending that have not been sent. */
export class Outbox {
  ending: Ending | undefined
  private readonly operations: ({ call: NewCall; drop?: undefined } | { drop: CallRecord })[] = []

  get pending(): boolean {
    return this.operations.length > 0 || this.ending !== undefined
  }

  call(call: NewCall): void {
    this.operations.push({ call })
  }

  drop(record: CallRecord): void {
    this.operations.push({ drop: record })
  }

  /** Returns the next report, with as many operations as fit. It adds the ending when nothing else is queued. */
  take(known: number, done?: Advance['done']): Advance {
    const calls: NewCall[] = []
    const drops: CallRecord[] = []
    let size = Buffer.byteLength(done?.output ?? '')
    const fits = (payload: string) => {
      const empty = size === 0
      size += Buffer.byteLength(payload)
      return empty || size <= maxPayload
    }
    for (const operation of this.operations) {
      if (operation.drop) {
        if (drops.length === maxOperations) break
        drops.push(operation.drop)
      } else {
        if (calls.length === maxOperations || overtakes(operation.call, drops) || !fits(operation.call.input)) break
        calls.push(operation.call)
      }
    }
    this.operations.splice(0, calls.length + drops.length)
    const ends = this.ending && this.operations.length === 0 && fits(Object.values(this.ending.value).join(''))
    return {
      known: done ? known - 1 : known,
      done,
      calls,
      drops: drops.sort(newestFirst).map((record) => record.ref),
      ending: ends ? this.ending : undefined,
    }
  }
}

/** The order of drops. Each dropped signal returns to the front of the inbox, so this order restores the inbox. */
export function newestFirst(a: CallRecord, b: CallRecord): number {
  return (b.slot?.serial ?? 0) - (a.slot?.serial ?? 0) || b.id - a.id
}

/**
 * Dropping a wait returns its signal to the inbox. Reports whether this call could take a newer signal first.
 * The server applies the calls of a report before its drops.
 */
function overtakes(call: NewCall, drops: CallRecord[]): boolean {
  return call.kind === CallKind.SIGNAL && drops.some((record) => record.kind === call.kind && record.name === call.name)
}
