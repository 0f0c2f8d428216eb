// Makes Date return recorded time inside forward-only functions, and stalls them if they read another clock.
// The wrappers forward all other calls unchanged.
import { syncBuiltinESMExports } from 'node:module'
import { currentBranch } from './branch.js'
import { type Callable, findCulprit, isCalledByTelemetry, watched } from './nondeterminism.js'
import { otherClocks, restoreGlobals } from './observer.js'

const wrappers = new WeakSet<object>()
/** The location of the declaration that has first installed the wrappers. Earlier aliases of Date bypass them. */
export let installedAt: string | undefined

/** Wraps the clocks permanently. A later call wraps Date again if fake timers have replaced it. */
export function installClock(location = ''): void {
  restoreGlobals()
  wrap(Date, 'now', wrapNow)
  wrap(globalThis, 'Date', wrapDate)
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
  if (!machine?.clock || machine.stopped || isCalledByTelemetry(wrapper)) return undefined
  // A library's background timer inherits the async context of the function that has started it.
  return machine.running || findCulprit('clock', wrapper, machine) ? machine.clock.read() : undefined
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
