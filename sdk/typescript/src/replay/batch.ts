import type { ItemStart, RetriedBatch } from './batch-scheduler.js'
import { BlockScope, type Branch, currentBranch, currentShield, scope, Slot } from './branch.js'
import type { Origin } from './branch-tracker.js'
import type { Machine } from './machine.js'

/** Runs the items of one pawl.each on a pool of branches. */
export class Batch {
  private readonly errors: unknown[] = []
  private readonly parent: Origin
  private readonly startItem: (item: number) => Origin
  /** Set if the batch contains a retried call. The BatchScheduler then decides when items start. */
  private readonly recorded: RetriedBatch | undefined
  private next = 0
  private workers = 0
  /** Ends when the scheduler starts an item, or when the batch is finished. */
  private wakeUp: Slot | undefined

  constructor(
    private readonly machine: Machine,
    private readonly size: number,
    private readonly limit: number,
    private readonly body: (index: number) => unknown,
  ) {
    this.parent = machine.branches.current()
    this.startItem = machine.branches.openBatch(size)
    this.recorded = machine.batchScheduler.find(this.parent)
  }

  /** The recorded start of the next item. */
  get nextStart(): ItemStart | undefined {
    return this.recorded?.starts[this.next]
  }

  /** Reports whether the next item waits only for the scheduler. A recorded item may exceed the limit. */
  get ready(): boolean {
    return this.wakeUp?.ended === 0 && this.hasItems && (this.nextStart !== undefined || this.workers + 1 <= this.limit)
  }

  /** Returns the results of all items, or throws the first error. */
  async run(): Promise<unknown[]> {
    const { machine, errors } = this
    const results = new Array<unknown>(this.size)
    const branches = Array.from({ length: Math.min(this.limit, this.size) }, () => this.addWorker(results, false))
    if (this.recorded) machine.batchScheduler.batches.add(this)
    try {
      while (this.recorded && this.hasItems && !branches.at(-1)?.failed) {
        await machine.wait([(this.wakeUp = new Slot(machine))], true)
        if (this.hasItems) branches.push(this.addWorker(results, true))
      }
    } finally {
      machine.batchScheduler.batches.delete(this)
    }
    for (const branch of branches) await machine.wait([branch], true)
    if (errors.length === 0) return results
    machine.batchFailures.noteBatch(errors)
    machine.branches.receiveError(this.parent, errors[0])
    machine.cancellation.acknowledge(errors[0])
    machine.rejections.watchFailure(errors[0])
    throw errors[0]
  }

  /** Starts the next item, if there is one, in a new branch. */
  wake(): void {
    if (this.wakeUp) this.machine.finish(this.wakeUp, false, undefined)
  }

  private get hasItems(): boolean {
    return this.errors.length === 0 && this.next < this.size
  }

  /** Reports whether a free branch may take the next item without the scheduler. */
  private get due(): boolean {
    const start = this.nextStart
    if (start?.follows && !start.follows.slot) return false
    if (start) return start.position <= this.machine.branches.position
    const retried = this.recorded?.retried
    while (retried?.at(-1)?.slot?.ended) retried.pop()
    return !retried?.length && this.workers <= this.limit
  }

  private addWorker(results: unknown[], scheduled: boolean): Branch {
    const work = async () => {
      for (; this.hasItems && (scheduled || this.due); scheduled = false) {
        const index = this.next++
        const origin = this.startItem(index + 1)
        const context = new BlockScope(currentBranch() as Branch, currentShield(), origin)
        if (!this.hasItems) this.wake()
        try {
          results[index] = await scope.run(context, this.body, index)
        } catch (error) {
          this.machine.checkBranchError(error)
          this.errors.push(error)
          this.wake()
        }
        this.machine.branches.addDependency(this.parent, origin)
      }
      this.workers--
    }
    this.workers++
    return this.machine.spawn(work, { origin: this.parent })
  }
}
