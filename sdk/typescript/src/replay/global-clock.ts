// Makes Date return recorded time inside forward-only functions, and stalls them if they read another clock.
//
// Libraries use Date as a type, and compare it with the constructor of a value. The global Date is therefore replaced
// only during the callbacks of function code. The wrappers of the other clocks, including Date.now, are permanent, and
// forward the calls of all other code.
import { createHook, executionAsyncResource } from 'node:async_hooks'
import nodeModule, { syncBuiltinESMExports } from 'node:module'
import { currentBranch } from './branch.js'
import { callerPosition, clockAliasesAfter, positionOf, usesIdentity } from './date-uses.js'
import { type Callable, callerFile, findCulprit, isTelemetry, watched } from './nondeterminism.js'
import { otherClocks, restoreGlobals } from './observer.js'

const wrappers = new WeakSet<object>()
/** The constructor that returns recorded time, for the native Date and for each one that fake timers have installed. */
const recordingDates = new WeakMap<object, Callable>()
/** The location of the declaration that has first installed the wrappers. Earlier aliases of Date.now bypass them. */
export let installedAt: string | undefined
/** The location of the first forward-only declaration in each file. */
export const firstDeclarations = new Map<string, string>()
/** Set while function code is running. */
let restoreAfterCallback: (() => void) | undefined
/** Set while a file that declares a forward-only function has not evaluated its aliases of Date. */
let restoreAfterAliases: (() => void) | undefined

/** The promises, timers and other asynchronous resources that function code has created. */
const resources = new WeakSet<object>()
let callbackId = 0
const hook = createHook({
  init: (_id, _type, _trigger, resource) => {
    if (currentBranch()?.machine.clock) resources.add(resource)
  },
  before: (id) => {
    if (resources.has(executionAsyncResource()) && replaceDate()) callbackId = id
  },
  after: (id) => {
    if (id === callbackId) restoreDate()
  },
})

/** Must be called for each forward-only declaration. */
export function installClock(location: string): void {
  wrapClocks(location)
  const position = positionOf(location)
  if (firstDeclarations.has(position.file)) return
  firstDeclarations.set(position.file, location)
  const lines = new Set(clockAliasesAfter(position))
  if (lines.size > 0) interceptAliases(position.file, lines)
}

/** Must be called before each run of a forward-only execution. */
export function startRecordingClock(): void {
  wrapClocks('')
  stopInterceptingAliases()
  hook.enable()
}

/** Provides recorded time to the function code that a turn runs synchronously. */
export function recordClockDuring<T>(_machine: unknown, turn: () => T): T {
  const replaced = replaceDate()
  try {
    return turn()
  } finally {
    if (replaced) restoreDate()
  }
}

/** Restores the global Date, so that the running callback can continue with code that belongs to no function. */
export function restoreDate(): void {
  restoreAfterCallback?.()
  restoreAfterCallback = undefined
}

/** Replaces the global Date for function code. It returns false if that has already happened. */
function replaceDate(): boolean {
  if (restoreAfterCallback) return false
  restoreAfterCallback = interceptDate(
    (getter) => currentBranch()?.machine.clock !== undefined && !usesIdentity(getter),
  )
  return true
}

/** Gives the constructor with recorded time to the aliases and subclasses in some lines of a file that is loading. */
function interceptAliases(file: string, lines: Set<number>): void {
  stopInterceptingAliases()
  restoreAfterAliases = interceptDate((getter) => {
    const caller = callerPosition(getter)
    const isAlias = caller.file === file && lines.delete(caller.line)
    if (lines.size === 0) stopInterceptingAliases()
    return isAlias
  })
}

function stopInterceptingAliases(): void {
  if (!restoreAfterAliases) return
  restoreDate()
  restoreAfterAliases()
  restoreAfterAliases = undefined
}

/** Turns the global Date into a getter, and returns the function that restores the property. */
function interceptDate(needsRecordedTime: (getter: Callable) => boolean): () => void {
  const saved = Reflect.getOwnPropertyDescriptor(globalThis, 'Date')
  const date = Date as Callable
  const get = (): Callable => (needsRecordedTime(get) ? recordingDate(date) : date)
  const set = (value: unknown) => void Reflect.defineProperty(globalThis, 'Date', { value, writable: true })
  Reflect.defineProperty(globalThis, 'Date', { get, set, configurable: true })
  return () => {
    if (Reflect.getOwnPropertyDescriptor(globalThis, 'Date')?.value) return // Code has assigned another Date.
    if (saved) Reflect.defineProperty(globalThis, 'Date', saved)
    else Reflect.deleteProperty(globalThis, 'Date')
  }
}

/** A later call wraps Date.now again if fake timers have replaced it. */
function wrapClocks(location: string): void {
  restoreGlobals()
  if (Reflect.getOwnPropertyDescriptor(globalThis, 'Date')?.configurable === false) throw readOnly('Date')
  wrap(Date, 'now', wrapNow)
  if (installedAt !== undefined) return
  installedAt = location
  for (const [owner, name] of [...otherClocks(), [process, 'uptime'] as const]) {
    wrap(owner, name, (original) => watched(original, name, 'unrecorded clock'))
  }
  syncBuiltinESMExports()
  if (typeof Intl === 'object') wrapFormatters(Intl.DateTimeFormat.prototype)
}

/** Returns the recorded time, or undefined if the caller of the wrapper gets the real time. */
function recordedTime(wrapper: Callable): number | undefined {
  const machine = currentBranch()?.machine
  if (!machine?.clock || machine.stopped) return undefined
  const file = callerFile(wrapper)
  if (isTelemetry(file)) return undefined
  // A library's background timer inherits the async context of the function that has started it.
  if (!machine.running && !findCulprit('clock', wrapper, machine)) return undefined
  if (file.includes('/node_modules/@js-temporal/polyfill/')) resetTemporalPolyfill(file)
  return machine.clock.read()
}

let resettingPolyfill = false

/**
 * The polyfill derives the nanoseconds of the current time from its previous read of the clock, which other code may
 * have made. An additional read makes them depend only on the recorded time.
 */
function resetTemporalPolyfill(file: string): void {
  if (resettingPolyfill) return
  resettingPolyfill = true
  try {
    // Bundlers try to resolve a direct call of createRequire.
    const load = Reflect.apply(nodeModule.createRequire, nodeModule, [file]) as (id: string) => unknown
    const polyfill = load(`./${file.slice(file.lastIndexOf('/') + 1)}`) as { Temporal: { Now: { instant(): unknown } } }
    polyfill.Temporal.Now.instant()
  } catch {
    // The polyfill is bundled, or this version of Node cannot require an ES module.
  } finally {
    resettingPolyfill = false
  }
}

function wrap(owner: object, name: string, createWrapper: (original: Callable) => Callable): void {
  const original: unknown = Reflect.get(owner, name)
  if (typeof original !== 'function' || wrappers.has(original)) return
  const wrapper = createWrapper(original as Callable)
  wrappers.add(wrapper)
  if (!Reflect.set(owner, name, wrapper)) throw readOnly(name)
}

function readOnly(name: string): TypeError {
  return new TypeError(`a forward-only function must wrap the clock, but the property ${name} is read-only`)
}

function wrapNow(original: Callable): Callable {
  const apply = (target: Callable, self: unknown, args: unknown[]): unknown =>
    recordedTime(apply) ?? Reflect.apply(target, self, args)
  return new Proxy(original, { apply })
}

/** The proxy shares the prototype and the static methods of Date, so instanceof and subclasses keep working. */
function recordingDate(original: Callable): Callable {
  const cached = recordingDates.get(original)
  if (cached) return cached
  const apply = (target: Callable, self: unknown, args: unknown[]): unknown => {
    const millis = recordedTime(apply)
    return millis === undefined ? Reflect.apply(target, self, args) : String(Reflect.construct(target, [millis]))
  }
  const construct = (target: Callable, args: unknown[], newTarget: object): object => {
    const millis = args.length === 0 ? recordedTime(construct) : undefined
    const type = newTarget === proxy ? target : (newTarget as Callable)
    return Reflect.construct(target, millis === undefined ? args : [millis], type)
  }
  const proxy: Callable = new Proxy(original, { apply, construct })
  recordingDates.set(original, proxy)
  return proxy
}

/** Wraps the methods that format the current time if they get no argument. */
function wrapFormatters(prototype: Intl.DateTimeFormat): void {
  const apply = (target: Callable, self: unknown, [date]: unknown[]): unknown =>
    Reflect.apply(target, self, [date === undefined ? recordedTime(apply) : date])
  wrap(prototype, 'formatToParts', (original) => new Proxy(original, { apply }))
  const getter = Reflect.getOwnPropertyDescriptor(prototype, 'format')?.get
  if (!getter) return
  Reflect.defineProperty(prototype, 'format', {
    get() {
      const format = getter.call(this) as Callable
      return currentBranch()?.machine.clock ? new Proxy(format, { apply }) : format
    },
  })
}
