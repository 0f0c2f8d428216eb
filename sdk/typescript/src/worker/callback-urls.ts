import type { CallbackHandle } from '../callback.js'
import { TaskService } from '../gen/task_pb.js'
import { Backoff, pause } from '../rpc/backoff.js'
import type { Connection } from '../rpc/connection.js'
import { PawlError } from '../rpc/error.js'
import { classicTerminal } from '../terminal-errors.js'
import type { Task } from '../work-stream/messages.js'

/** A request with an unknown outcome is safe to repeat, but may use one of the callback's 100 tokens. */
const maxRequests = 5

/** Obtains the callback URLs of one attempt, and keeps their tokens out of its result and its errors. */
export class CallbackUrls {
  private readonly byHandle = new Map<string, Promise<string>>()
  private readonly issued: string[] = []

  constructor(
    private readonly connection: Connection,
    private readonly task: Task,
    private readonly signal: AbortSignal,
  ) {}

  get(handle: CallbackHandle): Promise<string> {
    const key = `${handle.ref} ${handle.id}`
    let url = this.byHandle.get(key)
    if (!url) {
      this.byHandle.set(key, (url = this.issue(handle)))
      url.catch(() => this.byHandle.delete(key))
    }
    return url
  }

  /** Throws if the result of the step is one of its URLs, which would be unusable after masking. */
  checkResult(result: unknown): void {
    if (!this.issued.includes(result instanceof URL ? result.href : (result as string))) return
    throw classicTerminal(
      'park',
      'the step returns a callback URL, but Pawl never stores its token; pass the handle to the step that sends the URL',
    )
  }

  /** Replaces each token, even inside a percent-encoded URL. */
  mask(text: string): string {
    return this.issued.reduce((masked, url) => masked.replaceAll(url.slice(url.lastIndexOf('.') + 1), '***'), text)
  }

  private async issue({ ref, id }: CallbackHandle): Promise<string> {
    const { signal, connection } = this
    const { taskId, lease } = this.task
    const backoff = new Backoff(50, 1000)
    for (let requests = 1; ; requests++) {
      try {
        const { url } = await connection.call(TaskService.method.issueCallback, { taskId, lease, ref, id }, { signal })
        this.issued.push(url)
        return url
      } catch (error) {
        if (!(error instanceof PawlError)) throw error
        if (error.code === 'not_found') throw classicTerminal('retry', `pawl.callbackUrl: ${error.message}`)
        if (!error.temporary || requests === maxRequests) throw error
      }
      await pause(backoff.next(), signal)
    }
  }
}
