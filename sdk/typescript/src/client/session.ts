import { randomUUID } from 'node:crypto'
import type { MessageInitShape } from '@bufbuild/protobuf'
import type { ErrorDetail } from '../gen/common_pb.js'
import { ExecutionService, type SessionEnded, type SessionResponse } from '../gen/execution_pb.js'
import type { SessionRequestSchema, StartExecutionRequestSchema } from '../gen/execution_pb.js'
import { Backoff, pause } from '../rpc/backoff.js'
import type { Connection, Stream } from '../rpc/connection.js'
import { fromDetail, PawlError } from '../rpc/error.js'

const maxBatch = 1000
const batchBytes = 1 << 20
/** An unused stream is closed after this time, so that it does not keep the process alive. */
const lingerMillis = 50
/** A stream that has lasted this long was working, even if it had no message. */
const healthyMillis = 15_000
/** Limits the retries of a start. The cluster remembers a request id for ten minutes. */
const maxStartMillis = 300_000

export type StartRequest = Exclude<MessageInitShape<typeof StartExecutionRequestSchema>, { $typeName: string }>

interface Pending {
  start: StartRequest
  began: number
  /** The start may have been applied, although there is no response. */
  unknown: boolean
  executionId: string
  backoff?: Backoff
  settle(result: SessionEnded | undefined, error?: unknown): void
}

/** Starts executions and waits for them in batches, on one stream. */
export class Session {
  private readonly calls = new Map<number, Pending>()
  private readonly queue = new Set<number>()
  private stream: Stream<typeof SessionRequestSchema> | undefined
  private connecting = false
  private flushing = false
  private lastCall = 0
  private linger: NodeJS.Timeout | undefined

  constructor(
    private readonly connection: Connection,
    private readonly onIgnoredInput: (executionId: string) => void,
  ) {}

  /**
   * Resolves when the execution has ended. It rejects with no_streams if the path does not support HTTP/2. When the
   * signal is aborted, onAbort receives the execution id, which is empty if the start has no response yet.
   */
  run(
    start: StartRequest,
    signal: AbortSignal | undefined,
    onAbort?: (executionId: string) => void,
  ): Promise<SessionEnded> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted()
      const call = ++this.lastCall
      const abort = () => {
        onAbort?.(this.calls.get(call)?.executionId ?? '')
        settle(undefined, signal?.reason)
      }
      const settle = (result: SessionEnded | undefined, error?: unknown) => {
        this.calls.delete(call)
        signal?.removeEventListener('abort', abort)
        if (this.calls.size === 0) this.closeSoon()
        if (result) resolve(result)
        else reject(error)
      }
      signal?.addEventListener('abort', abort)
      start.requestId ||= randomUUID()
      this.calls.set(call, { start, began: performance.now(), unknown: false, executionId: '', settle })
      this.enqueue(call)
      if (!this.connecting) void this.connect()
    })
  }

  private closeSoon(): void {
    this.linger ??= setTimeout(() => this.calls.size === 0 && this.stream?.abort(), lingerMillis)
    this.linger.refresh()
  }

  /** Keeps a stream open while there are calls. */
  private async connect(): Promise<void> {
    this.connecting = true
    const backoff = new Backoff(5, 1000)
    let heardAt = performance.now()
    let renewed = false
    const receive = (message: SessionResponse) => {
      heardAt = performance.now()
      renewed = false
      backoff.reset()
      this.receive(message)
    }
    while (this.calls.size > 0) {
      const authorization = this.connection.credentials.authorization()
      const began = performance.now()
      const error = await this.serve(receive).catch((thrown: unknown) => thrown)
      if (performance.now() - began > healthyMillis) heardAt = performance.now()
      if (error instanceof PawlError && error.temporary) {
        this.connection.noteOutage(heardAt, error)
        this.fail(error, (pending) => expired(pending))
      } else if (error instanceof PawlError && error.code === 'unauthenticated' && !renewed) {
        renewed = this.connection.renewed(authorization)
        this.fail(error, () => !renewed)
      } else if (error) {
        this.fail(error, () => true)
      }
      if (this.calls.size > 0) await pause(backoff.next())
    }
    this.connecting = false
  }

  private async serve(receive: (message: SessionResponse) => void): Promise<PawlError | undefined> {
    const stream = (this.stream = await this.connection.open(ExecutionService.method.session, receive))
    for (const call of this.calls.keys()) this.enqueue(call)
    if (this.calls.size === 0) stream.abort()
    const error = await stream.ended
    this.stream = undefined
    return error
  }

  private fail(error: unknown, applies: (pending: Pending) => boolean): void {
    for (const pending of this.calls.values()) {
      if (!applies(pending)) continue
      const own = error instanceof PawlError && new PawlError(error.code, error.message, !pending.unknown)
      pending.settle(undefined, own ? Object.assign(own, { executionId: pending.executionId }) : error)
    }
  }

  private receive({ started, ended, goElsewhere }: SessionResponse): void {
    for (const { call, executionId, differentInput, error } of started) {
      if (differentInput && !error) this.onIgnoredInput(executionId)
      const pending = this.calls.get(Number(call))
      if (error) this.refused(Number(call), error)
      else if (pending) pending.executionId = executionId
    }
    for (const result of ended) {
      if (result.error) this.refused(Number(result.call), result.error)
      else this.calls.get(Number(result.call))?.settle(result)
    }
    if (goElsewhere) this.stream?.abort()
  }

  private refused(call: number, detail: ErrorDetail): void {
    const pending = this.calls.get(call)
    const error = fromDetail(detail)
    const { stream } = this
    if (!pending) return
    if (!error.temporary || expired(pending)) return pending.settle(undefined, error)
    pending.backoff ??= new Backoff(5, 1000)
    setTimeout(() => stream === this.stream && this.enqueue(call), pending.backoff.next(error.retryAfterMillis))
  }

  private enqueue(call: number): void {
    this.queue.add(call)
    if (this.flushing) return
    this.flushing = true
    setImmediate(() => this.flush())
  }

  private flush(): void {
    this.flushing = false
    while (this.stream && this.queue.size > 0) {
      const starts = []
      const waits = []
      let bytes = 0
      for (const call of this.queue) {
        if (starts.length + waits.length === maxBatch || bytes > batchBytes) break
        this.queue.delete(call)
        const pending = this.calls.get(call)
        if (pending?.executionId) {
          waits.push({ call: BigInt(call), executionId: pending.executionId })
        } else if (pending) {
          pending.unknown = true
          bytes += 3 * (pending.start.input?.length ?? 0)
          starts.push({ call: BigInt(call), start: pending.start, wait: true })
        }
      }
      this.stream.send({ starts, waits })
    }
  }
}

function expired({ executionId, began }: Pending): boolean {
  return !executionId && performance.now() - began > maxStartMillis
}
