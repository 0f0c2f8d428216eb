import { CallError, Canceled, findCause } from '../errors.js'

/** The cluster's limit for FailFunction.unhandled. */
const maxUnhandled = 1000

/** Tracks the errors that pawl.each does not throw, so that one retry repeats all failed items. */
export class BatchFailures {
  /** Maps the error that a batch has thrown to the errors of its other items. */
  private readonly suppressed = new WeakMap<CallError, Set<CallError>>()
  private readonly entries = new WeakMap<CallError, number>()

  /** Stores the journal entry of a failed call. */
  noteFailure(error: unknown, entry: number): void {
    if (error instanceof CallError) this.entries.set(error, entry)
  }

  /** Stores the errors of a batch that throws the first of them. */
  noteBatch(errors: readonly unknown[]): void {
    const causes = errors.map((error) => findCause(error, CallError))
    const all = causes.flatMap((cause) => (cause ? this.withSuppressed(cause) : []))
    if (causes[0]) this.suppressed.set(causes[0], new Set(all.filter((error) => !(error instanceof Canceled))))
  }

  /** Returns the calls to retry after an uncaught error. The server requires the earliest failure to be first. */
  refs(error: CallError): string[] {
    const entry = (each: CallError) => this.entries.get(each) ?? 0
    const errors = this.withSuppressed(error).sort((a, b) => entry(a) - entry(b))
    return [...new Set(errors.map(({ ref }) => ref))].slice(0, 1 + maxUnhandled)
  }

  private withSuppressed(error: CallError): CallError[] {
    return [error, ...(this.suppressed.get(error) ?? [])]
  }
}
