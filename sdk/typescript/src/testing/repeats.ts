// Finds the possible repeats that a test ignores. No worker reports them, so a wait could otherwise never return.
import type { Client } from '../client/client.js'
import type { Task } from '../gen/task_pb.js'

/** The minimum real time that a test has to resolve a possible repeat. */
const graceMillis = 5000
const advice = 'In a test, use client.resumeAsNewWork or client.completeAsSameWork.'

/** Calls onStall for each ignored possible repeat. */
export class RepeatWatcher {
  /** Both sets hold task ids. */
  private readonly seen = new Set<string>()
  private readonly reported = new Set<string>()
  private readonly timer = setInterval(() => void this.poll(), graceMillis).unref()

  constructor(
    private readonly client: Client,
    private readonly onStall: (execution: string, reason: string) => void,
  ) {}

  /** Adds advice to the message of a stall if there are possible repeats, which then count as reported. */
  async explain(message: string): Promise<string> {
    const repeats = message.includes('stalled') ? await this.list() : []
    for (const { id } of repeats) this.reported.add(id)
    return repeats.length > 0 ? `${message}\n${advice}` : message
  }

  /** Stops polling, and reports the remaining possible repeats. */
  async close(): Promise<void> {
    clearInterval(this.timer)
    for (const task of await this.list()) this.report(task)
  }

  private async poll(): Promise<void> {
    for (const task of await this.list()) {
      if (this.seen.has(task.id)) this.report(task)
      this.seen.add(task.id)
    }
  }

  private report({ id, executionId, reason }: Task): void {
    if (!this.reported.has(id)) this.onStall(executionId, `${reason}\n${advice}`)
    this.reported.add(id)
  }

  private async list(): Promise<Task[]> {
    try {
      const signal = AbortSignal.timeout(graceMillis)
      const { tasks } = await this.client.api.tasks.list({ query: 'parked = true', limit: 5000 }, { signal })
      return tasks.flatMap(({ task }) => (task?.mayRepeat ? task : []))
    } catch {
      return [] // The server is too old for this query, or unavailable.
    }
  }
}
