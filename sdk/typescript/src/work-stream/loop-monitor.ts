/** A task that has not started after this time, or after a third of its timeout, returns to its queue. */
const returnMillis = 3000
/** This is shorter, so that the node has stopped dispatching before the first tasks return. */
const blockedAfterMillis = 2000
const maxQuickReturns = 3
const maxPatienceMillis = 600_000
/** The number of returned tasks that the monitor remembers. */
const maxRemembered = 4096

/**
 * Watches the main thread's event loop from the work stream thread. Time is counted in calls of tick, so a freeze of
 * the whole process does not count as a block.
 */
export class LoopMonitor {
  /** How long the main thread has sent nothing. It gets a ping after one silent interval. */
  silentMillis = 0
  private state: 'active' | 'quiet' | 'pinged' = 'active'
  private longestBlock = 0
  /** A task has been returned since the last message of the main thread. */
  private suspected = false
  /** The number of returns by task id, oldest first. */
  private readonly returned = new Map<string, number>()

  /** How long the event loop has been blocked, or 0. */
  get blockedMillis(): number {
    if (this.suspected) return Math.max(this.silentMillis, 1000)
    return this.silentMillis >= blockedAfterMillis ? this.silentMillis : 0
  }

  /** Records a message of the main thread. */
  heard(): void {
    this.longestBlock = Math.max(this.longestBlock, this.silentMillis)
    this.silentMillis = 0
    this.state = 'active'
    this.suspected = false
  }

  /** Reports a block until the next message. Otherwise the node would dispatch a returned task to this worker again. */
  suspect(): void {
    this.suspected = true
  }

  /** Lets an interval pass, and reports whether to send a ping. A busy main thread needs none. */
  tick(millis: number): boolean {
    const { state } = this
    this.state = state === 'active' ? 'quiet' : 'pinged'
    if (state !== 'active') this.silentMillis += millis
    return state === 'quiet'
  }

  /**
   * Returns how long a task may wait. A task that keeps coming back has no other worker. It waits longer, so that
   * regular blocks cannot starve it.
   */
  patience(taskId: string): number {
    if ((this.returned.get(taskId) ?? 0) < maxQuickReturns) return returnMillis
    return Math.min(Math.max(2 * this.longestBlock, returnMillis), maxPatienceMillis)
  }

  /** Returns how long a step with this timeout may wait. As in patience, the limit grows after repeated returns. */
  startLimit(taskId: string, timeoutMillis: number): number {
    return (this.returned.get(taskId) ?? 0) < maxQuickReturns ? timeoutMillis / 3 : (2 * timeoutMillis) / 3
  }

  noteReturn(taskId: string): void {
    this.returned.set(taskId, (this.returned.get(taskId) ?? 0) + 1)
    for (const oldest of this.returned.keys()) {
      if (this.returned.size <= maxRemembered) break
      this.returned.delete(oldest)
    }
  }
}
