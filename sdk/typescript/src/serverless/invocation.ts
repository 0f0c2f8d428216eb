import { pause } from '../rpc/backoff.js'
import { Worker, type WorkerOptions } from '../worker/worker.js'
import { WakeError } from './request.js'

export const connectMillis = 10_000
export const unreachable =
  'the worker cannot connect to the cluster; check PAWL_ADDR, its token, and that the route supports HTTP/2'
const idleMillis = 2000
const pollMillis = 50
const maxMarginMillis = 5000

// A bundler may give each route its own copy of this module, but an exit ends all of them.
const globals = globalThis as Record<symbol, Set<{ stuck: boolean }> | undefined>
const active = (globals[Symbol.for('pawl.invocations')] ??= new Set())

/** Reports whether the process will exit as soon as its other invocations have drained. */
export function exitIsPending(): boolean {
  return [...active].some(({ stuck }) => stuck)
}

/** A stuck step keeps its lease until the exit, so it cannot run after its retry or its compensation. */
function exitIfAllStuck(): void {
  if (active.size > 0 && [...active].every(({ stuck }) => stuck)) process.exit(1)
}

/** Runs a worker until it is idle or the deadline of its request is near. */
export class Invocation {
  stuck = false
  private readonly drainAt: number
  private readonly interruptAt: number
  private readonly grace: number
  private connected = false
  private ended = false

  /** Takes milliseconds, and throws a WakeError if the step budget leaves no time to accept tasks. */
  constructor(duration: number, stepBudget: number | undefined) {
    const margin = Math.min(duration / 4, maxMarginMillis)
    const usable = duration - margin
    const budget = stepBudget ?? usable / 2
    if (budget <= 0 || usable - budget < 1000) {
      const problem = `a step budget of ${budget / 1000}s does not fit into an invocation of ${duration / 1000}s`
      throw new WakeError(500, `${problem}; raise maxDuration or change stepBudget`)
    }
    this.interruptAt = performance.now() + usable
    this.drainAt = this.interruptAt - budget
    this.grace = margin * 0.75
  }

  /** Returns the worker's progress once no step is running. It ends the process if a step does not stop. */
  async run(options: WorkerOptions, disconnected: () => boolean): Promise<number> {
    // The invocation decides when to interrupt steps, so the worker's own timeout must never pass.
    // Concurrent invocations cannot share a port, so the worker has no health endpoint.
    const worker = new Worker({ ...options, drainTimeout: '20 days', healthAddress: '' })
    const markEnded = () => (this.ended = true)
    void worker.stopped.then(markEnded, markEnded)
    void worker.ready.then(() => (this.connected = true))
    active.add(this)
    await this.serve(worker, disconnected)
    const { connected } = this // ready also resolves when the worker stops.
    void worker.stop()
    await this.drain(worker)
    const { ended } = this
    await worker.kill().finally(() => {
      active.delete(this)
      exitIfAllStuck() // The response would let the platform freeze the process.
    })
    if (!connected) throw new WakeError(503, unreachable)
    if (!ended) throw new WakeError(503, 'the cluster did not acknowledge the last results before the deadline')
    return worker.dispatcher.progress
  }

  private async serve(worker: Worker, disconnected: () => boolean): Promise<void> {
    let idleAt = performance.now() + connectMillis
    for (let seen; !this.ended && !disconnected() && !exitIsPending(); await pause(pollMillis)) {
      const now = performance.now()
      const { progress, idle } = worker.dispatcher
      if (this.connected && progress !== seen) [seen, idleAt] = [progress, now + idleMillis]
      if (now >= this.drainAt || (now >= idleAt && idle)) return
    }
  }

  private async drain({ dispatcher }: Worker): Promise<void> {
    const steps = dispatcher.runningSteps
    for (let giveUpAt; steps.size > 0 || !this.ended; await pause(pollMillis)) {
      const now = performance.now()
      if (now < this.interruptAt) continue
      giveUpAt ??= now + this.grace
      for (const step of steps) step.expire()
      if (this.stuck && steps.size === 0) {
        this.stuck = false // The step has ended after all, and must report.
        giveUpAt = now + this.grace
      } else if (now >= giveUpAt) {
        if (steps.size === 0) return
        const names = [...steps].map(({ task }) => task.type).join(', ')
        if (!this.stuck)
          dispatcher.warn(
            `steps did not stop at the end of the invocation; the process must exit: ${names}. ` +
              "Save checkpoints in long steps, or raise stepBudget, maxDuration and the platform's timeout",
          )
        this.stuck = true
        exitIfAllStuck()
      }
    }
  }
}
