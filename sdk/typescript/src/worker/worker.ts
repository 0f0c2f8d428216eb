import { inspect } from 'node:util'
import { hostname } from 'node:os'
import { type Deployment, resolveBuild } from '../build.js'
import { type Duration, toMillis } from '../duration.js'
import { type Logger, warnOnce } from '../log.js'
import { type ProvidedResource, resourceValues } from '../resources.js'
import { PawlError } from '../rpc/error.js'
import type { ConnectionOptions } from '../rpc/settings.js'
import { requireNode } from '../runtime.js'
import { warnOfSources } from '../source-scan.js'
import { findSandbox, type Sandbox, settingsFor } from '../testing/sandboxes.js'
import { Catalog, type Declaration } from '../spec.js'
import { warnOfClosedTools } from '../tool.js'
import type { StepRegistration, WorkStreamConfig } from '../work-stream/messages.js'
import { type Dispatcher, type DispatcherOptions, maxLeases, type TestHooks } from './dispatcher.js'
import type { Stall } from './function-run.js'
import { resolveHealthAddress, serveHealth } from './health.js'
import type { Middleware } from './middleware.js'
import { WorkerSession } from './session.js'

/** How long a worker waits for the answers to its last reports, after the drain timeout. */
const lastReportsMillis = 5000

/** Options of {@link serve} and {@link Worker}. */
export interface WorkerOptions extends ConnectionOptions {
  /** The steps, functions and entity types to serve. The default is all that the process has declared. */
  serve?: readonly Declaration[]
  /** The number of steps that run at once, from 1 to 1,000. The default is 64. A waiting function uses no slot. */
  concurrency?: number
  /** The name in the console. The default is the host name and the process id. */
  name?: string
  /** The task domain whose queues the worker serves. The default is none. */
  domain?: string
  /**
   * An additional domain in which the worker serves its steps, such as its host name. A step can return
   * `attempt().stepDomain`, so that the function can run later steps on the same host. The default is none.
   */
  stepDomain?: string
  /**
   * The name of the application, such as `shop`, a pinned build, such as `shop/4f2a`, or an empty string for neither.
   * A name keeps the application's own steps and entities on its workers, and pins nothing. With a build, an execution
   * and its steps stay on that build, which gets new executions after `pawl build promote`.
   *
   * The default is `PAWL_BUILD`. `PAWL_BUILD=shop/4f2a` also overrides the name `shop`. A test kit ignores the variable.
   */
  build?: string
  /**
   * The `HOST:PORT` or `:PORT` at which the worker answers HTTP probes, or an empty string for none. `/readyz` passes
   * while the worker is registered and connected. `/livez` times out while the event loop is blocked, and never fails
   * because of the cluster. The default is `PAWL_HEALTH_ADDR`, except in a test kit. Serverless handlers ignore it.
   */
  healthAddress?: string
  /** How long running steps may take after a shutdown has begun. The default is 10 seconds. */
  drainTimeout?: Duration
  /**
   * The time after which the tasks of a dead worker are retried, from 1 second to 1 hour. The default is 10 to 15
   * seconds.
   */
  leaseTime?: Duration
  /** Receives the SDK's warnings and the lines of `log`. The default is the console. */
  logger?: Logger
  /** The values of the resources that steps use, such as `[db.provide(pool)]`. The worker does not close them. */
  resources?: readonly ProvidedResource[]
  /** Functions that wrap each attempt of a step. The first one is the outermost. */
  middleware?: readonly Middleware[]
  /** Called each time that a function stalls on this worker. It may be async. Its errors are logged and ignored. */
  onStall?: (stall: Stall) => unknown
  /** Shuts the worker down gracefully. */
  signal?: AbortSignal
  /** Options for tests. Prefer the test kit, which sets them. */
  hooks?: TestHooks
  /** @internal A test kit's own worker may lack resources, because mocks or the application's workers replace it. */
  ownedByKit?: boolean
}

/** Runs steps and functions until it is stopped. Unlike serve, it does not handle process signals. */
export class Worker {
  /** Resolves when the functions are registered and the worker has connected, or when it has stopped. */
  readonly ready: Promise<void>
  /** Resolves after a shutdown. It rejects if the worker cannot continue, for example with a refused token. */
  readonly stopped: Promise<void>
  private session: WorkerSession
  private readonly catalog: Catalog
  private readonly config: WorkStreamConfig
  private readonly options: DispatcherOptions
  private readonly sandbox: Sandbox | undefined
  private readonly drainMillis: number
  private readonly timers: NodeJS.Timeout[] = []
  private finish!: (error?: Error) => void
  private ended = false

  /**
   * Starts the worker in the background. Await or catch {@link Worker.stopped}.
   *
   * @throws `TypeError` if an option is invalid, a name is declared twice, or a method's resource is missing.
   * @throws `Error` if the worker serves functions and the runtime is not Node.js.
   */
  constructor(options: WorkerOptions = {}) {
    const { signal, ownedByKit } = options
    this.options = dispatcherOptions(options)
    this.drainMillis = Math.min(toMillis(options.drainTimeout ?? '10s'), 2 ** 31 - 1 - lastReportsMillis)
    this.catalog = new Catalog(options.serve)
    if (this.catalog.functions.length > 0) requireNode('a worker for durable functions')
    if (!ownedByKit) this.catalog.checkMethods(this.options.resources)
    this.sandbox = findSandbox(options.address)
    const deployment = resolveBuild(options, Boolean(ownedByKit || this.sandbox))
    const healthAddress = resolveHealthAddress(options.healthAddress, Boolean(ownedByKit || this.sandbox))
    this.config = workStreamConfig({ ...options, ...deployment }, this.catalog, this.sandbox?.triggers ?? true)
    warnOfClosedTools(this.catalog.toolsClosedByDefault, this.options.logger)
    if (!ownedByKit) warnOfRemoteDeclarations(this.config.registration.steps, this.options.logger)
    if (!this.sandbox) warnOfSources(this.catalog.functions, this.options.logger) // A kit observes the running code.
    this.session = this.startSession()
    this.ready = this.connected()
    const failed = (error: Error) => this.finish(error)
    const health = healthAddress && serveHealth(healthAddress, () => this.readinessProblem(), failed)

    const stop = () => void this.stop().catch(() => {}) // The owner gets the error from stopped.
    this.stopped = new Promise((resolve, reject) => {
      this.finish = (error) => {
        if (this.ended) return
        this.ended = true
        for (const timer of this.timers) clearTimeout(timer)
        signal?.removeEventListener('abort', stop)
        health?.close().closeAllConnections()
        void this.session.close().then(() => (error ? reject(error) : resolve()))
      }
    })
    if (!ownedByKit) this.sandbox?.join(this, this.config.queues, deployment.application)
    if (signal?.aborted) stop()
    else signal?.addEventListener('abort', stop)
  }

  /**
   * Takes no more tasks, suspends the functions, and lets running steps finish within the drain timeout.
   *
   * @throws `Error` if steps are still running or reports are unacknowledged 5 seconds after that timeout.
   */
  stop(): Promise<void> {
    if (this.ended || this.timers.length > 0) return this.stopped
    const giveUp = () => this.finish(new Error('the worker stopped with running steps or unacknowledged reports'))
    this.timers.push(
      setTimeout(() => this.session.dispatcher.interrupt(), this.drainMillis),
      setTimeout(giveUp, this.drainMillis + lastReportsMillis),
    )
    this.session.dispatcher.leave()
    return this.stopped
  }

  /** Stops like a crashed process: it sends nothing more, and its leases expire. */
  kill(): Promise<void> {
    this.finish()
    return this.stopped
  }

  /** @internal The dispatcher of the current session. */
  get dispatcher(): Dispatcher {
    return this.session.dispatcher
  }

  /** @internal Waits until the current session is ready, even if it is replaced meanwhile. */
  async connected(): Promise<void> {
    for (let session; session !== this.session;) await (session = this.session).ready
  }

  private readinessProblem(): string {
    if (this.timers.length > 0) return 'the worker is shutting down'
    return this.session.connected ? '' : 'the worker is not connected to the cluster'
  }

  private startSession(): WorkerSession {
    const crash = () => (this.ended || this.session !== session ? undefined : this.restart().then(() => session.name))
    const hooks = { ...this.sandbox?.hooks(crash), ...this.options.hooks }
    const session: WorkerSession = new WorkerSession(this.config, this.catalog, { ...this.options, hooks }, (error) => {
      if (!(error instanceof PawlError && error.code === 'cluster_replaced')) return this.finish(error)
      this.options.logger.warn(
        'pawl: the development server has restarted with new data; the worker abandons its tasks and registers again',
      )
      void this.restart()
    })
    return session
  }

  /** Replaces the session, or completes a shutdown that has begun. It resolves when the old session is closed. */
  private restart(): Promise<void> {
    const closed = this.session.close()
    this.config.wasConnected ||= this.session.wasConnected
    try {
      if (this.timers.length > 0) this.finish()
      else this.session = this.startSession()
    } catch (error) {
      this.finish(error as Error)
    }
    return closed
  }
}

function dispatcherOptions(options: WorkerOptions): DispatcherOptions {
  const { concurrency = 64, logger = console, hooks = {}, middleware = [], onStall, stepDomain } = options
  if (!Number.isInteger(concurrency) || concurrency < 1 || concurrency > maxLeases) {
    throw new TypeError(`concurrency is ${inspect(concurrency)}, but must be an integer from 1 to ${maxLeases}`)
  }
  if (!Array.isArray(middleware) || !middleware.every((entry) => typeof entry === 'function')) {
    throw new TypeError('middleware must be an array of functions such as (attempt, next) => next()')
  }
  if (onStall !== undefined && typeof onStall !== 'function') throw new TypeError('onStall must be a function')
  if (stepDomain !== undefined && (typeof stepDomain !== 'string' || stepDomain.includes(':'))) {
    throw new TypeError(`stepDomain is ${inspect(stepDomain)}, but must be a string without a colon`)
  }
  return { concurrency, logger, hooks, middleware, onStall, stepDomain, resources: resourceValues(options.resources) }
}

function warnOfRemoteDeclarations(steps: readonly StepRegistration[], logger: Logger): void {
  const names = steps.flatMap(({ name, alsoRemote }) => (alsoRemote ? name : [])).sort()
  if (names.length === 0) return
  warnOnce(
    logger,
    `this program both serves and declares as remote: ${names.join(', ')}; a remote call of such a step runs this ` +
      "program's own code, so rename or remove the own step if the call is meant for another service",
  )
}

function workStreamConfig(options: WorkerOptions & Deployment, catalog: Catalog, triggers: boolean): WorkStreamConfig {
  const { name = `${hostname()}:${process.pid}`, build, application, leaseTime } = options
  const domain = build || options.domain
  const stepDomain = build && options.stepDomain ? `${build}@${options.stepDomain}` : options.stepDomain
  const leaseMillis = toMillis(leaseTime ?? '15s')
  if (leaseMillis < 1000 || leaseMillis > 3_600_000) {
    throw new TypeError(`leaseTime is ${leaseTime}, but must be from 1 second to 1 hour`)
  }
  const registration = {
    ...catalog.registration(triggers),
    build,
    application,
    domain: options.domain,
    hasStepDomain: Boolean(stepDomain),
  }
  const queues = [...catalog.queues.keys()].map((queue) => (domain ? `${domain}:${queue}` : queue))
  if (stepDomain && stepDomain !== domain)
    queues.push(...registration.steps.map((step) => `${stepDomain}:${step.name}`))
  return {
    settings: settingsFor(options),
    name,
    queues,
    sharedSteps: [...catalog.queues].filter(([, target]) => target.shared).map(([step]) => step),
    registration,
    leaseMillis,
    leaseOverrides: leaseTime !== undefined,
  }
}

/**
 * Serves steps and functions until the process receives SIGTERM or SIGINT, or options.signal is aborted. It resolves
 * after a graceful shutdown. A second signal ends the process at once.
 *
 * @throws `TypeError` if an option or a declaration is invalid.
 * @throws {@link PawlError} if the worker cannot continue, for example because its token or a trigger is refused.
 */
export async function serve(options: WorkerOptions = {}): Promise<void> {
  const worker = new Worker(options)
  const unlisten = () => process.off('SIGTERM', stop).off('SIGINT', stop)
  const stop = () => {
    unlisten()
    worker.stop().catch(() => {}) // serve throws the error.
  }
  process.on('SIGTERM', stop).on('SIGINT', stop)
  try {
    await worker.stopped
  } finally {
    unlisten()
  }
}
