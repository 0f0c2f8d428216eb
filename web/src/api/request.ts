// Sends one HTTP request to the node that served the page. The browser adds the session cookie.
import { prefix } from '../namespace/selection'
import type { Advice, ErrorDetail } from './types'

/** Longer than the server works on any call, so that its own error comes first. */
const timeout = 35_000

export class CallError extends Error {
  constructor(
    message: string,
    readonly status = 0,
    /** The commands that the message recommends. */
    readonly advice?: Advice[],
  ) {
    super(message)
  }

  /** Repeating the request will not help. A 401 is not final, because the user can sign in again. */
  get final(): boolean {
    return this.status >= 400 && this.status < 500 && this.status !== 401 && this.status !== 429
  }
}

/** Returns the error for an execution that a bulk request has rejected. */
export const rejectionOf = ({ message = '', advice }: ErrorDetail): CallError => new CallError(message, 409, advice)

/** Reports whether a call failed because the caller lacks a permission. */
export const isDenied = (error?: Error): boolean => error instanceof CallError && error.status === 403

/** Returns the path of an RPC, such as /pawl.api.v1.ExecutionService/Get for Execution.Get. */
export const procedureOf = (name: string): string => `/pawl.api.v1.${name.replace('.', 'Service/')}`

/** Sends a POST if there is a body, and a GET otherwise. */
export async function request<T>(path: string, body?: object): Promise<T> {
  // Pawl-Console lets the node accept the request behind a proxy that replaces the Host header.
  const post = body && {
    method: 'POST',
    headers: { 'Content-Type': 'application/json', 'Pawl-Console': '1' },
    body: JSON.stringify(body),
  }
  const options: RequestInit = { ...post, credentials: 'same-origin', signal: AbortSignal.timeout(timeout) }
  const response = await fetch(prefix + path, options).catch(() => {
    throw new CallError(`The node at ${location.host} is not responding.`)
  })
  const answer = response.status === 204 ? {} : await response.json().catch(() => undefined)
  if (response.ok && answer) return answer
  // Connect sends each detail as Protobuf, and repeats it as JSON in the field "debug".
  const details: { type: string; debug?: ErrorDetail }[] = answer?.details ?? []
  const detail = details.find(({ type }) => type === 'pawl.api.v1.ErrorDetail')?.debug
  throw new CallError(
    detail?.message ?? answer?.message ?? `The node returned HTTP ${response.status} without a JSON body.`,
    response.status,
    detail?.advice,
  )
}
