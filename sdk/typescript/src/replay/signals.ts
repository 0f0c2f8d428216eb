import { type BadSignal, type CallError, messageOf } from '../errors.js'
import { CallKind, CallNote_Kind as Note, RecordedCall_Outcome as Outcome } from '../gen/function_pb.js'
import { Call, type Slot } from './branch.js'
import { holdsSignal, inboxName, usesInbox } from './journal.js'
import { LazyMap, LazySet, LazyWeakMap, LazyWeakSet } from './lazy.js'
import type { Machine } from './machine.js'
import { hasLost, mayHaveLost } from './races.js'
import { againSuffix, isLoaded } from './records.js'

/** A wait that was reopened this often is no longer released, because each reopening lengthens its reference name. */
const maxReopenings = 8

function isInboxWait(slot: unknown): slot is Call {
  return slot instanceof Call && usesInbox(slot.call.kind)
}

function isReleasable({ record }: Call): boolean {
  const active = !record.dropped && (record.outcome === Outcome.OPEN || holdsSignal(record))
  return active && !record.ref.endsWith(againSuffix.repeat(maxReopenings))
}

/** Tracks the waits of a run, so that no signal or request is lost and a bad signal cannot block the function. */
export class Signals {
  /** Waits that are open, or whose signal the code has not read, oldest first. */
  private readonly unread = new LazySet<Call>()
  /** The newest wait of each name, until releaseLostWaits has handled it. */
  private readonly newest = new LazyMap<string, Call>()
  /** The serial of the newest wait of each name. */
  private readonly serials = new LazyMap<string, number>()
  /** Waits whose signal only a rejected Promise.all has read. */
  private readonly discarded = new LazySet<Call>()
  /** The wait of each name whose signal only a lost native race has read, with its wait count after that race. */
  private readonly passedOver = new LazyMap<string, { slot: Call; waitCount: number }>()
  /** Waits that a canceled branch has stopped awaiting. */
  private readonly interrupted: Call[] = []
  /** Dropped waits that the code has awaited again. */
  private readonly resumed: Call[] = []
  private readonly bad = new LazyWeakMap<BadSignal, Call>()
  /** Waits whose BadSignal was followed by an effect or a registration. */
  private readonly actedOn = new LazyWeakSet<Slot>()
  /** The waits that have timed out with an unreadable signal since the last effect or registration, by their errors. */
  private readonly timeouts = new LazyMap<unknown, Call>()

  constructor(private readonly machine: Machine) {}

  add(slot: Call): void {
    this.unread.add(slot)
    if (!usesInbox(slot.call.kind)) return
    this.machine.lostSignals.noteWait(slot)
    this.serials.set(inboxName(slot.call), slot.serial)
    this.newest.set(inboxName(slot.call), slot)
    const loser = this.takePassedOver(inboxName(slot.call))
    if (!loser || !slot.record.unsent) return
    loser.losses = loser.waitCount
    this.discarded.add(loser)
    this.release(loser, slot)
  }

  /**
   * Notes the ready signals that follow the first ready argument of a native race. The race reads them although they
   * cannot win. In arrival order, they are deferred instead.
   */
  noteReadyLosers(items: unknown[]): void {
    if (this.unread.size === 0) return
    const ready = items.filter((item): item is Call => item instanceof Call && item.ended > 0 && !item.failed)
    for (const slot of this.unreadAmong(ready)) {
      if (slot === ready[0] || slot.call.kind !== CallKind.SIGNAL || slot.record.arrival) continue
      this.passedOver.set(inboxName(slot.call), { slot, waitCount: slot.waitCount + 1 })
    }
  }

  /** Removes and returns the wait of a name that a race has passed over, unless the code has awaited it since. */
  private takePassedOver(name: string): Call | undefined {
    const entry = this.passedOver.get(name)
    this.passedOver.delete(name)
    return entry && entry.slot.waitCount === entry.waitCount && isReleasable(entry.slot) ? entry.slot : undefined
  }

  delete(slot: Call): void {
    this.discarded.delete(slot)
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
    const { journal, records, arrivals } = this.machine
    if (this.newest.size === 0 || (journal.undelivered.length > 0 && !arrivals.holding) || !records.reachedEnd) return
    for (const slot of [...this.discarded, ...this.unread].reverse()) {
      const newer = this.newest.get(inboxName(slot.record))
      if (!isReleasable(slot) || !newer?.waiters.length || mayHaveLost(newer)) continue
      if (slot.record.ref.endsWith(againSuffix) ? hasLost(slot) : mayHaveLost(slot)) this.release(slot, newer)
    }
    for (const [name, { waiters }] of this.newest) if (waiters.length > 0) this.newest.delete(name)
  }

  /** Returns the signals that a rejected Promise.all has discarded, or that a race has passed over, to the inbox. */
  dropDiscarded(): void {
    for (const name of this.passedOver.keys()) {
      const loser = this.takePassedOver(name)
      if (loser) this.discarded.add(loser)
    }
    for (const { record } of this.discarded) this.machine.drop(record)
  }

  /** Returns the signal and request waits among items whose messages the code has not read. */
  unreadAmong(items: unknown[]): Call[] {
    return items.filter(isInboxWait).filter((slot) => this.unread.has(slot))
  }

  /** Notes that a Promise.all has rejected, so that it discards the results of its members. */
  abandonAll(members: Call[]): void {
    for (const slot of members) {
      if (slot.failed) continue
      if (this.unread.has(slot)) slot.losses++
      else if (slot.call.kind === CallKind.SIGNAL && slot.waitCount === 1 && slot.losses === 0) {
        slot.losses++
        this.discarded.add(slot)
      }
    }
  }

  noteInterrupted(slots: Slot[]): void {
    this.machine.arrivals.compareOrders(slots)
    this.interrupted.push(...slots.filter(isInboxWait))
  }

  /** Marks the waits of canceled branches as lost. All code must be waiting, so that their native races have settled. */
  abandonInterrupted(): void {
    for (const slot of this.interrupted.splice(0)) if (slot.waiters.length === 0) slot.losses = slot.waitCount
  }

  /** Must be called before a wait for a slot is counted. */
  prepareWait(slot: Slot): void {
    if (!isInboxWait(slot) || slot.record.unsent) return
    const superseded = slot.serial !== this.serials.get(inboxName(slot.call))
    if (slot.waitCount === 0 && !superseded) this.transferMessage(slot)
    else if (superseded && hasLost(slot) && slot.record.outcome === Outcome.DROPPED) this.resumed.push(slot)
  }

  /** Lets the released waits that the code awaits again compete with the undelivered messages. */
  reopenResumed(): void {
    const { machine } = this
    if (this.resumed.length === 0 || !machine.arrivals.decides) return
    for (const slot of this.resumed.splice(0).sort((a, b) => a.serial - b.serial)) {
      if (machine.orphans.has(slot) && slot.waiters.length > 0 && !mayHaveLost(slot)) machine.callAgain(slot)
    }
  }

  noteReopened(slot: Call): void {
    if (usesInbox(slot.call.kind)) this.newest.set(inboxName(slot.call), slot)
  }

  /** Reopens a recorded wait that has missed a message because a lost wait holds it. */
  private transferMessage(slot: Call): void {
    const { machine } = this
    if (!isReleasable(slot) || !machine.arrivals.decides || machine.cancellation.count > 0) return
    const older = [...this.discarded, ...this.unread].filter(
      (other) => other !== slot && isReleasable(other) && inboxName(other.call) === inboxName(slot.call),
    )
    const precedes = ({ record: { arrival } }: Call) => arrival && arrival < (slot.record.arrival || Infinity)
    if (!older.some(precedes) || !older.every(hasLost)) return
    for (const wait of [...older, slot]) this.release(wait, slot)
    machine.callAgain(slot)
  }

  /** Drops a wait ahead of the call of a newer one. The code can still await the dropped wait. */
  private release(slot: Call, newer: Call): void {
    const { journal, outbox, orphans, arrivals } = this.machine
    const { record } = slot
    outbox.drop(record, newer.record)
    journal.remove(record)
    arrivals.withdraw(slot)
    record.outcome = Outcome.DROPPED
    record.entry = slot.ended = 0
    if (this.discarded.delete(slot)) this.unread.add(slot)
    orphans.add(slot)
  }

  /** Notes that the current path receives the error of a signal that does not fit its schema. */
  noteBad(slot: Call, error: BadSignal): void {
    const { forwardOnly, outbox, path } = this.machine
    if (forwardOnly && !this.bad.get(error)) {
      outbox.notes.push({ ref: slot.record.ref, kind: Note.ACCEPTED, reason: messageOf(error.cause) })
    }
    this.bad.set(error, slot)
    path.badSignal = slot
  }

  /** Notes that the code receives the timeout of a wait that keeps an unreadable signal. */
  noteTimeout(slot: Call): void {
    if (!this.actedOn.has(slot)) this.timeouts.set(slot.value, slot)
  }

  /** Notes that the current path makes an effect or a registration. */
  noteEffect(): void {
    const { badSignal } = this.machine.path
    if (badSignal) this.actedOn.add(badSignal)
    if (this.timeouts.size === 0) return
    // The error may have reached any path, for example through a branch or the promise of an async helper.
    for (const [error, slot] of this.timeouts) {
      this.actedOn.add(slot)
      this.timeouts.delete(error)
    }
  }

  /**
   * Handles a BadSignal that has left the function. It ends the run, and the call then waits for the next signal.
   * It returns false if the function must fail instead, because it has already acted on the error.
   */
  reject(error: BadSignal): boolean {
    const slot = this.bad.get(error)
    return slot !== undefined && this.rejectWait(slot, messageOf(error.cause))
  }

  /**
   * Like reject, but for the error of a call. If that is the timeout of a wait that keeps an unreadable signal, the
   * server withdraws the timeout and stalls the wait.
   */
  rejectTimeout(error: CallError): boolean {
    const slot = this.timeouts.get(error)
    return slot !== undefined && this.rejectWait(slot, 'its timeout would fail the function')
  }

  private rejectWait(slot: Call, reason: string): boolean {
    const { machine } = this
    const { ref } = slot.record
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
