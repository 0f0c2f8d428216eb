// Detects the system clock, network I/O and randomness in function code, and leaves no global object replaced.
import { createHook, executionAsyncResource } from 'node:async_hooks'
import { callerOf } from '../stack.js'
import { currentBranch, scope } from './branch.js'
import { readSource } from './bundles.js'
import type { Machine } from './machine.js'
import { type Callable, findCulprit, type Method, problemAt, unguardedMethods, watched } from './nondeterminism.js'

/** An observer stops after this many callbacks and inspected stacks, because it makes function code slower. */
const maxEvents = 20_000
const maxWarnings = 100
/** A use of the name Date, with the keyword new and the start of the arguments or of a property. */
const dateUse = /(\bnew\s+(?:\w+\.)?)?\bDate\b(\s*\(\s*\)|\s*[.(])?/g

/** Each function restores one property. The list is empty unless a callback of observed code is running. */
const restorers: (() => void)[] = []

/** Restores all replaced properties, so that the running callback can continue with code that is not observed. */
export function restoreGlobals(): void {
  while (restorers.length > 0) restorers.pop()?.()
}

export interface ObserverOptions {
  /** Whether to observe code that has run before. */
  replays: boolean
  /** Receives one warning for each line that reads the clock. Without it, the clock is ignored. */
  warn?: (message: string) => void
  /** Whether to warn of a forward-only function that ignores a cancellation. */
  cancellations?: boolean
}

/**
 * Observes the machines whose configuration names it, until it is closed.
 *
 * It wraps the sources before each callback of function code, and restores them afterwards. Steps, tests and fake
 * timers therefore never see a wrapper. Date itself keeps its identity even in function code: a getter returns it, and
 * reads the caller's source line to distinguish new Date() from a conversion.
 */
export class Observer {
  private readonly machines = new WeakMap<object, Machine>()
  private readonly warnings = new Set<string>()
  /** The positions in the running code whose source has been read. */
  private readonly inspected = new Set<string>()
  private remaining = maxEvents
  private observedCallback = 0
  private readonly hook = createHook({
    init: (_id, _type, _trigger, resource) => {
      const machine = currentBranch()?.machine
      if (machine?.config.observer === this) this.machines.set(resource, machine)
    },
    before: (id) => {
      const machine = this.machines.get(executionAsyncResource())
      if (machine && this.begin(machine)) this.observedCallback = id
    },
    after: (id) => {
      if (id === this.observedCallback) restoreGlobals()
    },
  })

  constructor(private readonly options: ObserverOptions) {
    this.hook.enable()
  }

  get reportsCancellations(): boolean {
    return this.options.cancellations ?? false
  }

  /** Observes the function code that a turn runs synchronously. */
  during<T>(machine: Machine, turn: () => T): T {
    const began = this.begin(machine)
    try {
      return turn()
    } finally {
      if (began) restoreGlobals()
    }
  }

  /** Passes a warning on, unless it is a repetition. */
  report(name: string, problem: string): void {
    if (this.warnings.has(problem) || this.warnings.size >= maxWarnings) return
    this.warnings.add(problem)
    try {
      scope.run(undefined, () => this.options.warn?.(`${name}: ${problem}`))
    } catch {
      // The function would receive the logger's error.
    }
  }

  close(): void {
    this.remaining = 0
    this.hook.disable()
    restoreGlobals()
  }

  private begin(machine: Machine): boolean {
    if (machine.forwardOnly) return false // Permanent wrappers cover all sources.
    if (restorers.length > 0 || this.remaining <= 0 || (machine.replaying && !this.options.replays)) return false
    this.remaining--
    for (const [owner, name, source] of unguardedMethods()) {
      wrapMethod(owner, name, (original) => watched(original, name, source))
    }
    if (!this.options.warn) return true
    for (const [owner, name] of [[Date, 'now'] as const, ...otherClocks()])
      wrapMethod(owner, name, (original) => this.watchedClock(original))
    this.watchDate()
    return true
  }

  private watchedClock(original: Callable): Callable {
    const apply = (target: Callable, self: unknown, args: unknown[]): unknown => {
      this.inspect(apply, () => true)
      return Reflect.apply(target, self, args)
    }
    return new Proxy(original, { apply })
  }

  private watchDate(): void {
    const date = Date
    const get = () => {
      this.inspect(get, constructsCurrentTime)
      return date
    }
    const set = (value: unknown) => void Reflect.defineProperty(globalThis, 'Date', { value, writable: true })
    replace(globalThis, 'Date', { get, set })
  }

  private inspect(wrapper: Callable, readsClock: (file: string, line: number, column: number) => boolean): void {
    const machine = currentBranch()?.machine
    const culprit = machine && this.remaining-- > 0 ? findCulprit('clock', wrapper, machine) : undefined
    if (!machine || !culprit?.certain) return
    const position = `${culprit.frame.getFileName()}:${culprit.frame.getPosition()}:${wrapper.name}`
    if (this.inspected.has(position)) return
    this.inspected.add(position)
    // Unlike a frame, a formatted stack trace honours the source maps of Vitest, Jest and tsx.
    const [, file, line, column] = /^(.*):(\d+):(\d+)$/.exec(callerOf(wrapper)) ?? []
    if (file && readsClock(file, Number(line), Number(column))) {
      this.report(machine.config.name, problemAt('clock', `${file}:${line}`))
    }
  }
}

/** Returns the clocks other than Date. */
export function otherClocks(): Method[] {
  const now = (Reflect.get(globalThis, 'Temporal') as { Now?: object } | undefined)?.Now
  const temporal = ['instant', 'zonedDateTimeISO', 'plainDateTimeISO', 'plainDateISO', 'plainTimeISO']
  return [
    [performance, 'now', 'clock'],
    [process.hrtime, 'bigint', 'clock'],
    [process, 'hrtime', 'clock'],
    ...(now ? temporal.map((name): Method => [now, name, 'clock']) : []),
  ]
}

/** Reports whether the first use of Date at or after a position has no arguments. The file name may be URL-encoded. */
function constructsCurrentTime(file: string, line: number, column: number): boolean {
  const text = (readSource(file) || readSource(`file://${file}`)).split('\n')[line - 1] ?? ''
  const [, keyword, suffix] = [...text.matchAll(dateUse)].find((use) => use.index + use[0].length >= column) ?? []
  return suffix ? suffix.endsWith(')') : keyword !== undefined
}

function wrapMethod(owner: object, name: string, wrap: (original: Callable) => Callable): void {
  const original: unknown = Reflect.get(owner, name)
  if (typeof original === 'function') replace(owner, name, { value: wrap(original as Callable), writable: true })
}

function replace(owner: object, name: string, replacement: PropertyDescriptor): void {
  const saved = Reflect.getOwnPropertyDescriptor(owner, name)
  if (!Reflect.defineProperty(owner, name, { ...replacement, configurable: true })) return
  restorers.push(() => {
    // A value that the code has assigned stays. Accessors cannot be compared, because Jest wraps them.
    if (Reflect.getOwnPropertyDescriptor(owner, name)?.value !== replacement.value) return
    if (saved) Reflect.defineProperty(owner, name, saved)
    else Reflect.deleteProperty(owner, name)
  })
}
