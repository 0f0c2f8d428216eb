import { Canceled, Dropped, findCause } from '../errors.js'
import { callingLine } from '../stack.js'
import { type Call, currentBranch, currentShield, scope, Slot } from './branch.js'
import { type CallRecord, isEffect, isInstant } from './journal.js'
import { LazyWeakSet } from './lazy.js'
import type { Machine } from './machine.js'

/** Matches code that recognizes a cancellation by the name, type or outcome of its error. */
const canceledLiteral = /['"`](?:Canceled|was canceled)['"`]/

/**
 * Holds the state of the cancellations that a run has delivered. A path is aware of a cancellation once it has
 * received its error. Until then, its new calls are interrupted, so background work cannot absorb the request.
 */
export class Cancellation {
  /** The number of cancellation records that have been delivered. */
  count = 0
  /** The server has stopped the function, so shields have no effect. */
  forced = false
  /** Ends when the function must end as canceled, whatever its code does. */
  readonly halted: Slot
  private error: Canceled | undefined
  /** The number of cancellations that the code has tested for, or that have caused a warning. */
  private tested = 0
  /** The reference name of the call that was interrupted last. */
  private interruptedRef = ''
  private readonly effectErrors = new LazyWeakSet<Canceled>()
  private controller: AbortController | undefined
  private abort: (() => void) | undefined

  constructor(private readonly machine: Machine) {
    this.halted = new Slot(machine)
  }

  get requested(): boolean {
    return this.error !== undefined
  }

  /** Listeners run in the branch that has first asked for the signal, so they can make calls. */
  get signal(): AbortSignal {
    if (!this.controller) {
      const controller = (this.controller = new AbortController())
      const context = scope.getStore()
      const { path } = this.machine
      if (this.error) controller.abort(this.error)
      this.abort = () => this.machine.enqueue(() => scope.run(context, () => controller.abort(this.error)), path)
    }
    return this.controller.signal
  }

  /** Reports whether a call is unshielded, and was made by code that is unaware of the latest cancellation. */
  interrupts({ awareOf, call }: Call): boolean {
    return awareOf < this.count && !call.shielded && !isInstant(call.kind)
  }

  /** Makes the current path aware, if a cancellation has caused the error that the SDK is about to throw. */
  acknowledge(error: unknown): void {
    if (!findCause(error, Canceled)) return
    this.machine.path.awareOf = this.count
    this.machine.rejections.watchTurn()
  }

  /** Notes that the application has tested for the latest cancellation, so it continues deliberately. */
  noteTest(): void {
    this.tested = this.count
  }

  /** Warns in the test kit if code that has received a cancellation makes an unshielded call without a test for it. */
  checkCall({ awareOf, call }: Call): void {
    if (awareOf <= this.tested || call.shielded || isInstant(call.kind) || currentBranch()?.canceled) return
    this.warnOfIgnored(() => `calls ${call.name}${at(callingLine())}`)
  }

  /** Like checkCall, for a function that returns or continues. location is that of its declaration. */
  checkEnd(location = ''): void {
    if (this.tested < this.count) this.warnOfIgnored(() => `returns from the code that is declared${at(location)}`)
  }

  /** Throws Canceled in unshielded code after a cancellation, even if the code has caught it before. */
  throwIfRequested(): void {
    if (!this.error || currentShield()) return
    this.acknowledge(this.error)
    throw this.error
  }

  /** Reports whether an interrupted effect has caused an error. */
  skippedEffect(error: unknown): boolean {
    const cause = findCause(error, Canceled)
    return cause !== undefined && this.effectErrors.has(cause)
  }

  deliver({ ref, name, reason }: CallRecord): void {
    this.count++
    for (const slot of this.machine.open) if (slot.record.unsent && this.interrupts(slot)) slot.call.interrupted = true
    this.request(new Canceled(ref, 'was canceled', reason, { type: 'Canceled' }))
    this.forced ||= name === 'stop'
    if (this.forced) this.halt()
  }

  /** Returns the error for an interrupted call. A branch that must end gets Dropped, because code may catch Canceled. */
  errorFor(slot: Call, error: Canceled): Error {
    slot.canceledBy = this.count
    if (this.machine.settlement.isEnding(slot)) return new Dropped()
    this.interruptedRef = slot.record.ref
    if (isEffect(slot.call.kind)) this.effectErrors.add(error)
    this.request(error) // A protocol 1 cancellation has no record.
    return error
  }

  /** Makes the function end as canceled. */
  halt(): void {
    this.machine.finish(this.halted, false, undefined)
    this.machine.settlement.stopAll()
  }

  private request(error: Canceled): void {
    if (this.error) return
    this.error = error
    this.abort?.()
  }

  private warnOfIgnored(describeAction: () => string): void {
    const { forwardOnly, config } = this.machine
    this.noteTest()
    // Code that uses pawl.cancelSignal can test for the cancellation without the SDK's knowledge.
    if (!forwardOnly || !config.observer?.reportsCancellations || this.controller) return
    if (canceledLiteral.test(String(config.body))) return
    config.observer.report(
      config.name,
      `the function catches the cancellation${this.interruptedRef && ` of ${this.interruptedRef}`} without testing for it, ` +
        `and then ${describeAction()}; rethrow every error that is not a StepFailed, move a clean-up into pawl.shield, ` +
        'or test for pawl.Canceled',
    )
  }
}

function at(location: string): string {
  return ` at ${location || 'an unknown line'}`
}
