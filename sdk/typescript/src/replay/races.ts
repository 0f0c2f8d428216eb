// Finds the calls that have lost a Promise.race or a Promise.any. A function that returns waits for its open effects,
// but not for these. A promise cannot see that it has lost, so this module wraps the two methods.
// It also wraps Promise.allSettled, which would otherwise hide a cancellation, and Promise.all, which forms a batch.
import { CallKind } from '../gen/function_pb.js'
import { type Call, currentBranch, Slot } from './branch.js'
import { isWait, usesInbox } from './journal.js'
import type { Machine } from './machine.js'

/** A race with ordinary promises among its contenders, such as those of async helpers. */
export interface NativeRace {
  settled: boolean
  /** The number of ordinary promises that are still pending. */
  pending: number
}

let observing = false
/** The first race of each ordinary promise. That race has claimed the promise's calls. */
const firstRaces = new WeakMap<Promise<unknown>, NativeRace>()

/** Wraps Promise.all, race, any and allSettled. Calls outside a function are not affected. */
export function observeRaces(): void {
  if (observing) return
  observing = true
  for (const name of ['race', 'any', 'allSettled'] as const) {
    const apply = (method: (items: unknown) => Promise<unknown>, self: unknown, [items]: [Iterable<unknown>?]) => {
      const machine = currentBranch()?.machine
      if (!machine || !items?.[Symbol.iterator]) return method.call(self, items)
      const contenders = [...items]
      watchForBugs(machine, contenders)
      if (name === 'allSettled') machine.branches.labelBatch(contenders)
      else machine.signals.noteReadyLosers(contenders)
      const combine = () => {
        const result = method.call(self, name === 'allSettled' ? contenders : machine.arrivals.orderRace(contenders))
        return name === 'allSettled' ? result : observe(machine, contenders, result)
      }
      return name === 'race' ? combine() : machine.collectedErrors.watch(name, contenders, combine)
    }
    Reflect.set(Promise, name, new Proxy(Promise[name] as (items: unknown) => Promise<unknown>, { apply }))
  }
  Reflect.set(Promise, 'all', new Proxy(Promise.all as (items: unknown) => Promise<unknown>, { apply: observeAll }))
}

function observeAll(method: (items: unknown) => Promise<unknown>, self: unknown, [items]: [unknown?]) {
  const machine = currentBranch()?.machine
  if (machine && Array.isArray(items)) {
    watchForBugs(machine, items)
    machine.branches.labelBatch(items)
    const unread = machine.signals.unreadAmong(items)
    machine.batchFailures.watchAll(items, () => machine.signals.abandonAll(unread))
  }
  return method.call(self, items)
}

/** Checks the errors of async helpers, which the native methods may collect or discard. */
function watchForBugs(machine: Machine, members: unknown[]): void {
  for (const member of machine.forwardOnly ? members : []) {
    if (member instanceof Promise) member.catch((error: unknown) => machine.checkBranchError(error))
  }
}

function observe(machine: Machine, contenders: unknown[], result: Promise<unknown>): Promise<unknown> {
  const promises = contenders.filter((contender) => contender instanceof Promise)
  const race = { settled: false, pending: promises.length }
  if (promises.length > 0) machine.timers.noteRace()
  machine.repeatedCalls.noteRace()
  machine.arrivals.trackRace(race)
  const pending = new Set(promises)
  // A promise can lose one race and win the next. The code after this race is then no loser of the earlier one.
  const leaves = new Set<NativeRace>([race])
  for (const promise of promises) {
    const first = firstRaces.get(promise)
    if (!first) firstRaces.set(promise, race)
    else if (first.settled && !machine.path.races.includes(first)) leaves.add(first)
    const ended = (value?: unknown) => {
      race.pending--
      pending.delete(promise)
      if (value !== undefined) machine.lostSignals.noteResult(promise)
    }
    promise.then(ended, () => ended())
  }
  // The calls of an ordinary promise are unknown, so the race claims those that were made directly before it.
  if (promises.length > 0) for (const slot of machine.created.splice(0)) slot.races = [...slot.races, race]
  const settled = () => {
    race.settled = true
    if (pending.size > 0) machine.repeatedCalls.abandonOpenTools()
    machine.arrivals.compareRace(race, contenders)
    for (const promise of pending) machine.lostSignals.noteLoss(promise)
    machine.path.races = machine.path.races.filter((other) => !leaves.has(other))
    for (const contender of contenders) {
      if (!(contender instanceof Slot) || (contender.ended > 0 && contender.waiters.length === 0)) continue
      contender.losses++
      if (contender.ended === 0) machine.retries.noteLoss(contender)
    }
  }
  result.then(settled, settled)
  return result
}

/** Reports whether only races that are over have waited for a slot. */
export function hasLost({ losses, waitCount }: Slot): boolean {
  return losses > 0 && losses >= waitCount
}

/** Like hasLost, but also true for the calls of a branch or an async helper that has lost. */
export function mayHaveLost(slot: Slot): boolean {
  if (hasLost(slot) || (slot.waitCount > 0 && slot.races.some((race) => race.settled && race.pending > 0))) return true
  return slot.owner !== undefined && mayHaveLost(slot.owner)
}

/**
 * Reports whether the function needs a released wait that only appears to have lost. A race also claims the calls of
 * concurrent code that ran directly before it. That is evident if only losers are open, and they explain all pending contenders.
 */
export function isWronglyClaimed(slot: Call): boolean {
  const { open, undelivered } = slot.machine.journal
  if (!usesInbox(slot.call.kind) || hasLost(slot) || (slot.owner && mayHaveLost(slot.owner))) return false
  const others = [...open.values()].flatMap((record) => record.slot ?? [])
  if (undelivered.length > 0 || !others.every(mayHaveLost)) return false
  const losers = others.filter(({ call, serial }) => call.kind === CallKind.SLEEP || serial > slot.serial)
  return slot.races.every(
    (race) => !race.settled || losers.filter((x) => x.races.includes(race)).length >= race.pending,
  )
}

/** Counts a wait of the current path. If the path has won a race, it takes the slot out of that race. */
export function noteWait(slot: Slot): void {
  const { races } = slot.machine.path
  slot.waitCount++
  if (slot.races.length > 0) slot.races = slot.races.filter((race) => !race.settled || races.includes(race))
}

/** Makes the current path a contender in the races of a slot whose result it receives. */
export function inheritRaces({ races, machine: { path } }: Slot): void {
  if (races.length > 0) path.races = [...new Set([...path.races, ...races])].filter((race) => race.pending > 0)
}

/** Reports whether a dropped call may have lost a race to a withdrawn failure, and its rival can still win. */
export function mayLoseAgain({ records, journal }: Machine): boolean {
  if (records.retried.length === 0) return false
  for (const { slot, kind } of journal.open.values()) if (slot && !isWait(kind)) return true
  return journal.undelivered.length > 0
}
