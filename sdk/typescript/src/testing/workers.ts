import type { Client } from '../client/client.js'
import { PawlError } from '../rpc/error.js'
import { Catalog, type Declaration, declared, queuesOf, spec } from '../spec.js'
import { Worker, type WorkerOptions } from '../worker/worker.js'

/** Tracks the workers of a test kit. The kit's own worker serves only the declarations that no other worker serves. */
export class KitWorkers {
  /** The queues that a worker in this process serves or has served. */
  readonly served: Set<string>
  private readonly declarations: readonly Declaration[]
  /** All running workers, with the queues of those that belong to the application. */
  private readonly running = new Map<Worker, readonly string[]>()
  private own: { worker: Worker; serve: Declaration[] } | undefined
  /** The queues that the kit's own worker has served. */
  private readonly ownQueues = new Set<string>()
  /** The workers that have a name, including stopped ones whose application still exists. */
  private readonly named = new Map<Worker, { name: string; queues: readonly string[] }>()
  /** The changes of owners between the kit's own worker and named applications. It never rejects. */
  private transfers: Promise<unknown> = Promise.resolve()
  private closed = false

  constructor(
    private readonly client: Client,
    private readonly options: WorkerOptions,
    private readonly failed: (error: Error) => void,
  ) {
    this.declarations = options.serve ?? declared()
    if (options.serve?.length !== 0) new Catalog(this.declarations) // Throws for an invalid list.
    this.served = new Set(this.declarations.flatMap((declaration) => queuesOf(declaration[spec])))
  }

  /** Adds a worker of the application. From now on, the kit's own worker starts no task of these queues. */
  join(worker: Worker, queues: readonly string[], application: string): void {
    for (const queue of queues) this.served.add(queue).add(queue.replace(/^[^:]*:/, '')) // Without its domain
    this.track(worker, queues)
    if (application) this.named.set(worker, { name: application, queues })
    // The cluster treats the kit's own worker as another program, which would keep its names.
    if (application && queues.some((queue) => this.ownQueues.has(queue))) {
      this.transfer(async () => {
        await worker.ready
        if (this.running.has(worker))
          await this.client.api.builds.promote({ name: application, take: true, force: true })
      })
    }
    this.rebalance()
  }

  /** Resolves when every declaration has a connected worker. */
  async ready(): Promise<void> {
    this.rebalance()
    await Promise.all([...this.running.keys()].map((worker) => worker.connected()))
    await this.transfers
  }

  /** Kills all workers. Without a cluster, those of the application could not stop gracefully. */
  async close(): Promise<void> {
    this.closed = true
    await Promise.allSettled([...this.running.keys()].map((worker) => worker.kill()))
  }

  private rebalance(): void {
    const taken = new Set([...this.running.values()].flat())
    const serve = this.declarations.filter(
      (declaration) => !queuesOf(declaration[spec]).some((queue) => taken.has(queue)),
    )
    const served = this.own?.serve ?? []
    if (this.closed || (serve.length === served.length && serve.every((each, i) => each === served[i]))) return
    void this.own?.worker.stop()
    this.own = undefined
    if (serve.length === 0) return
    for (const declaration of serve) for (const queue of queuesOf(declaration[spec])) this.ownQueues.add(queue)
    this.deleteStoppedApplications()
    this.own = { serve, worker: new Worker({ ...this.options, serve, name: 'test-worker', ownedByKit: true }) }
    this.track(this.own.worker, [])
  }

  /** Lets the kit's own worker take over. A named application keeps its work after its workers have stopped. */
  private deleteStoppedApplications(): void {
    const running = new Set([...this.running.keys()].map((worker) => this.named.get(worker)?.name))
    for (const [worker, { name, queues }] of this.named) {
      if (running.has(name) || !queues.some((queue) => this.ownQueues.has(queue))) continue
      this.named.delete(worker)
      this.transfer(() => this.client.api.builds.delete({ name }))
    }
  }

  private transfer(change: () => Promise<unknown>): void {
    this.transfers = this.transfers.then(change).catch((error: Error) => {
      if (!this.closed && !(error instanceof PawlError && error.code === 'not_found')) this.failed(error)
    })
  }

  private track(worker: Worker, queues: readonly string[]): void {
    this.running.set(worker, queues)
    const remove = (error?: Error | void) => {
      this.running.delete(worker)
      if (error) this.failed(error)
    }
    worker.stopped.then(remove, remove)
  }
}
