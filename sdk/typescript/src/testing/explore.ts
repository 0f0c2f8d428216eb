// Fault exploration for the test kit: a breadth-first search over sequences of injected faults.
import { createHash } from 'node:crypto'
import type { Client } from '../client/client.js'
import { type Execution, ExecutionFailed } from '../client/execution.js'
import { toDate } from '../client/info.js'
import type { Startable } from '../declarations.js'
import { Failure, messageOf, Snooze, Terminal } from '../errors.js'
import type { Task } from '../gen/task_pb.js'
import type { Logger } from '../log.js'
import { pause } from '../rpc/backoff.js'
import { PawlError } from '../rpc/error.js'
import { isForwardOnly, spec } from '../spec.js'
import type { StepRun } from '../worker/step-run.js'
import { stalledCalls } from './stalled-calls.js'

/** Keeps an exploration within a few minutes. */
const defaultMaxRuns = 1000
/** Limits the real time of one run. It equals the sandbox's limit for a skip. */
const runMillis = 30_000
/** Limits the runs of one sequence. Its faults may need a particular order of parallel steps. */
const maxTries = 30
/** The growth of the maximum delay of a step with each repetition of a sequence. */
const jitterMillis = 10
/** Lengthens the delay of one step, so that it loses a race even on a busy machine. */
const slowStepFactor = 5
/** Real time can end a shorter wait before a fault takes effect. */
const shortTimerMillis = 500
/** A slow step ends this long after its timer, so that the function sees the timer first. */
const timerMarginMillis = 2000

/** The name of a fault is its kind followed by the reference name of a call. */
const faultKinds = ['crash after', 'cancel during', 'fail before', 'fail after'] as const
/** In a forward-only execution, a step has its effect and then fails until it stalls. It is then retried or canceled. */
type OutageKind = 'outage after' | 'cancel stalled'
type FaultKind = (typeof faultKinds)[number] | 'timeout during' | 'retry after' | OutageKind

/** The result of one run of explore. */
export interface Outcome<Out> {
  /** The execution of this run, which has ended. */
  execution: Execution<Out>
  /** The result, if the execution has completed. */
  output?: Out
  /** Undefined if the execution has completed. */
  error?: ExecutionFailed
  /** The faults that were injected, such as "crash after charge". */
  faults: string[]
}

/** Options of {@link Kit.explore}. */
export interface ExploreOptions<Out> {
  /** Runs after each execution. It throws or returns false if the effects are wrong, and may be async. */
  check: (outcome: Outcome<Out>) => unknown
  /** Runs before each execution, and may be async. Use it to reset the services that the steps call. */
  setup?: () => unknown
  /** The payloads for each signal name. Each wait gets the next one, or times out if none is left. */
  signals?: Readonly<Record<string, readonly unknown[]>>
  /** The payloads for each request name, such as `add_item`. They are used like those of `signals`. */
  requests?: Readonly<Record<string, readonly unknown[]>>
  /** The bodies for the callbacks, in order. A callback times out if none is left. */
  callbacks?: readonly unknown[]
  /** The maximum number of faults in one run. The default is 1. */
  depth?: number
  /** The test fails if it needs more runs. The default is 1,000. Runs with a timeout or a retry do not count. */
  maxRuns?: number
  /** Runs only this sequence. Copy it from the message of a failed test. */
  faults?: readonly string[]
  /** Adds the timeouts and retries, which a strict or forward-only function always gets. */
  allFaults?: boolean
}

/** The operations of the test kit that an exploration uses. */
export interface Harness<Out> {
  client: Client
  logger: Logger
  target: Startable<never, Out>
  /** The executions with an idempotency key that the last run of any exploration has started. */
  keyed: string[]
  start(): Promise<Execution<Out>>
  /** Advances the clock, waits until the worker is idle, and returns the cluster time in milliseconds. */
  skip(millis: number): Promise<number>
  /** Makes the worker run all steps through the injector, or directly if there is none. */
  setInjector(injector?: Injector<Out>): void
}

/** Runs and checks each sequence of faults, shortest first, and returns the number of runs. */
export async function explore<Out>(harness: Harness<Out>, options: ExploreOptions<Out>): Promise<number> {
  const { depth = 1, maxRuns = defaultMaxRuns, faults: only } = options
  if (!(depth >= 1 && maxRuns >= 1))
    throw new TypeError(`depth is ${depth} and maxRuns is ${maxRuns}; both must be at least 1`)
  const queue = [only ?? []]
  // The default sequences are those of release 0.4. Its checks expect no timeouts or retries, and may count the runs
  // for short waits.
  const allFaults = options.allFaults || harness.target[spec]?.strict
  const shortWaits = new Set<string>()
  let runs = 0
  for (const [index, faults] of queue.entries()) {
    const counts = only || !faults.some((name) => /^(timeout during|retry after) /.test(name))
    if (counts && ++runs > maxRuns)
      throw new Error(`explore: ${maxRuns} runs have passed, but more are needed; raise maxRuns or lower depth`)
    const optional = faults.some((name) => shortWaits.has(name))
    let injector: Injector<Out>
    let tries = 0
    let calls: string[] = [] // of the first run
    do {
      await freeKeys(harness)
      const slow = calls.length > 1 ? calls[Math.floor(tries / 2) % calls.length] : undefined
      injector = await runAndCheck(harness, faults, options, tries, slow)
      if (tries === 0) calls = [...injector.visits.keys()].sort()
    } while (injector.injected.length < faults.length && !optional && ++tries < maxTries)
    if (injector.injected.length < faults.length) {
      const problem = `explore: of the faults ${JSON.stringify(faults)}, only ${JSON.stringify(injector.injected)} occurred`
      const advice = 'check their names, reset all state in setup, and mock random choices'
      if (!optional) throw new Error(`${problem} in the last of ${maxTries} tries; ${advice}`)
      harness.logger.warn(`${problem}, because a wait is too short`)
    } else if (!only && counts) {
      const last = faults.at(-1)
      const timeouts = new Set(injector.candidates.filter((name) => name.startsWith('timeout during')))
      if (!allFaults) {
        for (const name of injector.shortWaits) shortWaits.add(name)
        if (!last && timeouts.size > 0)
          harness.logger.warn('explore: a step can outlast its timer; set allFaults to test that')
      } else if (last?.startsWith('fail after') && (await injector.canRetry())) {
        queue.splice(index + 1, 0, faults.with(-1, last.replace('fail', 'retry')))
      }
      const omitted = allFaults ? injector.shortWaits : timeouts
      for (const name of injector.candidates)
        if (faults.length < depth && !omitted.has(name)) queue.push([...faults, name])
    }
  }
  return runs
}

/** Deletes the keyed executions of the last run. The next run would otherwise join them, and skip their faults. */
async function freeKeys<Out>({ client, keyed }: Harness<Out>): Promise<void> {
  const errors = await client.bulk('delete', keyed.splice(0), { force: true })
  for (const error of errors.values()) if (error.code !== 'not_found') throw error
}

async function runAndCheck<Out>(
  harness: Harness<Out>,
  faults: readonly string[],
  options: ExploreOptions<Out>,
  tries: number,
  slow: string | undefined,
) {
  const { setup, check } = options
  const injector = new Injector(harness, faults, scriptOf(options), options.depth ?? 1, tries, slow)
  try {
    await setup?.()
    if ((await check(await injector.run())) === false) throw new Error('check returned false')
    return injector
  } catch (cause) {
    const list = JSON.stringify(faults)
    const run = faults.length ? `the shortest failing sequence is faults: ${list}` : 'the run without a fault failed'
    throw new Error(`explore: ${run}\n${messageOf(cause)}`, { cause })
  }
}

/** Returns a copy of the scripted payloads, by the path of their option. */
function scriptOf<Out>({ signals = {}, requests = {}, callbacks = [] }: ExploreOptions<Out>): Map<string, unknown[]> {
  const script = new Map<string, unknown[]>()
  const add = (path: string, payloads: readonly unknown[]) => {
    if (!Array.isArray(payloads)) throw new TypeError(`${path} is not an array; pass one payload for each wait`)
    script.set(path, [...payloads])
  }
  for (const [name, payloads] of Object.entries(signals)) add(`signals.${name}`, payloads)
  for (const [name, payloads] of Object.entries(requests)) add(`requests.${name}`, payloads)
  add('callbacks', callbacks)
  return script
}

/** Returns the path of the option that has the payloads for a task, or undefined if the task is not a wait. */
function scriptPath({ kind, name }: Task): string | undefined {
  if (kind === 'WAIT' || kind === '$signal') return `signals.${name}`
  if (kind === '$receive') return `requests.${name}`
  return kind === '$callback' ? 'callbacks' : undefined
}

/** Injects the faults of one run, and collects the faults that could follow them. */
export class Injector<Out> {
  readonly injected: string[] = []
  readonly candidates: string[] = []
  /** The candidates at waits that may end before the kit sees them. */
  readonly shortWaits = new Set<string>()
  /** The outcomes of the attempts that wait for a timer, by task id. */
  private readonly delayed = new Map<string, Promise<unknown>>()
  /** The calls that keep failing, by idempotency key and reference name. */
  private readonly outages = new Map<string, OutageKind>()
  /** The number of times that the run has resumed parked calls. */
  private resumes = 0
  /** A "retry after" fault has failed a step, and the execution has not been retried yet. */
  private retryDue = false
  readonly visits = new Map<string, number>()
  private readonly visitedWaits = new Set<string>()
  /** A promise, because a step can start before the start request returns. */
  private root: Promise<Execution<Out>> | undefined
  private runningSteps = 0

  constructor(
    private readonly harness: Harness<Out>,
    private readonly planned: readonly string[],
    private readonly script: Map<string, unknown[]>,
    private readonly depth: number,
    /** The number of earlier runs of this sequence. */
    private readonly tries: number,
    /** The reference name of the call to delay most. */
    private readonly slow: string | undefined,
  ) {}

  /** Starts an execution, and returns when it and its steps have ended. */
  async run(): Promise<Outcome<Out>> {
    const deadline = performance.now() + runMillis
    this.harness.setInjector(this)
    try {
      const execution = await (this.root = this.harness.start())
      let result = await this.finish(execution, deadline)
      while (this.retryDue && (await this.canRetry())) {
        this.retryDue = false
        await execution.retry({ reason: 'explore has injected a failure' })
        result = await this.finish(execution, deadline)
      }
      if (this.retryDue)
        this.injected.splice(
          this.injected.findLastIndex((name) => name.startsWith('retry after')),
          1,
        )
      // The steps of a crashed worker can outlive their leases.
      while (this.runningSteps > 0) {
        if (performance.now() > deadline) throw new Error(`a step is still running after ${runMillis / 1000} s`)
        await pause(1)
      }
      await this.findKeyed(execution)
      return { execution, ...result, faults: [...this.injected] }
    } finally {
      this.harness.setInjector()
    }
  }

  /** Reports whether the execution has failed, and can be retried without a confirmation. */
  async canRetry(): Promise<boolean> {
    if (isForwardOnly(this.harness.target[spec])) return false
    const execution = await this.root
    try {
      return (await execution?.get())?.status === 'FAILED' && !(await execution?.planRetry())?.needsConfirmation
    } catch (error) {
      if (error instanceof PawlError && /^(conflict|nothing_to_retry|not_found|unimplemented)$/.test(error.code))
        return false
      throw error
    }
  }

  /** Runs one attempt with its fault. crash kills the worker of the attempt. */
  async runStep(step: StepRun, body: () => unknown, crash: () => void): Promise<unknown> {
    const { taskId, ref, idempotencyKey } = step.task
    if (this.outages.has(`${idempotencyKey} ${ref}`)) throw outageError()
    const delayed = this.delayed.get(taskId)
    if (this.delayed.delete(taskId)) return delayed
    let kind: FaultKind | undefined
    this.runningSteps++
    try {
      const { task } = await this.harness.client.api.tasks.get({ taskId })
      const delay = task?.compensation ? undefined : await this.timeUntilTimer(step)
      const kinds: FaultKind[] = task?.compensation ? ['crash after'] : [...faultKinds, 'retry after']
      if (step.forwardOnly) kinds.push('outage after')
      if (step.forwardOnly && !task?.compensation) kinds.push('cancel stalled')
      kind = this.visit(ref, (delay ?? 0) < shortTimerMillis ? kinds : [...kinds, 'timeout during'])
      if (this.tries > 0) await pause(this.jitter(ref, kind !== undefined))
      this.retryDue ||= kind === 'retry after'
      if (kind === 'cancel during') await this.cancel()
      if (!kind || kind === 'cancel during' || kind === 'crash after') return await body()
      const outcome = Promise.resolve().then(kind === 'fail before' ? undefined : body)
      await Promise.allSettled([outcome])
      if (kind === 'timeout during') {
        // The cluster skips no time while a task is leased, so the attempt gives up its lease until after the timer.
        this.delayed.set(taskId, outcome)
        throw new Snooze((delay ?? 0) + timerMarginMillis)
      }
      if (kind === 'outage after' || kind === 'cancel stalled') {
        this.outages.set(`${idempotencyKey} ${ref}`, kind)
        throw outageError()
      }
      throw new Terminal('explore has injected this failure', { type: 'InjectedFault' })
    } finally {
      this.runningSteps--
      if (kind === 'crash after') crash()
    }
  }

  /** Injects a cancellation while a method holds its lock. A method without steps has no other point for a fault. */
  async beforeMethod(name: string): Promise<void> {
    if (this.visit(name, ['cancel during'])) await this.cancel()
  }

  /**
   * Returns the delay of a step in a repeated run that still lacks a fault. Odd tries delay the earlier faults, which may
   * prevent a parallel call. Even tries delay each step in turn, and the others briefly, to change a race's winner.
   */
  private jitter(ref: string, hasFault: boolean): number {
    if (this.injected.length === this.planned.length) return 0
    const random =
      createHash('sha256')
        .update(JSON.stringify([this.tries, ...this.visits]))
        .digest()
        .readUInt8() / 255
    const factor = ref === this.slow ? slowStepFactor : random ** 4
    return this.tries * jitterMillis * (this.tries % 2 ? Number(hasFault) : factor)
  }

  /** Returns the milliseconds until the step's timeout or the next timer of the run, if the run needs to know them. */
  private async timeUntilTimer({ task, target, now }: StepRun): Promise<number | undefined> {
    const collects = this.planned.length < this.depth && this.injected.length === this.planned.length
    if (!collects && !this.planned.some((name) => name.startsWith('timeout during'))) return undefined
    const { executions } = this.harness.client.api
    const { timeoutSeconds, totalTimeoutSeconds } = target.defaults ?? {}
    const delays = [timeoutSeconds, totalTimeoutSeconds].flatMap((seconds) => (seconds ? 1000 * seconds : []))
    for (const id of new Set([task.executionId, (await this.root)?.id ?? task.executionId])) {
      for (const { kind, until } of (await executions.explain({ id })).reasons) {
        if (until && /^(timer|signal|request|callback_url)$/.test(kind)) delays.push(Number(toDate(until)) - now())
      }
    }
    return delays.length > 0 ? Math.max(0, Math.min(...delays)) : undefined
  }

  private async findKeyed(root: Execution<Out>): Promise<void> {
    const start = Number((await root.get()).created)
    for await (const { id, key } of this.harness.client.search(`startTime > ${start - 1}`))
      if (key) this.harness.keyed.push(id)
  }

  /** Acts as the operator of a stalled forward-only call, once for each injected fault. It reports whether it did. */
  private async resolveStall(id: string): Promise<boolean> {
    if (this.resumes >= this.injected.length) return false
    const [stall] = await stalledCalls(this.harness.client, id)
    if (!stall) return false
    this.resumes++
    const { executionId, call, callId, idempotencyKey, actions } = stall
    const outage = `${idempotencyKey} ${call}`
    if (this.outages.get(outage) === 'cancel stalled') {
      this.outages.set(outage, 'outage after')
      this.resumes-- // A shielded call still needs its retry.
      await this.cancel()
    } else {
      this.outages.delete(outage)
      const resolution = actions.includes('again') ? 'again' : { error: '' }
      await this.harness.client.execution(executionId).resolve(callId, resolution).catch(ignoreEnded)
    }
    return true
  }

  /** Resumes the parked calls once for each injected fault, and reports whether it did. */
  private async resumeParked(tasks: Task[]): Promise<boolean> {
    const parked = tasks.filter((task) => task.parked && !task.mayRepeat)
    if (parked.length === 0 || this.resumes++ >= this.injected.length) return false
    for (const { executionId, ref } of parked)
      await this.harness.client.resumeParked({ execution: executionId, call: ref })
    return true
  }

  /** Returns the kind of fault to inject into a call, if any. */
  private visit(ref: string, kinds: readonly FaultKind[], short = false): FaultKind | undefined {
    // Retries and children repeat reference names, so later visits get a number.
    const visits = (this.visits.get(ref) ?? 0) + 1
    this.visits.set(ref, visits)
    const name = (kind: FaultKind) => (visits > 1 ? `${kind} ${ref} #${visits}` : `${kind} ${ref}`)
    if (this.injected.length === this.planned.length) {
      // A retry becomes a candidate only after the same failure has ended a run.
      this.candidates.push(...kinds.filter((kind) => kind !== 'retry after').map(name))
      if (short) this.shortWaits.add(name('cancel during'))
    }
    const kind = kinds.find((kind) => this.planned.includes(name(kind)))
    if (kind) this.injected.push(name(kind))
    return kind
  }

  private async finish(execution: Execution<Out>, deadline: number): Promise<Pick<Outcome<Out>, 'output' | 'error'>> {
    try {
      await this.skipTimers(execution.id, deadline)
      return { output: await execution.result() }
    } catch (error) {
      if (error instanceof ExecutionFailed) return { error }
      // An open execution would disturb later runs.
      await execution.terminate({ reason: 'explore has failed' }).catch(ignoreEnded)
      throw error
    }
  }

  /** Skips one timer at a time, so that every wait is visited, until the execution ends, stalls or blocks. */
  private async skipTimers(id: string, deadline: number): Promise<void> {
    let previous = '[]'
    let delay = 0
    while (performance.now() < deadline) {
      const now = await this.harness.skip(delay)
      delay = 0
      if (await this.resolveStall(id)) continue
      const tasks = await this.openTasks(id)
      if ((await this.resumeParked(tasks)) || (await this.visitWaits(tasks))) continue
      const family = [id, ...tasks.flatMap((task) => task.childId || [])]
      const reasons = (await Promise.all(family.map((id) => this.harness.client.api.executions.explain({ id }))))
        .flatMap((response) => response.reasons)
        .map(({ kind, ref, until }) => ({ kind, ref, until: toDate(until)?.getTime() }))
      const timers = reasons.flatMap((reason) => reason.until ?? [])
      // Read twice, because a short timer can fire in real time between the requests.
      const current = JSON.stringify(reasons)
      if (current !== previous) previous = current
      else if (timers.length === 0 || reasons.some((reason) => reason.kind === 'stalled')) return
      else delay = Math.max(0, Math.min(...timers) - now)
    }
    throw new Error(`execution ${id} is still open after ${runMillis / 1000} s`)
  }

  private async openTasks(executionId: string): Promise<Task[]> {
    const { executions } = this.harness.client.api
    const open: Task[] = []
    for (let firstSerial = 1; firstSerial > 0;) {
      const page = await executions.get({ executionId, tasks: true, pageBySize: true, firstSerial })
      for (const task of page.tasks)
        if (!task.ended) open.push(task, ...(task.childId ? await this.openTasks(task.childId) : []))
      firstSerial = page.nextSerial
    }
    return open
  }

  /** Cancels the run or sends a payload at the first wait that requires it, and reports whether it did. */
  private async visitWaits(tasks: Task[]): Promise<boolean> {
    for (const task of tasks) {
      const { id, ref } = task
      const path = scriptPath(task)
      if (!path) continue
      const short = task.due && Number(toDate(task.due)) - Number(toDate(task.scheduled)) < shortTimerMillis
      const cancels = !this.visitedWaits.has(id) && this.visit(ref, ['cancel during'], short)
      this.visitedWaits.add(id)
      const payloads = this.script.get(path) ?? []
      if (!cancels && payloads.length === 0) continue
      if (cancels) await this.cancel()
      else await this.send(task, payloads.shift()).catch(ignoreEnded)
      return true
    }
    return false
  }

  private async send({ executionId: id, kind, ref, name }: Task, payload: unknown): Promise<void> {
    const { client, target } = this.harness
    const execution = client.execution(id, target)
    if (kind === '$receive') await client.start(`${(await execution.get()).definition}.${name}`, { id, payload })
    else await execution.signal(kind === '$callback' ? ref : name, payload)
  }

  private async cancel(): Promise<void> {
    await (await this.root)?.cancel({ reason: 'explore has injected this cancellation' }).catch(ignoreEnded)
  }
}

function outageError(): Failure {
  return new Failure('explore has injected this outage', { type: 'InjectedFault' })
}

/** Rethrows the error of a request, unless its execution has already ended. */
export function ignoreEnded(error: unknown): void {
  if (!(error instanceof PawlError && error.code === 'conflict')) throw error
}
