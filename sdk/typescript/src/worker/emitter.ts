import { TaskService } from '../gen/task_pb.js'
import { PayloadError, stringify } from '../json.js'
import type { Task } from '../work-stream/messages.js'
import type { Connection } from '../rpc/connection.js'

/** How long chunks are collected before they are sent. Each request costs one commit. */
const intervalMillis = 50
/** The cluster's limits for one request. */
const maxBytes = 256 << 10
const maxChunks = 4096
/** A step waits while this many full requests are unsent. */
const maxUnsentRequests = 4

/** Buffers and sends the stream chunks of one lease, one request at a time. */
export class Emitter {
  private readonly unsent: string[] = []
  private bytes = 0
  private stored = 0
  private timer: NodeJS.Timeout | undefined
  private sending: Promise<void> | undefined
  private failure: { error: unknown } | undefined
  private readonly closing = new AbortController()

  constructor(
    private readonly connection: Connection,
    private readonly task: Task,
  ) {}

  /** Adds a chunk before it returns, so that calls without await keep their order. */
  add(chunk: unknown): Promise<void> | undefined {
    if (this.failure) throw this.failure.error
    const text = stringify(chunk)
    const size = Buffer.byteLength(text)
    if (size > maxBytes) throw new PayloadError(`the chunk has ${size} bytes; at most ${maxBytes} are allowed`)
    this.unsent.push(text)
    this.bytes += size
    if (this.bytes > maxUnsentRequests * maxBytes || this.unsent.length > maxUnsentRequests * maxChunks) {
      return this.flush()
    }
    this.timer ??= setTimeout(() => this.flush().catch(() => {}), intervalMillis) // Later calls throw the error.
    return undefined
  }

  async flush(): Promise<void> {
    clearTimeout(this.timer)
    this.timer = undefined
    for (const target = this.stored + this.unsent.length; this.stored < target && !this.failure;) {
      await (this.sending ??= this.send().finally(() => (this.sending = undefined)))
    }
    if (this.failure) throw this.failure.error
  }

  /** Discards the unsent chunks. Later calls throw the error. */
  close(error: unknown): void {
    clearTimeout(this.timer)
    this.failure ??= { error }
    this.closing.abort(error)
  }

  private async send(): Promise<void> {
    const chunks = []
    let size = 0
    for (const chunk of this.unsent) {
      if (chunks.length === maxChunks || size + Buffer.byteLength(chunk) > maxBytes) break
      size += Buffer.byteLength(chunk)
      chunks.push(chunk)
    }
    const request = { taskId: this.task.taskId, lease: this.task.lease, number: BigInt(this.stored + 1), chunks }
    try {
      await this.connection.call(TaskService.method.appendChunks, request, { signal: this.closing.signal })
      this.unsent.splice(0, chunks.length)
      this.stored += chunks.length
      this.bytes -= size
    } catch (error) {
      this.close(error)
    }
  }
}
