import { CallError, findCause, isCanceled } from '../errors.js'
import { Slot } from './branch.js'
import { LazyMap, LazyWeakMap } from './lazy.js'

/** The cluster's limit for FailFunction.unhandled. */
const maxUnhandled = 1000

/** Tracks the errors of parallel work that no code has handled, so that one retry repeats all failed calls. */
export class BatchFailures {
  /** The errors of the futures and async helpers that no code has awaited. */
  readonly unread = new LazyMap<Slot | Promise<unknown>, unknown>()
  /** Maps the error that a batch has thrown to the errors or slots of its items. The lists can still grow. */
  private readonly suppressed = new LazyWeakMap<CallError, Set<readonly unknown[]>>()
  private readonly entries = new LazyWeakMap<CallError, number>()

  /** Stores the journal entry of a failed call. */
  noteFailure(error: unknown, entry: number): void {
    if (error instanceof CallError) this.entries.set(error, entry)
  }

  /** Returns the journal entry of the call that has caused an error, or 0. */
  entryOf(error: unknown): number {
    const cause = findCause(error, CallError)
    return (cause && this.entries.get(cause)) ?? 0
  }

  /** Stores the errors or slots of a batch that throws one error. */
  noteBatch(outcomes: readonly unknown[], thrown = outcomes[0]): void {
    const cause = findCause(thrown, CallError)
    if (cause) this.suppressed.set(cause, (this.suppressed.get(cause) ?? new Set()).add(outcomes))
  }

  /** Collects the errors that Promise.all discards. It must be called before the native method. */
  watchAll(members: unknown[], onRejected: () => void): void {
    const outcomes: unknown[] = members.filter((member) => member instanceof Slot)
    let rejected = false
    const onError = (error: unknown) => {
      if (rejected) return
      rejected = true
      this.noteBatch(outcomes, error)
      onRejected()
    }
    // A handler on the combined promise would hide an unhandled cancellation from Rejections.
    for (const member of members) {
      if (member instanceof Slot) {
        if (member.failed) onError(member.value)
        else if (member.ended === 0) member.onError = onError
      } else if (member instanceof Promise) {
        member.catch((error: unknown) => {
          outcomes.push(error)
          onError(error)
        })
      }
    }
  }

  /** Returns the calls to retry after an uncaught error. The earliest failure of its batch is first. */
  refs(error: CallError): string[] {
    const thrown = this.withSuppressed([error]).sort((a, b) => this.entryOf(a) - this.entryOf(b))
    const errors = [...thrown, ...this.withSuppressed([...this.unread.values()])]
    return [...new Set(errors.map(({ ref }) => ref))].slice(0, 1 + maxUnhandled)
  }

  private withSuppressed(outcomes: readonly unknown[]): CallError[] {
    const errors = new Set<CallError>()
    const batches = new Set([outcomes])
    for (const batch of batches) {
      for (const outcome of batch) {
        const cause = findCause(outcome instanceof Slot ? unhandledError(outcome) : outcome, CallError)
        if (!cause || isCanceled(cause)) continue
        errors.add(cause)
        for (const nested of this.suppressed.get(cause) ?? []) batches.add(nested)
      }
    }
    return [...errors]
  }
}

/** Returns the error of a slot if only Promise.all has waited for it. Other code may have handled the error. */
function unhandledError({ failed, waitCount, value }: Slot): unknown {
  return failed && waitCount === 1 ? value : undefined
}
