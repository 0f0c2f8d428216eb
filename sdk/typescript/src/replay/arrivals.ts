import { CallKind, CallNote_Kind as Note, RecordedCall_Outcome as Outcome } from '../gen/function_pb.js'
import { Branch, Call, type Path, Slot } from './branch.js'
import type { ConcurrentWaits } from './concurrent-waits.js'
import { type CallRecord, compareOrder, deliveryEntry, inboxName, type Order, usesInbox } from './journal.js'
import { LazyMap, LazySet, LazyWeakMap } from './lazy.js'
import type { Machine } from './machine.js'
import { hasLost, mayHaveLost, type NativeRace } from './races.js'

/** Limits the results that new waits are compared with. It equals the server's limit of open waits. */
const maxContenders = 1000

/**
 * Makes a wait on several names receive the oldest message. A run that has used its newest record decides which results
 * to reorder, and a replay only follows deliverAt. See "Message order" in docs/internals/protocol.md.
 */
export class Arrivals {
  /** The run replays a recording, so it reorders nothing itself. */
  offline = false
  /** The run has been idle, so it has used all records that it can reach. */
  caughtUp = false
  /** A queued wait or rejection may receive a message immediately. */
  unreported = false
  /** The highest entry after the last report. */
  reported = 0
  /** A result is held back, so the function must run again before it is suspended. */
  holding = false
  /** The first message that has won a race only because of the arrival order, and its rival. */
  difference: { winner: string; loser: string } | undefined
  /** Set if the execution follows the code order, and its function selects no order. */
  concurrent: ConcurrentWaits | undefined
  /** The message that a wait has returned since the last delivery, and the slots that were deferred before it. */
  private lastTaken: { record: CallRecord; passed: Slot[] } | undefined
  /** The run has waited for a signal or a request. */
  private used = false
  private closing = false
  /** The undelivered waits, with the number of deliveries before each. */
  private readonly waits = new LazyMap<Slot, number>()
  /** Messages and reordered results that no wait has returned. */
  private readonly contenders = new LazySet<Slot>()
  /** Slots that have ended, but whose waiters resume only in delivery order. */
  private readonly deferred = new LazySet<Slot>()
  /** The deliveries with a higher order than all later ones. */
  private readonly peaks: (Order & { delivery: number })[] = []
  private deliveries = 0
  /** Waits have returned all messages up to this arrival number. */
  private takenUpTo = 0
  /** Its value when all code last waited, so that only one alternative of a race takes a message. */
  private settledUpTo = 0
  private lastRead: { record: CallRecord; path: Path } | undefined
  /** The turn in which each promise has settled, and the result that this turn had read. */
  private readonly settled = new LazyWeakMap<object, { path: Path; record: CallRecord | undefined; proxy?: Slot }>()
  /** The last native race of each turn. */
  private readonly races = new LazyWeakMap<Path, NativeRace>()

  constructor(private readonly machine: Machine) {}

  /** Reports whether code waits for a deferred result. */
  get pending(): boolean {
    return this.deferred.size > 0 && this.awaited().some(({ slot }) => !hasLost(slot))
  }

  trackWait(slot: Call): void {
    if (!usesInbox(slot.call.kind)) return
    this.used = true
    // A replay must not deliver the message of a reopened wait to its earlier waiters, so all deliveries count for it.
    if (slot.record.outcome !== Outcome.DROPPED) this.waits.set(slot, slot.waitCount > 0 ? 0 : this.deliveries)
  }

  /** Resets a wait that was dropped, but that the code may await again. */
  withdraw(slot: Call): void {
    this.waits.delete(slot)
    slot.taken = false
    const { arrival } = slot.record
    if (arrival && arrival <= this.takenUpTo) this.takenUpTo = this.settledUpTo = arrival - 1
  }

  trackDelivery({ entry, deliverAt, arrival }: CallRecord): void {
    if (!this.used) return
    this.lastTaken = undefined
    const peak = { entry, deliverAt, arrival, delivery: ++this.deliveries }
    this.peaks.length = this.peaks.findLastIndex((other) => compareOrder(other, peak) > 0) + 1
    this.peaks.push(peak)
  }

  /** Must be called before the waiters of an ended slot resume. The loser of a native race may enter the next one. */
  trackEnd(slot: Slot): void {
    this.waits.delete(slot)
    if (slot.waiters.some(({ path }) => !this.races.get(path)?.settled)) this.take(slot)
    else if (sourceOf(slot)?.arrival) this.addContender(slot)
  }

  trackRead(slot: Slot, reader: Slot | undefined): void {
    const record = sourceOf(slot)
    if (record && reader?.ended === 0) reader.lastRead = record
    if (record && this.used) this.lastRead = { record, path: this.machine.path }
  }

  trackSettled(promise: object): void {
    if (!this.used) return
    const { path } = this.machine
    this.settled.set(promise, { path, record: this.lastRead?.path === path ? this.lastRead.record : undefined })
  }

  trackRace(race: NativeRace): void {
    this.races.set(this.machine.path, race)
  }

  /** Sets difference if one of the losers of a race would have beaten the last message under the code order. */
  compareOrders(losers: Iterable<unknown>): void {
    if (!this.lastTaken || this.difference) return
    const { record: winner, passed } = this.lastTaken
    for (const loser of losers) {
      const slot = loser instanceof Promise ? this.settled.get(loser)?.proxy : loser
      if (!(slot instanceof Slot)) continue
      const record = slot instanceof Call ? slot.record : slot.lastRead
      if (!record || !usesInbox(record.kind) || inboxName(record) === inboxName(winner)) continue
      if (slot.taken && !record.dropped) continue
      const overtaken = record.overtaken && slot.serial < (winner.slot?.serial ?? 0)
      const precedes = overtaken || (record.arrival && record.entry < winner.entry)
      // Among ended slots, the first one that the race waits for would win.
      if (slot.ended > 0 && !record.dropped ? passed.includes(slot) : precedes) {
        this.difference ??= { winner: winner.name, loser: record.name }
      }
    }
  }

  /** Compares the orders for a native race that has settled, including the waits of its pending promises. */
  compareRace(race: NativeRace, contenders: unknown[]): void {
    this.compareNames(contenders)
    if (!this.lastTaken || this.difference) return
    this.compareOrders(contenders)
    if (race.pending > 0) this.compareOrders([...this.waits.keys()].filter(({ races }) => races.includes(race)))
  }

  /** Compares the messages that the alternatives of a race wait for, or have read. */
  compareNames(alternatives: unknown[]): void {
    this.concurrent?.compare(
      alternatives.map((item) => {
        if (item instanceof Promise) return this.settled.get(item)?.record
        const slot = item instanceof Branch ? ([...item.waits][0]?.slots[0] ?? item) : item
        return slot instanceof Call ? slot.record : slot instanceof Slot ? slot.lastRead : undefined
      }),
    )
  }

  /** Reports whether a wait for an ended slot must yield. Otherwise the wait takes the slot. */
  defers(slot: Slot): boolean {
    const record = sourceOf(slot)
    if (!record || slot.taken || this.closing) return false
    this.reorderIfContested(slot, record)
    if (record.deliverAt) {
      this.deferred.add(slot)
      return true
    }
    record.orderFixed = true
    this.take(slot)
    return false
  }

  /** Returns the arguments for a native race. It delays each settled promise that an older result may have to precede. */
  orderRace(items: unknown[]): unknown[] {
    if (!this.used) return items
    const isDefaultCase = (item: unknown) =>
      item instanceof Promise ? this.settled.get(item)?.path === this.machine.path : !(item instanceof Slot)
    if (items.some(isDefaultCase)) return items // The race only polls.
    const slots = items.map((item) => (item instanceof Slot ? item : this.proxyOf(item as object)))
    const untaken = slots.filter((slot): slot is Slot => slot?.taken === false)
    for (const { slot, record } of inOrder(untaken)) this.reorderIfContested(slot, record)
    return items.map((item, i) => {
      const proxy = slots[i]
      return proxy && proxy !== item && this.defers(proxy) ? proxy.then(() => item) : item
    })
  }

  /** Moves undelivered messages ahead of newer ones, or sets holding. All code must be waiting. */
  orderMessages(): void {
    this.holding = false
    this.settledUpTo = this.takenUpTo
    if (this.waits.size === 0 || !this.decides) return
    const { journal, horizon } = this.machine
    const next = journal.peek(horizon)
    if (!next && this.awaited().length === 0) return
    const rivals = [...this.contending(), ...(next ? [next] : [])].filter((record) => this.mayOvertake(record))
    // A then chain that has lost its race must not consume the message of a newer wait; see releaseLostWaits.
    const lost = next?.arrival && next.slot && mayHaveLost(next.slot) && !hasLost(next.slot)
    if (rivals.length === 0 && !lost) return
    // A report must not precede the delivery of a known cancellation, which interrupts the queued calls.
    this.holding =
      (this.unreported || horizon < this.reported) &&
      journal.undelivered.every(({ kind }) => kind !== CallKind.CANCELLATION)
    if (!this.holding) this.moveAhead(rivals.sort(compareOrder))
  }

  /** Resumes the waiters of the first deferred slot unless a result precedes it, and reports whether it did. */
  resumeDeferred(): boolean {
    if (this.deferred.size === 0) return false
    const [first] = this.awaited()
    const next = this.machine.journal.peek(this.machine.horizon)
    if (!first || (next && compareOrder(next, first.record) < 0)) return false
    this.trackDelivery(first.record)
    this.machine.wakeWaiters(first.slot)
    return true
  }

  /** Resumes the waiters of all deferred slots, and reports whether there were any. */
  resumeAll(): boolean {
    const awaited = this.awaited().filter(({ slot }) => !hasLost(slot))
    for (const { slot } of awaited) this.machine.wakeWaiters(slot)
    return awaited.length > 0
  }

  /** Lets the remaining code of an ending function read the results that have been delivered. */
  close(): void {
    this.closing = true
    this.resumeAll()
  }

  /** Reports whether the run may reorder results, because no recorded call depends on their order. */
  get decides(): boolean {
    return this.used && !this.offline && !this.closing && (this.caughtUp || this.machine.records.reachedLastKept)
  }

  private mayOvertake({ arrival = 0 }: CallRecord): boolean {
    return arrival > this.settledUpTo + 1
  }

  private take(slot: Slot): void {
    slot.taken = true
    const record = this.used && sourceOf(slot)
    if (!record) return
    this.contenders.delete(slot)
    if (record.slot) this.contenders.delete(record.slot)
    if (record.arrival === this.takenUpTo + 1) this.takenUpTo++
    if (!record.arrival || record === this.lastTaken?.record) return
    const deferred = [...this.deferred]
    this.lastTaken = { record, passed: deferred.includes(slot) ? deferred.slice(0, deferred.indexOf(slot)) : deferred }
  }

  /** Returns a slot that represents a settled promise in races. */
  private proxyOf(promise: object): Slot | undefined {
    const settled = this.settled.get(promise)
    if (!settled?.record || settled.proxy) return settled?.proxy
    const proxy = (settled.proxy = new Slot(this.machine))
    proxy.lastRead = settled.record
    this.machine.finish(proxy, false, undefined)
    return proxy
  }

  private reorderIfContested(slot: Slot, record: CallRecord): void {
    if (!this.decides || record.deliverAt || record.orderFixed || record.afterFailure) return
    const precedes = (other: CallRecord) => compareOrder(other, record) < 0 && (record.arrival || other.deliverAt)
    if (!this.mayOvertake(record) && !this.contending().some(precedes)) return
    this.reorder(record, record.entry)
    this.addContender(slot)
  }

  private moveAhead(rivals: CallRecord[]): void {
    const { journal, horizon } = this.machine
    const newest = Math.max(...rivals.map(({ arrival = 0 }) => arrival))
    for (const [slot, since] of this.waits) {
      const { record } = slot as Call
      const { arrival } = record
      if (!arrival || arrival >= newest || record.entry > horizon || record.dropped || record.afterFailure) continue
      // With a lower order, a replay would deliver the message earlier than this run.
      const floor = this.peaks.find(({ delivery }) => delivery > since) ?? { entry: 0 }
      const rival = rivals.find(
        (other) => (other.arrival ?? 0) > arrival && compareOrder({ entry: deliveryEntry(other), arrival }, floor) >= 0,
      )
      if (!rival || compareOrder(rival, record) >= 0) continue
      this.reorder(record, deliveryEntry(rival))
      journal.sort()
    }
  }

  private reorder(record: CallRecord, deliverAt: number): void {
    record.deliverAt = deliverAt
    this.machine.outbox.notes.push({ ref: record.ref, kind: Note.REORDERED, deliverAt })
  }

  private addContender(slot: Slot): void {
    if (this.contenders.add(slot).size <= maxContenders || this.contending().length <= maxContenders) return
    const [oldest = slot] = this.contenders
    this.contenders.delete(oldest)
  }

  private contending(): CallRecord[] {
    for (const slot of this.contenders) if (!sourceOf(slot)) this.contenders.delete(slot)
    return [...this.contenders].flatMap((slot) => sourceOf(slot) ?? [])
  }

  private awaited(): { slot: Slot; record: CallRecord }[] {
    for (const slot of this.deferred) if (slot.waiters.length === 0 || !sourceOf(slot)) this.deferred.delete(slot)
    return inOrder([...this.deferred])
  }
}

/** Returns the record that determines the order of an ended slot. */
function sourceOf(slot: Slot): CallRecord | undefined {
  const record = slot instanceof Call ? slot.record : slot.lastRead
  return slot.ended > 0 && record?.entry && !record.dropped ? record : undefined
}

/** Returns the ended slots with their records, in delivery order. */
function inOrder(slots: Slot[]): { slot: Slot; record: CallRecord }[] {
  const ended = slots.flatMap((slot) => {
    const record = sourceOf(slot)
    return record ? [{ slot, record }] : []
  })
  return ended.sort((a, b) => compareOrder(a.record, b.record) || a.slot.ended - b.slot.ended)
}
