// Makes Date return recorded time inside forward-only functions, and stalls them if they read another clock.
// The wrappers forward all other calls unchanged.
//
// The global Date stays replaced outside function code. An alias or a subclass keeps the constructor that its module
// saw while it was loading, and the native constructor cannot return recorded time.
import { syncBuiltinESMExports } from 'node:module'
import { sep } from 'node:path'
import { nodeRequire } from '../node-require.js'
import { currentBranch } from './branch.js'
import { type Callable, callerFile, findCulprit, isTelemetry, watched } from './nondeterminism.js'
import { otherClocks, restoreGlobals } from './observer.js'

const wrappers = new WeakSet<object>()
/** The location of the declaration that has first installed the wrappers. Earlier aliases of Date bypass them. */
export let installedAt: string | undefined
/** The libraries that were loaded before the wrappers, and that compare a stored reference to Date with a later one. */
export let earlierLibraries: readonly string[] = []

/** Wraps the clocks permanently. A later call wraps Date again if fake timers have replaced it. */
export function installClock(location = ''): void {
  restoreGlobals()
  wrap(Date, 'now', wrapNow)
  wrap(globalThis, 'Date', wrapDate)
  if (installedAt !== undefined) return
  installedAt = location
  earlierLibraries = ['typeorm', 'rfdc'].filter(isLoaded)
  for (const [owner, name] of [...otherClocks(), [process, 'uptime'] as const]) {
    wrap(owner, name, (original) => watched(original, name, 'unrecorded clock'))
  }
  syncBuiltinESMExports()
  if (typeof Intl === 'object') wrapFormatters(Intl.DateTimeFormat.prototype)
}

function isLoaded(library: string): boolean {
  try {
    return Object.keys(nodeRequire().cache).some((file) => file.includes(`node_modules${sep}${library}${sep}`))
  } catch {
    return false // The runtime has no CommonJS loader.
  }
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
    const load = nodeRequire(file)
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
  if (!Reflect.set(owner, name, wrapper)) {
    throw new TypeError(`a forward-only function must wrap the clock, but the property ${name} is read-only`)
  }
}

function wrapNow(original: Callable): Callable {
  const apply = (target: Callable, self: unknown, args: unknown[]): unknown =>
    recordedTime(apply) ?? Reflect.apply(target, self, args)
  return new Proxy(original, { apply })
}

/** The proxy shares the prototype and the static methods of Date, so instanceof and subclasses keep working. */
function wrapDate(original: Callable): Callable {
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
  if (original.prototype?.constructor === original) original.prototype.constructor = proxy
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
