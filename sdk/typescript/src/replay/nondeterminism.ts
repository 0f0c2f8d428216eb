// Finds the line of function code that is responsible for network I/O, a random value or a read of the clock.
// docs/internals/sdk-checks.md describes the checks.
import crypto from 'node:crypto'
import http from 'node:http'
import { findSourceMap, syncBuiltinESMExports } from 'node:module'
import net from 'node:net'
import { currentBranch } from './branch.js'
import { bundledLibrary, hasUnknownOwner } from './bundles.js'
import type { Machine } from './machine.js'

type Source = 'network' | 'random' | 'clock' | 'unrecorded clock'
type Frame = NodeJS.CallSite
export type Callable = (...args: never[]) => unknown
export type Method = [owner: object, name: string, source: Source]

interface Culprit {
  frame: Frame
  /** If false, the frame may belong to a bundled library. */
  certain: boolean
}

const problems: Record<Source, (line: string) => string> = {
  network: (line) => `uses the network at ${line}, and every replay repeats that; move the call into a step`,
  random: (line) =>
    `draws a random value at ${line}, and a replay gets another one; ` +
    'use pawl.random() or pawl.uuid(), or draw it in a step',
  clock: (line) =>
    `reads the system clock at ${line}, and a replay gets another time; use pawl.now(), or read it in a step`,
  'unrecorded clock': (line) =>
    `reads an unrecorded clock at ${line}, and a replay gets another time; use Date.now(), or read it in a step`,
}

/** These packages may use the network, random values and the clock. */
const telemetry =
  /node_modules\/(@opentelemetry|@sentry|@datadog|@logtail|@?langfuse|langsmith|dd-trace|newrelic|elastic-apm|hot-shots|prom-client|pino|winston|bunyan|log4js)/
/** The methods through which such a package calls an exporter of the application. Its other methods run function code. */
const exporting = /log|write|transform|export|onEnd|onStart|^end$|^startSpan$/i
/** These packages return a random value to their caller. Other libraries use theirs internally, for example as ids. */
const generators = /node_modules\/(uuid|nanoid|ulid)\//
const maxFrames = 100

/** The directory of the SDK's modules. It is empty in a bundle that includes the SDK, which disables the checks. */
let sdkRoot: string | undefined
let guarded = false

/** Wraps the sources of network I/O and randomness permanently. Only a strict function may cause that. */
export function installGuards(): void {
  const methods = unguardedMethods()
  for (const [owner, name, source] of methods) {
    const original: unknown = Reflect.get(owner, name)
    if (typeof original === 'function') Reflect.set(owner, name, watched(original as Callable, name, source))
  }
  if (methods.length > 0) syncBuiltinESMExports()
  guarded = true
}

/** Returns the sources of network I/O and randomness, unless they are wrapped permanently. */
export function unguardedMethods(): Method[] {
  sdkRoot ??= /^(.*\/)replay\/nondeterminism\.[jt]s$/.exec(stackAbove(stackAbove, 1).map(nameOf).join())?.[1] ?? ''
  if (guarded || !sdkRoot) return []
  const random = (owner: object, ...names: string[]) => names.map((name): Method => [owner, name, 'random'])
  return [
    [globalThis, 'fetch', 'network'],
    [http.Agent.prototype, 'addRequest', 'network'],
    [net.Socket.prototype, 'connect', 'network'],
    [net.Socket.prototype, 'write', 'network'],
    ...random(Math, 'random'),
    ...random(crypto, 'randomUUID', 'randomBytes', 'randomInt', 'randomFillSync'),
    ...random(Object.getPrototypeOf(crypto.webcrypto), 'randomUUID', 'getRandomValues'),
  ]
}

/** Returns a wrapper that stalls a strict function, and adds a warning to any other. */
export function watched(original: Callable, name: string, source: Source): Callable {
  const apply = (target: Callable, self: unknown, args: unknown[]): unknown => {
    const machine = currentBranch()?.machine
    if (source === 'unrecorded clock' && !machine?.forwardOnly) return Reflect.apply(target, self, args)
    // Standard output can also be a socket, but it has no remote address.
    const applies = machine && (name !== 'write' || (self as net.Socket).remoteAddress)
    const culprit = applies && findCulprit(source, apply, machine)
    if (machine && culprit) {
      const reason = problemAt(source, lineOf(culprit.frame))
      if (!machine.config.strict || !culprit.certain) machine.warnings.add(reason)
      else {
        machine.stall(reason)
        if (name === 'fetch') return new Promise(() => {})
        if (name === 'addRequest') return undefined // Other calls go ahead, because steps may share their connection.
      }
    }
    return Reflect.apply(target, self, args)
  }
  return new Proxy(original, { apply })
}

/** Returns the frame that is responsible for a call, unless the SDK or a library acts on its own behalf. */
export function findCulprit(source: Source, wrapper: Callable, machine: Machine): Culprit | undefined {
  const isIndirect = (file: string) =>
    source === 'network' ? !isSdk(file) && isLibrary(file) : source === 'random' && generators.test(file)
  const callers = stackAbove(wrapper, source === 'network' ? maxFrames : 6)
  const frame = callers.find((caller) => fileOf(caller) && !isIndirect(fileOf(caller)))
  if (!sdkRoot || !frame || isLibrary(fileOf(frame))) return undefined
  const depth = callers.indexOf(frame)
  if (stackAbove(wrapper, maxFrames).some((caller, i) => isExempt(caller, source, i < depth))) return undefined
  return { frame, certain: !hasUnknownOwner(frame, machine.config.body) }
}

/** Returns the file of a wrapper's direct caller, or an empty string. */
export function callerFile(wrapper: Callable): string {
  return stackAbove(wrapper, 1).map(fileOf).join()
}

/** Reports whether a file belongs to a logger, a tracer or an unchecked module. */
export function isTelemetry(file: string): boolean {
  return telemetry.test(file) || isUnchecked(file)
}

/** Describes the use of a source at a line, and the remedy. */
export function problemAt(source: Source, line: string): string {
  return `the function ${problems[source](line)} (if a module only reports telemetry, list it in PAWL_UNCHECKED_MODULES)`
}

/** Reports whether PAWL_UNCHECKED_MODULES exempts a file. */
export function isUnchecked(file: string): boolean {
  return (process.env.PAWL_UNCHECKED_MODULES ?? '').split(',').some((part) => part.trim() && file.includes(part.trim()))
}

/** isCallee means that the application has called the frame. Otherwise the frame has called the application. */
function isExempt(frame: Frame, source: Source, isCallee: boolean): boolean {
  const [file, name] = [fileOf(frame), frame.getFunctionName() ?? '']
  if (telemetry.test(file) && (isCallee || exporting.test(name))) return true
  if (file === `${sdkRoot}log.js` || file.startsWith('node:internal/modules/')) return true
  // The defaults that a schema generates are recorded. A conversion to JSON Schema also evaluates them.
  if (source !== 'network' && isLibrary(file) && /validate|^decode|jsonSchema/i.test(name)) return true
  return isUnchecked(file) || isUnchecked(nameOf(frame))
}

const nameOf = (frame: Frame): string => (frame.getFileName() ?? '').replaceAll('\\', '/')
/** Returns the frame's file, or the original file of a bundled library. */
const fileOf = (frame: Frame): string => (isLibrary(nameOf(frame)) ? undefined : bundledLibrary(frame)) ?? nameOf(frame)
const isSdk = (file: string): boolean => !!sdkRoot && file.startsWith(sdkRoot)
const isLibrary = (file: string): boolean => file.startsWith('node:') || file.includes('/node_modules/') || isSdk(file)

function lineOf(frame: Frame): string {
  const [file, line] = [frame.getFileName() ?? '', frame.getLineNumber() ?? 1]
  const entry = findSourceMap(file)?.findEntry(line - 1, (frame.getColumnNumber() ?? 1) - 1)
  return entry && 'originalSource' in entry ? `${entry.originalSource}:${entry.originalLine + 1}` : `${file}:${line}`
}

/** Returns at most limit frames, starting with the caller of callee. */
function stackAbove(callee: Callable, limit: number): Frame[] {
  const saved = { prepareStackTrace: Reflect.get(Error, 'prepareStackTrace'), stackTraceLimit: Error.stackTraceLimit }
  const holder: { stack?: unknown } = {}
  try {
    Object.assign(Error, { prepareStackTrace: (_: Error, frames: Frame[]) => frames, stackTraceLimit: limit })
    Error.captureStackTrace(holder, callee)
    return Array.isArray(holder.stack) ? (holder.stack as Frame[]) : []
  } finally {
    Object.assign(Error, saved)
  }
}
