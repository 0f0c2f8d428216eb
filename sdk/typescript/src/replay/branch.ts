import { AsyncLocalStorage } from 'node:async_hooks'
import v8 from 'node:v8'
import type { NewCall } from '../work-stream/messages.js'
import type { Origin } from './branch-tracker.js'
import type { CallRecord } from './journal.js'
import type { Machine } from './machine.js'
import type { NativeRace } from './races.js'

/** Holds the Branch whose code is running, a BlockScope, or the attempt of a step. */
export const scope = new AsyncLocalStorage<object | undefined>()

export function currentBranch(): Branch | undefined {
  const current = scope.getStore()
  return current instanceof Branch ? current : current instanceof BlockScope ? current.branch : undefined
}

export function currentOrigin(): Origin | undefined {
  const current = scope.getStore()
  return current instanceof Branch || current instanceof BlockScope ? current.origin : undefined
}

/** The scope of a shielded block or of a batch item. */
export class BlockScope {
  constructor(
    readonly branch: Branch,
    readonly block: ShieldedBlock | undefined,
    readonly origin: Origin | undefined,
  ) {}
}

/** One call of pawl.shield. The branches that it creates share it. */
export interface ShieldedBlock {
  running: boolean
}

export function currentShield(): ShieldedBlock | undefined {
  const current = scope.getStore()
  return current instanceof BlockScope ? current.block : undefined
}

/**
 * Describes the events that have led to the running code. An async helper has no identity, so each turn starts
 * with a copy of the path on which its wait began.
 */
export interface Path {
  /** The number of cancellations that had been delivered when the path last received Canceled. */
  awareOf: number
  /** The effect whose result the path received last. */
  lastResult: Call | undefined
  /** The signal wait that threw BadSignal last. */
  badSignal: Slot | undefined
  /** The number of results that the path has received since the function returned. */
  lateResults: number
  /** The native races in which the path may be a contender. */
  races: readonly NativeRace[]
  /** The model response and tool call from which the agent adapter derives its next id. */
  idScope?: { responseId: string | undefined; toolCallId?: string }
}

/** The body of one call of an inline step. */
export type Closure = () => unknown

export interface CallOptions {
  /** Set for an inline step until the call ends. */
  closure?: Closure | undefined
  /** Ends the reference name of a new call. Matching ignores it. */
  refTag?: string | undefined
  /** Replaces the digest in the search for a repeat of an unknown outcome. */
  workDigest?: bigint | undefined
  /** Converts the record to the result. It may throw, or return a promise. */
  convert?: (record: CallRecord) => unknown
  /** Called each time that the code obtains the payload of a wait. */
  onRead?: () => void
  /** The call waits for a request that has no input schema. */
  unchecked?: boolean
  /** Earlier names of the step, and of its declared compensation. */
  was?: readonly string[] | undefined
  compensationWas?: readonly string[] | undefined
  /** A record with other arguments stalls the function. */
  strict?: boolean | undefined
  /** A record with other arguments does not match. */
  exact?: boolean
  /** Returns the declaration of the arguments, with their defaults. Only a replay needs it. */
  declaration?: (() => unknown) | undefined
  /** A record with another digest does not count as equal, whatever its JSON. */
  onlyDigest?: boolean
  /** The SDK has made this registration for a declared compensation. */
  implicit?: boolean
  /** For a registration: the effect whose result preceded it. */
  source?: Call | undefined
}

/**
 * The result of a call or a branch. It works like a promise, but it is never an unhandled rejection.
 * If the function returns without awaiting it, a step, task or child still runs, and a wait is canceled.
 */
export interface Future<T> extends Promise<T> {
  /**
   * Drops an open call, or unwinds a branch and drops its calls. The future then rejects with Dropped.
   * A signal that the function has not awaited returns to the execution's inbox.
   */
  cancel(): void
}

/** One wait of a branch for the first of some slots. */
export interface Waiter {
  branch: Branch | undefined
  origin: Origin
  path: Path
  slots: Slot[]
  resolve(value: unknown): void
  reject(error: unknown): void
  /** The waiter wants the slot that ended, and not its result. */
  selects: boolean
}

/** The implementation of Future. Unlike a promise, it knows which branches wait for it. */
export class Slot<T = unknown> implements Future<T> {
  /** The order of creation, and the order of ending, which is 0 while the slot is open. */
  serial = 0
  ended = 0
  failed = false
  /** The result, or the error. */
  value: unknown
  /** The branch whose cancellation cancels this slot. It is unset once the result is final. */
  owner: Branch | undefined
  waiters: Waiter[] = []
  /** The number of waits for this slot so far, and the number of native races that it has lost. */
  waitCount = 0
  losses = 0
  /** A wait has returned this slot; see Arrivals. */
  taken = false
  /** For a branch: the result that it has read last. */
  lastRead: CallRecord | undefined
  /** If a cancellation has ended the slot: the number of cancellations that had been delivered by then. */
  canceledBy = 0
  /** The races and the awareness of the code that created the slot. */
  races: readonly NativeRace[]
  readonly awareOf: number
  readonly shield = currentShield()
  /** The slot belongs to an agent's tool that runs as function code. */
  inTool: boolean
  /** The origin that made the call, or the origin of the branch's code. */
  origin: Origin | undefined
  /** Called if the slot fails. Unlike a waiter, it does not count as a use of the result. */
  onError: ((error: unknown) => void) | undefined

  constructor(readonly machine: Machine) {
    this.races = machine.path.races
    this.awareOf = machine.path.awareOf
    this.inTool = currentBranch()?.inTool ?? false
  }

  get [Symbol.toStringTag](): string {
    return 'Promise'
  }

  then<A = T, B = never>(
    fulfilled?: ((value: T) => A | PromiseLike<A>) | null,
    rejected?: ((error: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    return (this.machine.wait([this], false) as Promise<T>).then(fulfilled, rejected)
  }

  catch<B = never>(rejected?: ((error: unknown) => B | PromiseLike<B>) | null): Promise<T | B> {
    return this.then(undefined, rejected)
  }

  finally(settled?: (() => void) | null): Promise<T> {
    return this.then().finally(settled)
  }

  cancel(): void {
    this.machine.cancel(this)
  }
}

/** The slot of a call. */
export class Call<T = unknown> extends Slot<T> {
  record!: CallRecord
  /** The record has other arguments. */
  byPlace = false
  /** The call replaces a recorded step that had wrong arguments and no effect. */
  corrects = false
  /** Names the first field in which the record differs, if its arguments are known. */
  changedField = ''
  /** The call was matched by place, and its input contains the handle of a callback. */
  passesHandle = false
  /** The arguments come from a masked model response, so they cannot be compared with the record. */
  masked = false
  verified = false
  /** A registration has replaced the declared compensation of this step. */
  paired = false
  /** The turn in which the code made the call. */
  readonly turn: number = this.machine.branches.turn

  constructor(
    machine: Machine,
    public call: NewCall,
    readonly options: CallOptions,
  ) {
    super(machine)
  }
}

/** A part of a function that can be canceled as a whole. */
export class Branch<T = unknown> extends Slot<T> {
  readonly owned = new Set<Slot>()
  readonly waits = new Set<Waiter>()
  canceled = false
  /** The body has returned or thrown. */
  returned = false
  /** After the branch has ended, this branch owns the calls that its remaining code makes. */
  heir: Branch | undefined
}

const ignore = () => {}
let settled: Promise<unknown>[] = []
let watching = false

/**
 * Marks the promises of function code as handled. A function may start an async helper and await it much
 * later, or never. Node would end the process if such a promise were rejected in between.
 */
export function preventUnhandledRejections(): void {
  if (watching) return
  watching = true
  v8.promiseHooks.onSettled((promise) => {
    const branch = currentBranch()
    branch?.machine.arrivals.trackSettled(promise)
    // Node looks for unhandled rejections after it has run the pending ticks.
    if (branch && settled.push(promise) === 1) process.nextTick(() => scope.run(undefined, markHandled))
  })
}

function markHandled(): void {
  const promises = settled
  settled = []
  for (const promise of promises) promise.then(ignore, ignore)
}
