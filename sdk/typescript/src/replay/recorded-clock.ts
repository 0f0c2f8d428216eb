// Derives the time of a forward-only execution from its records. See "Recorded time" in docs/internals/forward-only.md.
import { scope } from './branch.js'
import type { CallRecord } from './journal.js'
import type { Machine } from './machine.js'

/** Returns the real time in Unix milliseconds, even inside a forward-only function. */
export function systemTime(): number {
  return scope.run(undefined, () => Date.now())
}

/** The clock of one run. It advances only with results, so every replay reads the same values. */
export class RecordedClock {
  private millis: number
  /** The latest entry, if its time is unknown. The beginning of the round counts as entry 0. */
  private untimedEntry: number | undefined
  /** The server has stored the times of all entries up to this one. */
  private reportedEntry = -1
  /** The time that this run has chosen, and that its next report must store. */
  private chosen: bigint | undefined

  constructor(private readonly machine: Machine) {
    this.millis = Number(machine.config.beganMillis ?? 0)
    if (this.millis === 0) this.untimedEntry = 0
  }

  /** Returns the current time in Unix milliseconds. */
  read(): number {
    const { machine, untimedEntry } = this
    if (untimedEntry === undefined) return this.millis
    if (untimedEntry > this.reportedEntry) {
      this.millis = Math.max(this.millis, Math.floor((machine.config.now ?? systemTime)()))
      this.chosen = BigInt(this.millis)
    } else {
      machine.outbox.clear()
      machine.stall('the function must be replayed, because only the server knows its current time', 'reload')
    }
    this.untimedEntry = undefined
    return this.millis
  }

  /** Moves the clock to the time of a result. The result of a local step has no time until it is reported. */
  advance({ entry, endedMillis, clockMillis }: CallRecord): void {
    if (endedMillis === undefined) {
      this.untimedEntry = entry
      return
    }
    this.millis = clockMillis ? Number(clockMillis) : Math.max(this.millis, Number(endedMillis))
    // Before its report, the unknown time may still exceed this one. For example, a cancellation can precede all calls.
    const { untimedEntry = 0 } = this
    if (untimedEntry < entry && untimedEntry <= this.reportedEntry) this.untimedEntry = undefined
  }

  /** Returns the value of AdvanceReport.clock_millis. It must be called for each report. */
  takeForReport(): bigint | undefined {
    const { chosen } = this
    this.chosen = undefined
    this.reportedEntry = this.machine.journal.known
    return chosen
  }
}
