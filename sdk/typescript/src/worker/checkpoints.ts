import { TaskService } from '../gen/task_pb.js'
import type { Connection } from '../rpc/connection.js'
import type { Task } from '../work-stream/messages.js'

/** The minimum time between background requests. Each request costs one commit. */
const intervalMillis = 500
/** The cluster's limit for a checkpoint. */
export const maxCheckpointBytes = 64 << 10
const payloadWithNotes = /^\{"\$pawl":(\{.*?\}),"checkpoint":(.*)\}$/s

/** Adds an adapter's notes to a step's checkpoint. It omits them if the result would be too large. */
export function joinNotes(payload: string, notes: object): string {
  if (Object.keys(notes).length === 0) return payload
  const joined = `{"$pawl":${JSON.stringify(notes)},"checkpoint":${payload || 'null'}}`
  return Buffer.byteLength(joined) > maxCheckpointBytes ? payload : joined
}

/** Reverses joinNotes. */
export function splitNotes(stored = ''): { payload: string; notes: object } {
  const [, notes = '{}', payload = stored] = payloadWithNotes.exec(stored) ?? []
  return { payload: payload === 'null' ? '' : payload, notes: JSON.parse(notes) }
}

/** Sends the newest checkpoint of one lease, one request at a time. */
export class CheckpointSender {
  /** The newest unsent payload. It is empty if only progress must be reported. */
  private unsent = ''
  private saved = 0
  private acknowledged = 0
  private sentAt = -Infinity
  private timer: NodeJS.Timeout | undefined
  private sending: Promise<void> | undefined
  private readonly closing = new AbortController()

  constructor(
    private readonly connection: Connection,
    private readonly task: Task,
    /** Called once if the cluster refuses a checkpoint. */
    private readonly failed: (error: unknown) => void,
  ) {}

  save(payload: string): void {
    this.closing.signal.throwIfAborted()
    this.unsent = payload || this.unsent
    this.saved++
    this.schedule()
  }

  /** Resolves when the checkpoints so far are durable. */
  async flush(): Promise<void> {
    const { signal } = this.closing
    for (const target = this.saved; this.acknowledged < target && !signal.aborted;) await (this.sending ??= this.send())
    signal.throwIfAborted()
  }

  /** Discards the unsent checkpoint. Later calls throw the error. */
  close(error: unknown): void {
    clearTimeout(this.timer)
    this.closing.abort(error)
  }

  private schedule(): void {
    if (this.sending || this.timer || this.acknowledged === this.saved || this.closing.signal.aborted) return
    const delay = Math.max(this.sentAt + intervalMillis - performance.now(), 0)
    this.timer = setTimeout(() => (this.sending = this.send()), delay)
  }

  private async send(): Promise<void> {
    const { saved, unsent: value } = this
    const { taskId, lease } = this.task
    const { signal } = this.closing
    clearTimeout(this.timer)
    this.timer = undefined
    this.unsent = ''
    this.sentAt = performance.now()
    try {
      await this.connection.call(
        TaskService.method.checkpoint,
        { taskId, lease, number: BigInt(saved), value },
        { signal },
      )
      this.acknowledged = saved
    } catch (error) {
      if (!signal.aborted) this.failed(error)
      this.close(error)
    }
    this.sending = undefined
    this.schedule()
  }
}
