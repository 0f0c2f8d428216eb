import { randomUUID } from 'node:crypto'
import { Worker as Thread } from 'node:worker_threads'
import { type Logger, warner } from '../log.js'
import { Connection } from '../rpc/connection.js'
import { PawlError } from '../rpc/error.js'
import type { Catalog } from '../spec.js'
import { Claims } from '../work-stream/claims.js'
import type { Commands, ThreadData, WorkStreamConfig } from '../work-stream/messages.js'
import { packCommand, type PackedEvent, unpackEvent } from '../work-stream/packing.js'
import { threadSource } from '../work-stream/thread-source.js'
import { Dispatcher, type DispatcherOptions } from './dispatcher.js'

/**
 * Holds the thread, the connections and the tasks that a worker has for one cluster. After a restart of `pawl dev`,
 * the worker replaces its session, so no report about the old cluster can reach the new one.
 */
export class WorkerSession {
  /** The name of the work stream, which no other stream has. */
  readonly name: string
  readonly dispatcher: Dispatcher
  /** Resolves when the stream is open, or when the session is closed. */
  readonly ready: Promise<void>
  /** The worker is registered, and a node has responded on the current stream. */
  connected = false
  /** A node has responded on some stream of this session. */
  wasConnected = false
  private readonly thread: Thread
  private markReady!: () => void
  private closed = false

  /** Starts the thread. ended is called when the thread has drained or failed, unless the session is closed. */
  constructor(config: WorkStreamConfig, catalog: Catalog, options: DispatcherOptions, ended: (error?: Error) => void) {
    this.name = `${config.name}/${randomUUID().slice(0, 8)}`
    this.ready = new Promise((resolve) => (this.markReady = resolve))
    const connection = new Connection(config.settings, warner(options.logger))
    const claims = new Claims()
    this.thread = startThread({ config: { ...config, name: this.name }, claims: claims.memory })
    const post = ({ capacity, commands }: Commands) => this.thread.postMessage([capacity, commands.map(packCommand)])
    this.dispatcher = new Dispatcher(catalog, connection, options, claims, post)
    this.thread.on('error', (error) => this.closed || ended(error))
    this.thread.on('message', (events: PackedEvent[]) => {
      for (const event of events.map(unpackEvent)) {
        if (this.closed) return
        if (event.type === 'cluster') connection.cluster = event.id
        else if (event.type === 'ready') this.markReady()
        else if (event.type === 'connection') {
          if (event.namespace && !this.wasConnected) logNamespace(options.logger, config.name, event.namespace)
          this.connected = event.connected
          this.wasConnected ||= event.connected
        } else if (event.type === 'stopped') ended(event.error && new PawlError(event.error.code, event.error.message))
        else this.dispatcher.handle(event)
      }
    })
  }

  /** Abandons all tasks without a report, and resolves when the thread has exited. */
  async close(): Promise<void> {
    this.closed = true
    this.dispatcher.kill()
    this.dispatcher.connection.close()
    await this.thread.terminate()
    this.markReady()
  }
}

/** The console writes `info` to standard output, which belongs to the program. This line uses standard error instead. */
function logNamespace(logger: Logger, worker: string, namespace: string): void {
  const line = `pawl: worker ${worker} serves namespace ${namespace}`
  if (logger === console) process.stderr.write(`${line}\n`)
  else logger.info(line)
}

function startThread(workerData: ThreadData): Thread {
  // The thread runs no user code, so it needs neither loaders nor preloaded modules.
  const env = { ...process.env, NODE_OPTIONS: process.env.NODE_OPTIONS?.match(/--use-\S+-ca/g)?.join(' ') ?? '' }
  // Turbopack would treat the first argument of a `new` expression as a file to bundle.
  return Reflect.construct(Thread, [threadSource, { eval: true, workerData, execArgv: [], env }])
}
