import { type BadSignal, messageOf } from '../errors.js'
import { CallNote_Kind as Note, RecordedCall_Outcome as Outcome } from '../gen/function_pb.js'
import type { Call, Slot } from './branch.js'
import { holdsSignal, inboxName, usesInbox } from './journal.js'
import type { Machine } from './machine.js'
import { mayHaveLost } from './races.js'
import { againSuffix, isLoaded } from './records.js'

/** Tracks the waits of a run, so that no signal or request is lost and a bad signal cannot block the function. */
export class Signals {
  /** Waits that are open, or whose signal the code has not read, oldest first. */
  private readonly unread = new Set<Call>()
  /** The newest wait of each name, until releaseLostWaits has handled it. */
  private readonly newest = new Map<string, Call>()
  private readonly bad = new WeakMap<BadSignal, Call>()
  /** Waits whose BadSignal was followed by an effect or a registration. */
  private readonly actedOn = new WeakSet<Slot>()

  constructor(private readonly machine: Machine) {}

  add(slot: Call): void {
    this.unread.add(slot)
    if (!usesInbox(slot.call.kind)) return
    this.machine.lostSignals.noteWait(slot)
    this.newest.set(inboxName(slot.call), slot)
  }

  delete(slot: Call): void {
    if (!this.unread.delete(slot)) return
    if (this.newest.get(inboxName(slot.call)) === slot) this.newest.delete(inboxName(slot.call))
  }

  /** Drops all waits that are open or unread, without resuming their waiters. */
  dropUnread(): void {
    for (const { record } of [...this.unread].reverse()) this.machine.drop(record)
  }

  /**
   * Drops each wait that has lost a native race and would take the signal of a newer wait. Otherwise a loop around
   * Promise.race would lose signals. If the code awaits the older wait later, the machine makes its call again.
   */
  releaseLostWaits(): void {
    const { journal, records, outbox, orphans, arrivals } = this.machine
    if (this.newest.size === 0 || (journal.undelivered.length > 0 && !arrivals.holding) || !records.reachedEnd) return
    for (const slot of [...this.unread].reverse()) {
      const { record } = slot
      const newer = this.newest.get(inboxName(record))
      const holds = !record.dropped && (record.outcome === Outcome.OPEN || holdsSignal(record))
      if (!holds || !newer?.waiters.length || mayHaveLost(newer) || record.ref.endsWith(againSuffix)) continue
      if (!mayHaveLost(slot)) continue
      // The signal must return to the inbox before the newer wait takes a later one.
      outbox.drop(record, newer.record)
      journal.remove(record)
      arrivals.withdraw(slot)
      record.outcome = Outcome.DROPPED
      record.entry = slot.ended = 0
      orphans.add(slot)
    }
    for (const [name, { waiters }] of this.newest) if (waiters.length > 0) this.newest.delete(name)
  }

  /** Notes that the current path receives the error of a signal that does not fit its schema. */
  noteBad(slot: Call, error: BadSignal): void {
    this.bad.set(error, slot)
    this.machine.path.badSignal = slot
  }

  /** Notes that the current path makes an effect or a registration. */
  noteEffect(): void {
    const { badSignal } = this.machine.path
    if (badSignal) this.actedOn.add(badSignal)
  }

  /**
   * Handles a BadSignal that has left the function. It ends the run, and the call then waits for the next signal.
   * It returns false if the function must fail instead, because it has already acted on the error.
   */
  reject(error: BadSignal): boolean {
    const { machine } = this
    const slot = this.bad.get(error)
    if (!slot) return false
    const { ref } = slot.record
    const reason = messageOf(error.cause)
    if (isLoaded(slot.record) && !machine.records.reachedEnd) {
      const problem = `the recorded signal ${ref} was accepted by an earlier run, but no longer fits its schema`
      machine.stall(`${problem}: ${reason}`, 'mismatch')
      return true
    }
    if (this.actedOn.has(slot)) return false
    machine.outbox.notes.push({ ref, kind: Note.REJECTED_SIGNAL, reason })
    machine.stall(`the function rejects the signal ${ref}: ${reason}`, 'rejected signal')
    return true
  }
}
