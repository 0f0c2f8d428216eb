import { CallKind, RecordedCall_Outcome as Outcome, type RecordedCall } from '../gen/function_pb.js'
import type { Call } from './branch.js'
import type { BranchPath } from './branch-path.js'
import { LazySet } from './lazy.js'

type Mandatory = 'id' | 'ref' | 'kind' | 'name' | 'digest' | 'outcome' | 'entry' | 'output' | 'reason'

/** A call that the server has recorded, or that is about to be sent. */
export interface CallRecord
  extends Pick<RecordedCall, Mandatory>, Partial<Omit<RecordedCall, '$typeName' | '$unknown' | 'branch' | Mandatory>> {
  branch?: BranchPath
  /** Set once the function has made the call in this run. */
  slot?: Call | undefined
  /** This run has dropped the call. */
  dropped?: boolean
  /** The call is in the outbox. */
  unsent?: boolean
  /** A wait has returned the result without yielding, so it must not be reordered. */
  orderFixed?: boolean
  /** The value of input, once a call has been compared with it. */
  parsedInput?: unknown
}

/** The fields that determine when a result is delivered. */
export interface Order {
  entry: number
  deliverAt?: number | undefined
  arrival?: number | undefined
}

export function deliveryEntry({ deliverAt, entry }: Order): number {
  return deliverAt || entry
}

export function compareOrder(a: Order, b: Order): number {
  return deliveryEntry(a) - deliveryEntry(b) || (a.arrival ?? 0) - (b.arrival ?? 0)
}

/** Reports whether repeating a call of this kind can be observed outside the execution. */
export function isEffect(kind: CallKind): boolean {
  return (kind >= CallKind.STEP && kind <= CallKind.START) || kind === CallKind.SEND
}

export function isStepOrTask(kind: CallKind): boolean {
  return kind === CallKind.STEP || kind === CallKind.TASK
}

export function startsExecution(kind: CallKind): boolean {
  return kind === CallKind.CHILD || kind === CallKind.START
}

/** Returns the key of a step or a task, or an empty string. Other kinds use the field for other purposes. */
export function stepKey({ kind, key = '' }: Pick<CallRecord, 'kind' | 'key'>): string {
  return isStepOrTask(kind) ? key : ''
}

/** Reports whether a call of this kind is an effect that the end of the function never interrupts or drops. */
export function isDetached(kind: CallKind): boolean {
  return kind === CallKind.START || kind === CallKind.SEND
}

/** Reports whether a call of this kind takes its result from the execution's inbox. */
export function usesInbox(kind: CallKind): boolean {
  return kind === CallKind.SIGNAL || kind === CallKind.REQUEST
}

/** Reports whether a call of this kind waits for a signal, a request or a callback. */
export function isWait(kind: CallKind): boolean {
  return usesInbox(kind) || kind === CallKind.CALLBACK
}

/** Returns a name such as "signal approved". A signal and a request with the same name are unrelated. */
export function inboxName({ kind, name }: Pick<CallRecord, 'kind' | 'name'>): string {
  return `${kind === CallKind.SIGNAL ? 'signal' : kind === CallKind.REQUEST ? 'request' : 'callback'} ${name}`
}

/** Reports whether a call of this kind ends without a position in the journal. */
export function isInstant(kind: CallKind): boolean {
  return kind === CallKind.VALUE || kind === CallKind.STATE || kind === CallKind.COMPENSATION || kind === CallKind.REPLY
}

/** Reports whether a wait has received its signal, request or callback. */
export function holdsSignal(record: CallRecord): boolean {
  return isWait(record.kind) && record.outcome === Outcome.COMPLETED
}

/** Tracks the results that the server has reported. */
export class Journal {
  /** Calls without a result, by reference name. */
  readonly open = new Map<string, CallRecord>()
  /** A binary heap of the undelivered results of the calls that this run has made. */
  private readonly results: CallRecord[] = []
  /** Entries that arrived after a gap. */
  private readonly ahead = new LazySet<number>()
  /** The highest id of a delivered result. A cancellation that has not arrived has a higher id. */
  private deliveredId = 0

  /** Every result up to the entry known has arrived. */
  constructor(public known: number) {}

  /** Adds the results among calls. They may be repeated or out of order. */
  update(calls: readonly CallRecord[]): void {
    for (const call of calls) {
      const { id, ref, entry, outcome, output, reason, request, unvalidated, unknownOutcome, refused, sameAs } = call
      if (entry <= this.known || this.ahead.has(entry)) continue
      const record = this.open.get(ref)
      const result = { id, entry, outcome, output, reason, request, unvalidated, unknownOutcome, refused, sameAs }
      const { arrival, overtaken, endedMillis, clockMillis, resultHistory, keepsSignal } = call
      const details = { arrival, overtaken, endedMillis, clockMillis, resultHistory, keepsSignal }
      const { notHappened, earlierError } = call
      if (record) this.close(Object.assign(record, result, details, { notHappened, earlierError }))
      else if (call.kind === CallKind.CANCELLATION) this.push(call)
      this.arrive(entry)
    }
  }

  arrive(entry: number): void {
    this.ahead.add(entry)
    while (this.ahead.delete(this.known + 1)) this.known++
  }

  /** Declares that no result up to an entry is missing. */
  confirm(entry: number): void {
    this.known = Math.max(this.known, entry)
    for (const early of this.ahead) if (early <= this.known) this.ahead.delete(early)
    while (this.ahead.delete(this.known + 1)) this.known++
  }

  /**
   * Gives the next entry to the result of a local step, before the server has recorded it. It returns false
   * and does nothing if another call could end first.
   */
  complete(ref: string, output: string): boolean {
    const record = this.open.get(ref)
    if (!record || this.open.size > 1 || this.results.length + this.ahead.size > 0) return false
    record.outcome = Outcome.COMPLETED
    record.entry = ++this.known
    record.output = output
    record.endedMillis = undefined // A loaded record has 0.
    this.close(record)
    return true
  }

  /** Returns the lowest id that a missing result or cancellation can have. */
  readFrom(): number {
    let lowest = this.deliveredId
    for (const { id } of this.open.values()) lowest = Math.min(lowest, id)
    return lowest
  }

  /** The results and cancellations that have arrived but have not been delivered, in no particular order. */
  get undelivered(): readonly CallRecord[] {
    return this.results
  }

  /** Adds a result for delivery. */
  push(record: CallRecord): void {
    const heap = this.results
    let i = heap.length
    for (let parent; i > 0 && (parent = heap[(i - 1) >> 1]) && compareOrder(parent, record) > 0; i = (i - 1) >> 1) {
      heap[i] = parent
    }
    heap[i] = record
  }

  /** Restores the heap after the order of a result has changed. */
  sort(): void {
    this.results.sort(compareOrder)
  }

  /** Removes an open call or an undelivered result. */
  remove(record: CallRecord): void {
    this.open.delete(record.ref)
    const index = this.results.indexOf(record)
    if (index < 0) return
    this.results.splice(index, 1)
    this.sort()
  }

  /** Returns the next result, if its entry is at most limit. It skips dropped calls. */
  peek(limit: number): CallRecord | undefined {
    while (this.results[0]?.dropped) this.pop()
    const first = this.results[0]
    return first && first.entry <= limit ? first : undefined
  }

  /** Like peek, but also removes the result. */
  next(limit: number): CallRecord | undefined {
    const first = this.peek(limit)
    if (!first) return undefined
    this.pop()
    this.deliveredId = Math.max(this.deliveredId, first.id)
    return first
  }

  private pop(): void {
    const heap = this.results
    const last = heap.pop()
    if (!last || heap.length === 0) return
    for (let i = 0; ;) {
      const left = 2 * i + 1
      const right = heap[left + 1]
      const lower = right && compareOrder(right, heap[left] as CallRecord) < 0 ? left + 1 : left
      const child = heap[lower]
      if (!child || compareOrder(child, last) >= 0) {
        heap[i] = last
        return
      }
      heap[i] = child
      i = lower
    }
  }

  private close(record: CallRecord): void {
    this.open.delete(record.ref)
    if (record.slot) this.push(record)
  }
}
