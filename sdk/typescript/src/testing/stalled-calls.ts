// Finds the calls of forward-only executions that wait for a fix or an operator. No worker reports these stalls.
import type { Client } from '../client/client.js'
import type { Remedy } from '../client/remedies.js'
import { declared, isForwardOnly, spec } from '../spec.js'

/** The minimum real time that a test has to call waitForStall. */
const graceMillis = 5000
/** Limits the executions that one search explains. */
const maxExecutions = 100
const advice =
  'In production, this call would wait for a fix or an operator. To catch its error in the function, make the call ' +
  "with .options({ onError: 'raise' }), or throw pawl.Terminal in the step. To test the wait, use kit.waitForStall."

/** Calls onStall for each stalled call that the test has not seen. */
export class StallWatcher {
  /** Both sets hold results of keyOf. */
  private readonly acknowledged = new Set<string>()
  private polled = new Set<string>()
  // A poll can fail during a failover. The next poll, or close, then finds the stall.
  private readonly timer = setInterval(() => void this.poll().catch(() => {}), graceMillis).unref()

  constructor(
    private readonly client: Client,
    private readonly onStall: (execution: string, reason: string) => void,
  ) {}

  /** Returns the stalled calls of an execution and its descendants. The watcher no longer reports them. */
  async acknowledge(executionId: string): Promise<Remedy[]> {
    const calls = await stalledCalls(this.client, executionId)
    for (const call of calls) this.acknowledged.add(keyOf(call))
    return calls
  }

  /** Reports all unacknowledged stalls now. */
  async check(): Promise<void> {
    for (const call of await this.list()) this.report(call)
  }

  /** Stops polling, and reports the remaining stalls. */
  async close(): Promise<void> {
    clearInterval(this.timer)
    await this.check().catch(() => {}) // The kit must also close if its cluster is unavailable.
  }

  /** Covers the waits that bypass the kit, which would otherwise never return. */
  private async poll(): Promise<void> {
    const calls = await this.list()
    for (const call of calls) if (this.polled.has(keyOf(call))) this.report(call)
    this.polled = new Set(calls.map(keyOf))
  }

  private report(call: Remedy): void {
    if (!this.acknowledged.has(keyOf(call))) this.onStall(call.executionId, describeStalls([call]))
    this.acknowledged.add(keyOf(call))
  }

  private async list(): Promise<Remedy[]> {
    if (!declared().some((declaration) => isForwardOnly(declaration[spec]))) return []
    const signal = AbortSignal.timeout(graceMillis)
    const { executions } = await this.client.api.executions.list(
      { query: 'stalled = true', limit: maxExecutions },
      { signal },
    )
    return (await Promise.all(executions.map(({ id }) => stalledCalls(this.client, id)))).flat()
  }
}

/** Returns the stalled calls of the forward-only executions among an execution and its descendants. */
export async function stalledCalls(client: Client, executionId: string): Promise<Remedy[]> {
  const reasons = await client.execution(executionId).why()
  return reasons.flatMap(({ kind, remedy }) => (kind === 'stalled' && remedy?.call ? remedy : []))
}

/** Returns the message of a failed test, with the stack trace of each error. */
export function describeStalls(calls: Remedy[]): string {
  return [
    ...calls.flatMap(({ text, error: { stack } }) => (typeof stack === 'string' ? [text, stack] : text)),
    advice,
  ].join('\n')
}

function keyOf({ executionId, call }: Remedy): string {
  return `${executionId} ${call}`
}
