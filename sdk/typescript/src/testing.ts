// The test kit. It runs functions on real nodes with skipped time, and works with node:test and Vitest.
import { executionId } from './calls.js'
import { Client, type StartOptions } from './client/client.js'
import type { Execution } from './client/execution.js'
import type { Remedy } from './client/remedies.js'
import type { Fn, Startable, Step } from './declarations.js'
import { type Duration, toMillis } from './duration.js'
import { aliasProblems } from './source-scan.js'
import { explore, type ExploreOptions, type Harness, ignoreEnded, type Injector } from './testing/explore.js'
import type { InlineStep } from './inline-step.js'
import { RepeatWatcher } from './testing/repeats.js'
import { describeStalls, stalledCalls, StallWatcher } from './testing/stalled-calls.js'
import { KitWorkers } from './testing/workers.js'
import { Observer } from './replay/observer.js'
import { requireFeature } from './rpc/features.js'
import { noEnvironment, openSandboxes, type Sandbox } from './testing/sandboxes.js'
import { type ServerProcess, startServer } from './server-process.js'
import { type Declaration, declared, queueOf, type Spec, spec } from './spec.js'
import type { Frozen, JsonObject } from './types.js'
import type { TestHooks } from './worker/dispatcher.js'
import type { StepRun } from './worker/step-run.js'
import type { WorkerOptions } from './worker/worker.js'

export type { ExploreOptions, Outcome } from './testing/explore.js'
export { StepEnvironment, type StepEnvironmentOptions } from './testing/step-environment.js'

/** The context that node:test or Vitest passes to a test. */
export type TestContext =
  { after(cleanUp: () => Promise<void>): void } | { onTestFinished(cleanUp: () => Promise<void>): void }

/** A response of the sandbox's control API. A skip returns the time, and an error has a message. */
type ControlResponse = { time?: string; code?: string; message?: string }

/** A skip has stopped because its execution is stalled. */
class StalledSkip extends Error {}

/** Options of {@link testKit}. The worker options apply to the kit's own worker; `serve: []` disables that worker. */
export interface KitOptions extends Pick<
  WorkerOptions,
  'serve' | 'concurrency' | 'logger' | 'resources' | 'middleware' | 'stepDomain'
> {
  /** Whether workers register the triggers of their functions. The default is false. */
  triggers?: boolean
  /** The number of nodes. The default is 1. */
  nodes?: 1 | 3 | 5
  /** Set it to false to stop replaying each function after every result, which is slow for thousands of calls. */
  checkReplay?: boolean
  /** The server's executable. The default is PAWL_BINARY, or else the server package, or else pawl on the PATH. */
  binary?: string
}

/**
 * Starts a cluster and a worker for one test, and stops them when the test ends.
 *
 * Create your application's clients after the kit. Only handles from the kit, such as `kit.execution(id)`, skip time.
 * Mocks also apply to your application's own workers in the test process.
 *
 * @param test - The context of node:test or Vitest. Without it, call {@link Kit.close} yourself.
 * @throws `Error` if the server cannot start, or if a declaration is invalid.
 */
export async function testKit(test?: TestContext, options: KitOptions = {}): Promise<Kit> {
  const args = ['sandbox', '--skip-time', '--nodes', String(options.nodes ?? 1)]
  const sandbox = await startServer(args, { binary: options.binary, env: { ...process.env, PAWL_NAMESPACE: '' } })
  const { addr, control } = sandbox.ready
  let kit: Kit | undefined
  try {
    kit = new Kit(sandbox, addr, control, options)
    await requireFeature(kit.client.connection, 'skipped_time')
    await kit.advance(0)
  } catch (error) {
    await (kit ? kit.close() : sandbox.stop())
    throw error
  }
  if (test && 'onTestFinished' in test) test.onTestFinished(() => kit.close())
  else test?.after(() => kit.close())
  return kit
}

/**
 * A cluster with a worker. A stalled function fails the test, and so does a replay that makes other calls.
 * A call of a forward-only function fails the test once it is parked or has failed six times; see
 * {@link Kit.waitForStall}. A read of the system clock in a classic function only logs a warning. So does a
 * forward-only function that catches a cancellation and continues without testing for it.
 *
 * @remarks While the kit is open, it is the default cluster of new clients and workers, and of `start` and `run`.
 * Mocks, crashes and replay checks apply to all of its workers in this process. The kit's own worker serves only the
 * declarations that no worker of the application serves. If several kits are open, pass an address or a client.
 */
export class Kit {
  /** A client of the kit's cluster. Its waits do not skip time. */
  readonly client: Client
  private readonly workers: KitWorkers
  private readonly repeats: RepeatWatcher
  private readonly stalls: StallWatcher
  private readonly observer: Observer
  /** The kit's entry in openSandboxes. */
  private readonly entry: Sandbox
  private readonly mocks = new Map<string, Spec['body']>()
  private readonly crashes = new Set<string>()
  /** Problems that no call has thrown yet. */
  private readonly problems: string[] = []
  private background: Promise<unknown> = Promise.resolve()
  /** Set during a run of explore. */
  private injector: Injector<unknown> | undefined
  private readonly exploredKeys: string[] = []
  private closed = false

  /** @internal */
  constructor(
    private readonly sandbox: ServerProcess<unknown>,
    /** The value of PAWL_ADDR for other clients and workers. */
    readonly address: string,
    private readonly control: string,
    private readonly options: KitOptions,
  ) {
    const { serve, concurrency, logger, resources, middleware, stepDomain, triggers = false } = options
    this.client = new Client({ address, ...noEnvironment })
    const workerOptions = { address, serve, concurrency, logger, resources, middleware, stepDomain }
    this.workers = new KitWorkers(this.client, workerOptions, (error) =>
      this.problems.push(`the worker failed: ${error.message}`),
    )
    this.entry = {
      address,
      triggers,
      client: this.client,
      hooks: (crash) => this.hooks(crash),
      join: (worker, queues, application) => this.workers.join(worker, queues, application),
    }
    this.repeats = new RepeatWatcher(this.client, (id, reason) => this.stalled(id, reason))
    this.stalls = new StallWatcher(this.client, (id, reason) => this.stalled(id, reason))
    const warn = (message: string) => (logger ?? console).warn(`pawl: ${message}`)
    this.observer = new Observer({ replays: false, cancellations: true, warn })
    for (const declaration of serve ?? declared()) {
      for (const problem of aliasProblems(declaration[spec])) this.observer.report(declaration.name, problem)
    }
    openSandboxes.add(this.entry)
  }

  /** Starts an execution. The result method of its handle skips time until the execution has ended. */
  async start<In, Out>(
    target: Startable<In, Out>,
    input: NoInfer<In>,
    options?: StartOptions,
  ): Promise<Execution<Out>> {
    await this.workers.ready()
    this.throwProblems()
    return this.skipping(await this.client.start(target, input, options))
  }

  /**
   * Returns a handle for an execution that the application has started. Its result method skips time.
   *
   * @param id - The execution id.
   * @param target - The execution's function. Without it, the result is the stored JSON object.
   */
  execution<Out = JsonObject>(id: string, target?: Startable<never, Out>): Execution<Out> {
    return this.skipping(this.client.execution(id, target))
  }

  /**
   * Starts an execution, skips time until it has ended, and returns its result.
   *
   * @throws `ExecutionFailed` if the execution does not complete.
   * @throws `Error` if a function stalls, waits for a parked call, or waits for something that no timer ends.
   */
  async run<In, Out>(target: Startable<In, Out>, input: NoInfer<In>, options?: StartOptions): Promise<Out> {
    return (await this.start(target, input, options)).result(options)
  }

  /**
   * Skips time, which also advances `pawl.now()`. Timers fire in order, and the workers finish between them.
   *
   * @param duration - The time to skip. 0 only waits until the workers are idle.
   * @throws `Error` if a function stalls.
   */
  async advance(duration: Duration): Promise<void> {
    await this.skip({ by: `${toMillis(duration)}ms` })
    await this.stalls.check()
    this.throwProblems()
  }

  /**
   * Skips time until a call of a forward-only execution, or of a descendant, waits for a fix or an operator. That stall
   * does not fail the test, which can then change a mock, skip more time, or call `retry`, `resolve` or `cancel`.
   *
   * @returns The stalled calls.
   * @throws `Error` if the execution ends or blocks without such a call, or if the function's own code stalls.
   */
  async waitForStall(execution: { readonly id: string }): Promise<[Remedy, ...Remedy[]]> {
    const [first, ...others] = await this.skipToEnd(execution.id)
    if (!first) throw new Error(`execution ${execution.id} has ended without a stalled call`)
    return [first, ...others]
  }

  /**
   * Runs a function without a fault, and then once for each possible crash, cancellation and failure. It
   * returns the number of runs, or throws with the shortest sequence of faults that stalls the function or fails the
   * check. The kit must run no other execution meanwhile. Between runs, it deletes the keyed executions of the last run.
   *
   * In a forward-only function, each step also keeps failing after its effect until it stalls. The kit then retries
   * the execution in one run, and cancels it in another.
   */
  explore<In, Out>(
    target: Startable<In, Out>,
    input: NoInfer<In>,
    options: ExploreOptions<NoInfer<Out>>,
  ): Promise<number> {
    const harness: Harness<Out> = {
      client: this.client,
      logger: this.options.logger ?? console,
      target,
      keyed: this.exploredKeys,
      start: () => this.start(target, input),
      skip: async (millis) => Date.parse((await this.skip({ by: `${millis}ms` })).time ?? ''),
      setInjector: (injector) => (this.injector = injector),
    }
    return explore(harness, options)
  }

  /**
   * Replaces the body of a step on every worker. Middleware, schemas and retries still apply.
   *
   * @param step - A step that this process declares.
   * @param body - The replacement.
   * @returns The list of inputs, which grows with each attempt.
   * @throws `TypeError` for a remote step.
   */
  mock<In, Out, const Mocked extends Frozen<Out>>(
    step: Step<In, Out>,
    body: (input: In) => Mocked | Promise<Mocked>,
  ): In[]
  /** Replaces the closures of an inline step. The replacement gets the `input` of each call. */
  mock<Out, In = JsonObject>(step: InlineStep<Out, unknown>, body: (input: In) => NoInfer<Out | Promise<Out>>): In[]
  /**
   * Replaces the body of a function or a method, also when it runs as a child. The replacement is function code, so it
   * must throw `Terminal` to fail. The returned list has one input for each execution.
   */
  mock<In, Out, const Mocked extends Frozen<Out>>(fn: Fn<In, Out>, body: (input: In) => Mocked | Promise<Mocked>): In[]
  mock<In>(declaration: Declaration, body: (input: In) => unknown): In[] {
    const target = mockTarget(declaration)
    const isStep = target.kind === 'step'
    const inputs: In[] = []
    const executions = new Set<string>()
    this.mocks.set(isStep ? target.name : queueOf(target), (input) => {
      if (isStep || !executions.has(executionId())) inputs.push(input as In)
      if (!isStep) executions.add(executionId())
      return body(input as In)
    })
    return inputs
  }

  /** Crashes the worker that next completes this step, before it reports the result. The worker then restarts. */
  crashAfter(step: Declaration): void {
    this.crashes.add(step.name)
  }

  /** Kills the leader, and resolves when the cluster has elected a new one. */
  async killLeader(): Promise<void> {
    await this.post('failover', {})
  }

  /**
   * Stops the cluster and all of its workers in this process.
   *
   * @throws `Error` if a function has stalled, a requested crash never happened, or no worker could apply a mock.
   */
  async close(): Promise<void> {
    if (this.closed) return
    this.closed = true
    openSandboxes.delete(this.entry)
    this.observer.close()
    await this.background
    await this.workers.close()
    await this.repeats.close()
    await this.stalls.close()
    this.client.close()
    await this.sandbox.stop()
    for (const step of this.crashes) this.problems.push(`the crash after ${step} never happened`)
    for (const queue of this.mocks.keys()) {
      if (this.workers.served.has(queue)) continue
      this.problems.push(
        `the mock of ${queue} cannot apply, because no worker in this process serves it; add it to serve`,
      )
    }
    this.throwProblems()
  }

  private skipping<Out>(execution: Execution<Out>): Execution<Out> {
    const result = execution.result.bind(execution)
    execution.result = async (options) => {
      const calls = await this.skipToEnd(execution.id, options?.signal)
      if (calls.length > 0) throw new Error(`execution ${execution.id} stalled: ${describeStalls(calls)}`)
      return result(options)
    }
    return execution
  }

  /** Skips time until an execution has ended or has stalled calls, and returns those calls. */
  private async skipToEnd(execution: string, signal?: AbortSignal): Promise<Remedy[]> {
    for (;;) {
      try {
        await this.skip({ execution }, signal)
        return []
      } catch (error) {
        if (!(error instanceof StalledSkip)) throw error
        const { forwardOnly } = await this.client.execution(execution).get()
        if (!forwardOnly && (await stalledCalls(this.client, execution)).length === 0) throw error
        // A call stays stalled while the attempt after a retry is running.
        await this.skip({ by: '0ms' }, signal)
        const calls = await this.stalls.acknowledge(execution)
        if (calls.length > 0) return calls
        if ((await this.client.execution(execution).why()).some(({ kind }) => kind === 'stalled')) throw error
      }
    }
  }

  private hooks(restart: () => Promise<string> | undefined): TestHooks {
    const { checkReplay = true } = this.options
    const crash = () => {
      const killed = this.closed ? undefined : restart()
      if (killed) this.track(killed.then((worker) => this.post('crashed', { worker })))
    }
    const stepEnded = (step: string, completed: boolean) => {
      if (completed && this.crashes.delete(step)) crash()
    }
    const runStep = (step: StepRun, body: () => unknown) =>
      this.injector ? this.injector.runStep(step, body, crash) : body()
    const beforeMethod = (name: string) =>
      this.injector?.beforeMethod(name).catch((error: Error) => void this.problems.push(error.message))
    return {
      eagerReplay: checkReplay,
      checkReplay,
      replayClosures: true,
      keepMillis: 0,
      mocks: this.mocks,
      observer: this.observer,
      runStep,
      beforeMethod,
      stepEnded,
      stalled: (id, reason) => this.stalled(id, reason),
    }
  }

  /** Fails the test, and terminates the execution so that every wait for it returns. */
  private stalled(id: string, reason: string): void {
    this.problems.push(`execution ${id} stalled: ${reason}`)
    const execution = this.client.execution(id)
    if (!this.closed) this.track(execution.terminate({ reason: `stalled: ${reason}` }).catch(ignoreEnded))
  }

  private track(work: Promise<unknown>): void {
    this.background = Promise.all([this.background, work.catch((error: Error) => this.problems.push(error.message))])
  }

  private async skip(parameters: Record<string, string>, signal?: AbortSignal): Promise<ControlResponse> {
    await this.workers.ready()
    this.throwProblems()
    try {
      return await this.post('skip', parameters, signal)
    } finally {
      this.throwProblems()
    }
  }

  private async post(path: string, parameters: Record<string, string>, signal?: AbortSignal): Promise<ControlResponse> {
    const response = await fetch(`${this.control}/${path}?${new URLSearchParams(parameters)}`, {
      method: 'POST',
      signal,
    })
    const body = (await response.json()) as ControlResponse
    if (response.ok) return body
    const message = await this.repeats.explain(body.message ?? '')
    throw body.code === 'stalled' ? new StalledSkip(message) : new Error(message)
  }

  private throwProblems(): void {
    if (this.problems.length > 0) throw new Error(this.problems.splice(0).join('\n'))
  }
}

/** Returns the description of a declaration, or throws if it has no body to replace. */
function mockTarget(declaration: Declaration): Spec {
  const target = declaration?.[spec] as Spec | undefined
  if (target?.body) return target
  if (!target) throw new TypeError('mock needs a step or a function; for a task, declare a stand-in with pawl.step')
  const { name, kind, methods, requestTo } = target
  if (methods) throw new TypeError(`${name} is an entity type; mock one of its methods instead`)
  if (requestTo) throw new TypeError(`${name} is a request; mock the function ${requestTo} instead`)
  throw new TypeError(
    `${name} is a remote ${kind}; declare a stand-in with pawl.${kind === 'step' ? 'step' : 'fn'} instead`,
  )
}
