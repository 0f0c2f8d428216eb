import { CallKind, CallNote_Kind } from '../gen/function_pb.js'
import type { Advance, Ending, NewCall, Note } from '../work-stream/messages.js'
import { maxPayload } from '../payload.js'
import type { Feature } from '../rpc/features.js'
import { type CallRecord, isInstant, stepKey, usesInbox } from './journal.js'
import type { Records } from './records.js'

/** The limit for each list of one report: calls, drops, interrupts and notes. */
const maxOperations = 256
/** The number of notes in a report that are reserved for unused records. */
const maxUnused = 100
const maxNotes = maxOperations - maxUnused
const urgentNotes = [
  CallNote_Kind.ACCEPTED,
  CallNote_Kind.REJECTED_SIGNAL,
  CallNote_Kind.REACHED,
  CallNote_Kind.REORDERED,
]

type Operation = { record: CallRecord } & ({ type: 'call'; call: NewCall } | { type: 'drop' | 'interrupt' })

/** Holds the operations, notes and ending that have not been sent. */
export class Outbox {
  ending: Ending | undefined
  /** Notes wait for the next report, unless the run has a fault. */
  notes: Note[] = []
  /** The run has sent a report. */
  reported = false
  private operations: Operation[] = []
  private salvaged = false
  /** The queued notes need a report even if nothing else does. */
  private notesDue = false

  constructor(private readonly records: Records) {}

  get pending(): boolean {
    return (
      this.operations.length > 0 ||
      this.ending !== undefined ||
      ((this.salvaged || this.notesDue) && this.notes.length > 0)
    )
  }

  /** The queued calls. */
  get calls(): NewCall[] {
    return this.operations.flatMap((operation) => (operation.type === 'call' ? [operation.call] : []))
  }

  /** Returns a cluster feature that a queued call needs, and that is not among the supported ones. */
  missingFeature(supported: readonly string[]): Feature | undefined {
    for (const operation of this.operations) {
      if (operation.type !== 'call') continue
      if ((stepKey(operation.call) || operation.call.conflict) && !supported.includes('repairs')) return 'repairs'
      if (needsInteraction(operation.call) && !supported.includes('interaction')) return 'interaction'
      if (operation.call.inline && !supported.includes('inline_steps')) return 'inline_steps'
    }
    return undefined
  }

  /** Queues a note that causes a report. */
  sendNote(note: Note): void {
    this.notes.push(note)
    this.notesDue = true
  }

  call(call: NewCall, record: CallRecord): void {
    record.unsent = true
    this.operations.push({ type: 'call', call, record })
  }

  /**
   * Moves the last queued call before those that the code has made later. A replay compares the places of values and
   * calls, so it needs the records in that order.
   */
  restoreOrder(): void {
    const serialOf = (operation?: Operation) => (operation?.type === 'call' && operation.record.slot?.serial) || 0
    const serial = serialOf(this.operations.at(-1))
    let index = this.operations.length - 1
    while (serial > 0 && serialOf(this.operations[index - 1]) > serial) index--
    this.operations.splice(index, 0, ...this.operations.splice(-1))
  }

  /** Queues a drop. If the call of before is still queued, the drop precedes it. */
  drop(record: CallRecord, before?: CallRecord): void {
    const { operations } = this
    const index = before?.unsent ? operations.findIndex((other) => other.record === before) : operations.length
    const ownCall = operations.findIndex((other) => other.record === record)
    operations.splice(Math.max(index, ownCall + 1), 0, { type: 'drop', record })
  }

  interrupt(record: CallRecord): void {
    this.operations.push({ type: 'interrupt', record })
  }

  /** Keeps only the notes and the instant calls up to the last registration, so that the server can compensate. */
  salvage(): void {
    const instant = this.operations.filter(({ record }) => isInstant(record.kind) && record.kind !== CallKind.REPLY)
    this.operations = instant.slice(0, instant.findLastIndex(({ record }) => record.kind === CallKind.COMPENSATION) + 1)
    this.notes = this.notes.filter(({ kind }) => kind !== CallNote_Kind.REACHED)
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
    const notes = this.notes.splice(0, maxNotes)
    // The server must know that a payload was accepted before it records any call that depends on the payload.
    this.notesDue = this.notes.some(({ kind }) => urgentNotes.includes(kind))
    this.reported = true
    for (const operation of this.notesDue ? [] : this.operations) {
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
    const more = this.notesDue || this.operations.length > 0
    const partial = this.salvaged || more
    const unused = partial ? [] : this.records.unusedEffects().slice(-maxUnused)
    for (const { ref } of unused) notes.push({ ref, kind: CallNote_Kind.UNUSED })
    const ends = this.ending && !more && fits(Object.values(this.ending.value).join(''))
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

function needsInteraction({ kind, key, domain, child, millis, compensatedBy }: NewCall): boolean {
  const starts = kind === CallKind.CHILD || kind === CallKind.START
  return kind >= CallKind.REQUEST || Boolean(key || domain || child || (starts && (millis || compensatedBy)))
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
  return usesInbox(call.kind) && drops.some((record) => record.kind === call.kind && record.name === call.name)
}
