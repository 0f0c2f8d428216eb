// Reports network I/O and unrecorded randomness in function code. A replay would repeat one, and change the other.
import crypto from 'node:crypto'
import http from 'node:http'
import { findSourceMap, syncBuiltinESMExports } from 'node:module'
import net from 'node:net'
import { currentBranch } from './branch.js'

type Source = 'network' | 'random'
type Callable = (...args: never[]) => unknown
type Frame = NodeJS.CallSite

const problems: Record<Source, (line: string) => string> = {
  network: (line) => `uses the network at ${line}, and every replay repeats that; move the call into a step`,
  random: (line) =>
    `draws a random value at ${line}, and a replay gets another one; ` +
    'use pawl.random() or pawl.uuid(), or draw it in a step',
}

/** These packages may use the network and random values. */
const telemetry =
  /node_modules\/(@opentelemetry|@sentry|@datadog|@logtail|@?langfuse|langsmith|dd-trace|newrelic|elastic-apm|hot-shots|prom-client|pino|winston|bunyan|log4js)/
/** The methods through which such a package calls an exporter of the application. Its other methods run function code. */
const exporting = /log|write|transform|export|onEnd|onStart|^end$|^startSpan$/i
/** These packages return a random value to their caller. Other libraries use theirs internally, for example as ids. */
const generators = /node_modules\/(uuid|nanoid|ulid)\//
const maxFrames = 100

/** The directory of the SDK's modules. It is empty in a bundle, where libraries look like the application. */
let sdkRoot: string | undefined

/** Wraps the sources. Later calls have no effect. */
export function watchNondeterminism(): void {
  if (sdkRoot !== undefined) return
  sdkRoot = /^(.*\/)replay\/nondeterminism\.[jt]s$/.exec(stackAbove(stackAbove, 1).map(fileOf).join())?.[1] ?? ''
  if (!sdkRoot) return
  wrap(globalThis, 'fetch', 'network')
  wrap(http.Agent.prototype, 'addRequest', 'network')
  wrap(net.Socket.prototype, 'connect', 'network')
  wrap(net.Socket.prototype, 'write', 'network')
  wrap(Math, 'random', 'random')
  for (const name of ['randomUUID', 'randomBytes', 'randomInt', 'randomFillSync']) wrap(crypto, name, 'random')
  for (const name of ['randomUUID', 'getRandomValues']) wrap(Object.getPrototypeOf(crypto.webcrypto), name, 'random')
  syncBuiltinESMExports()
}

function wrap(owner: object, name: string, source: Source): void {
  const original: unknown = Reflect.get(owner, name)
  if (typeof original !== 'function') return
  const apply = (target: Callable, self: unknown, args: unknown[]): unknown => {
    const machine = currentBranch()?.machine
    // Standard output can also be a socket, but it has no remote address.
    const reason = machine && (name !== 'write' || (self as net.Socket).remoteAddress) && describe(source, apply)
    if (machine && reason) {
      if (!machine.config.strict) machine.warnings.add(reason)
      else {
        machine.stall(reason)
        if (name === 'fetch') return new Promise(() => {})
        if (name === 'addRequest') return undefined // Other calls go ahead, because steps may share their connection.
      }
    }
    return Reflect.apply(target, self, args)
  }
  Reflect.set(owner, name, new Proxy(original as Callable, { apply }))
}

/** Returns the problem with its line, unless the SDK or a library acts on its own behalf. */
function describe(source: Source, wrapper: Callable): string | undefined {
  const isIndirect = (file: string) => (source === 'random' ? generators.test(file) : !isSdk(file) && isLibrary(file))
  const callers = stackAbove(wrapper, source === 'random' ? 6 : maxFrames)
  const culprit = callers.find((frame) => fileOf(frame) && !isIndirect(fileOf(frame)))
  if (!culprit || isLibrary(fileOf(culprit))) return undefined
  const depth = callers.indexOf(culprit)
  if (stackAbove(wrapper, maxFrames).some((frame, i) => isExempt(frame, source, i < depth))) return undefined
  const problem = problems[source](lineOf(culprit))
  return `the function ${problem} (if a module only reports telemetry, list it in PAWL_UNCHECKED_MODULES)`
}

/** isCallee means that the application has called the frame. Otherwise the frame has called the application. */
function isExempt(frame: Frame, source: Source, isCallee: boolean): boolean {
  const [file, name] = [fileOf(frame), frame.getFunctionName() ?? '']
  if (telemetry.test(file) && (isCallee || exporting.test(name))) return true
  if (file === `${sdkRoot}log.js` || file.startsWith('node:internal/modules/')) return true
  // The defaults that a schema generates are recorded. A conversion to JSON Schema also evaluates them.
  if (source === 'random' && isLibrary(file) && /validate|^decode|jsonSchema/i.test(name)) return true
  return (process.env.PAWL_UNCHECKED_MODULES ?? '').split(',').some((part) => part.trim() && file.includes(part.trim()))
}

const fileOf = (frame: Frame): string => (frame.getFileName() ?? '').replaceAll('\\', '/')
const isSdk = (file: string): boolean => !!sdkRoot && file.startsWith(sdkRoot)
const isLibrary = (file: string): boolean => file.startsWith('node:') || file.includes('/node_modules/') || isSdk(file)

function lineOf(frame: Frame): string {
  const [file, line] = [frame.getFileName() ?? '', frame.getLineNumber() ?? 1]
  const entry = findSourceMap(file)?.findEntry(line - 1, (frame.getColumnNumber() ?? 1) - 1)
  return entry && 'originalSource' in entry ? `${entry.originalSource}:${entry.originalLine + 1}` : `${file}:${line}`
}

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
