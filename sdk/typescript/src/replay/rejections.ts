import v8 from 'node:v8'
import { Canceled, findCause, StepFailed } from '../errors.js'
import { Branch, currentBranch } from './branch.js'
import { LazySet } from './lazy.js'
import type { Machine } from './machine.js'

/** Finds background work that a cancellation or a failed call has ended, and whose error no code has received. */
export class Rejections {
  /** Branches and promises that an interrupted effect has ended. */
  private readonly ended = new LazySet<Branch | Promise<unknown>>()
  /** The promises that the latest microtask of the watched turn has settled. */
  private latest: Promise<unknown>[] = []
  private stopWatching: (() => void) | undefined

  constructor(private readonly machine: Machine) {}

  /** Reports whether an effect was skipped without the function's knowledge. */
  get unnoticed(): boolean {
    return [...this.ended].some((work) => !(work instanceof Branch) || work.waitCount === 0)
  }

  /** Must be called when a branch has ended with Canceled. */
  addBranch(branch: Branch): void {
    if (this.machine.cancellation.skippedEffect(branch.value)) this.ended.add(branch)
  }

  /** Watches the turn if a failed call has caused the error that the code is about to receive. */
  watchFailure(error: unknown): void {
    if (findCause(error, StepFailed)) this.watchTurn()
  }

  /** Watches a turn that throws a call's error. A promise that the last microtask of the turn rejects has no handler. */
  watchTurn(): void {
    let newMicrotask = false
    this.stopWatching ??= v8.promiseHooks.createHook({
      before: () => void (newMicrotask = true),
      settled: (promise) => {
        if (currentBranch()?.machine !== this.machine) return
        if (newMicrotask) this.latest = []
        newMicrotask = false
        this.latest.push(promise)
      },
    }) as () => void
  }

  /** Stops watching, and reports whether the turn was watched. If so, microtasks must run before the next turn. */
  endTurn(): boolean {
    if (!this.stopWatching) return false
    this.stopWatching()
    this.stopWatching = undefined
    const madeCall = this.machine.created.length > 0 // Such a call may be a fallback.
    for (const promise of this.latest.splice(0)) {
      promise.catch((error: unknown) => {
        if (findCause(error, Canceled)) this.addPromise(promise, error)
        else if (!madeCall && findCause(error, StepFailed)) this.addFailure(promise, error)
      })
    }
    return true
  }

  private addFailure(promise: Promise<unknown>, error: unknown): void {
    const { batchFailures, branches } = this.machine
    batchFailures.unread.set(promise, error)
    onAwait(this.machine, promise, () => {
      batchFailures.unread.delete(promise)
      branches.receiveError(branches.current(), error)
    })
  }

  private addPromise(promise: Promise<unknown>, error: unknown): void {
    const { machine } = this
    const { awareOf } = machine.path
    if (machine.cancellation.skippedEffect(error)) this.ended.add(promise)
    onAwait(machine, promise, () => {
      this.ended.delete(promise)
      machine.path = { ...machine.path, awareOf: Math.max(machine.path.awareOf, awareOf) }
    })
  }
}

/** Calls listener when function code awaits a promise or calls its then method. Both read the promise's constructor. */
export function onAwait(machine: Machine, promise: Promise<unknown>, listener: () => void): void {
  const get = () => {
    if (currentBranch()?.machine === machine) listener()
    return Promise
  }
  Reflect.defineProperty(promise, 'constructor', { get, configurable: true })
}
