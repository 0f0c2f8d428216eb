import { CallKind, CallNote_Kind } from '../gen/function_pb.js'
import type { Advance, Ending, NewCall, Note } from '../work-stream/messages.js'
import { maxPayload } from '../payload.js'
import { type CallRecord, isInstant } from './journal.js'
import type { Records } from './records.js'

/** The limit for each list of one report: calls, drops, interrupts and notes. */
const maxOperations = 256
/** The number of notes in a report that are reserved for unused records. */
const maxUnused = 100

type Operation = { record: CallRecord } & ({ type: 'call'; call: NewCall } | { type: 'drop' | 'interrupt' })

/** Holds the operations, notes and ending that have not been sent. */
export class Outbox {
  ending: Ending | undefined
  /** Notes wait for the next report, unless the run has a fault. */
  readonly notes: Note[] = []
  private operations: Operation[] = []
  private salvaged = false

  constructor(private readonly records: Records) {}

  get pending(): boolean {
    return this.operations.length > 0 || this.ending !== undefined || (this.salvaged && this.notes.length > 0)
  }

  call(call: NewCall, record: CallRecord): void {
    record.unsent = true
    this.operations.push({ type: 'call', call, record })
  }

  /** Queues a drop. If the call of before is still queued, the drop precedes it. */
  drop(record: CallRecord, before?: CallRecord): void {
    const { operations } = this
    const index = before?.unsent ? operations.findIndex((other) => other.record === before) : operations.length
    operations.splice(index, 0, { type: 'drop', record })
  }

  interrupt(record: CallRecord): void {
    this.operations.push({ type: 'interrupt', record })
  }

  /** Keeps only the notes and the instant calls up to the last registration, so that the server can compensate. */
  salvage(): void {
    const instant = this.operations.filter(({ record }) => isInstant(record.kind))
    this.operations = instant.slice(0, instant.findLastIndex(({ record }) => record.kind === CallKind.COMPENSATION) + 1)
    this.salvaged = true
  }

  clear(): void {
    this.operations.length = this.notes.length = 0
  }

  /** Returns the next report, with as many operations as fit. It adds the ending when nothing else is queued. */
  take(known: number, done?: Advance['done']): Advance {
    const calls: NewCall[] = []
    const drops: CallRecord[] = []
    const interrupts: CallRecord[] = []
    let size = Buffer.byteLength(done?.output ?? '')
    const fits = (payload: string) => {
      const empty = size === 0
      size += Buffer.byteLength(payload)
      return empty || size <= maxPayload
    }
    for (const operation of this.operations) {
      if (operation.type !== 'call') {
        const list = operation.type === 'drop' ? drops : interrupts
        if (list.length === maxOperations) break
        list.push(operation.record)
      } else {
        if (calls.length === maxOperations || overtakes(operation.call, drops) || !fits(operation.call.input)) break
        calls.push(operation.call)
        operation.record.unsent = false
      }
    }
    this.operations.splice(0, calls.length + drops.length + interrupts.length)
    const partial = this.salvaged || this.operations.length > 0
    const notes = this.notes.splice(0, maxOperations - maxUnused)
    const unused = partial ? [] : this.records.unusedEffects().slice(-maxUnused)
    for (const { ref } of unused) notes.push({ ref, kind: CallNote_Kind.UNUSED })
    const ends = this.ending && this.operations.length === 0 && fits(Object.values(this.ending.value).join(''))
    return {
      known: done ? known - 1 : known,
      done,
      calls,
      drops: drops.sort(newestFirst).map((record) => record.ref),
      interrupts: interrupts.map((record) => record.ref),
      notes,
      partial,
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
