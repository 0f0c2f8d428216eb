// The client of the API. A unary call of the Connect protocol is one POST of JSON.
import { type Operation, refusal, withCredentials } from './access'
import type { Calls } from './types'

/** Longer than the server works on any call, so that its own error comes first. */
const timeout = 35_000

export class CallError extends Error {
  constructor(
    message: string,
    readonly status = 0,
  ) {
    super(message)
  }

  /** The request itself is at fault: asking again will not help. */
  get final(): boolean {
    return this.status >= 400 && this.status < 500 && this.status !== 429
  }
}

export function call<C extends keyof Calls>(name: C, request: Calls[C][0] = {}): Promise<Calls[C][1]> {
  return send(name, `/pawl.api.v1.${name.replace('.', 'Service/')}`, request)
}

/** Asks the node that served the page: by POST with a body, by GET without. */
export async function send<T>(operation: Operation, path: string, body?: object): Promise<T> {
  const refused = refusal(operation)
  if (refused) throw new CallError(refused, 403)
  // Pawl-Console lets the node accept the request behind a proxy that replaces the Host header.
  const post = body && {
    method: 'POST',
    headers: { 'Content-Type': 'application/json', 'Pawl-Console': '1' },
    body: JSON.stringify(body),
  }
  const response = await fetch(path, withCredentials({ ...post, signal: AbortSignal.timeout(timeout) })).catch(() => {
    throw new CallError(`The node at ${location.host} is not responding.`)
  })
  const answer = await response.json().catch(() => undefined)
  if (response.ok && answer) return answer
  throw new CallError(
    answer?.message ?? `The node returned HTTP ${response.status} without a JSON body.`,
    response.status,
  )
}

/** An id that makes a change safe to repeat. crypto.randomUUID is not there without TLS. */
export const newRequestId = (): string =>
  Array.from(crypto.getRandomValues(new Uint32Array(4)), (n) => n.toString(16)).join('-')
