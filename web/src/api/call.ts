// The client of the API. A unary call of the Connect protocol is one POST of JSON.
import { type Operation, refusal } from './access'
import { CallError, procedureOf, request } from './request'
import { checkSession, firstCheck, session } from './session'
import type { Calls } from './types'

export function call<C extends keyof Calls>(name: C, body: Calls[C][0] = {}): Promise<Calls[C][1]> {
  return send(name, procedureOf(name), body)
}

/** Sends a request, unless the node would refuse it. Each refusal by the node is recorded in the audit log. */
export async function send<T>(operation: Operation, path: string, body?: object): Promise<T> {
  await firstCheck
  if (session.value.signedOut) throw new CallError('The session has ended.', 401)
  const refused = refusal(operation)
  if (refused) throw new CallError(refused, 403)
  try {
    return await request<T>(path, body)
  } catch (error) {
    // The session has ended, or its roles have changed.
    if (error instanceof CallError && (error.status === 401 || error.status === 403)) await checkSession()
    throw error
  }
}

/** Reports whether all nodes support a feature. */
export const hasFeature = async (feature: string): Promise<boolean> =>
  !!(await call('Function.Features')).features?.includes(feature)

/** Throws unless all nodes support a feature. An older node would ignore the field that uses it. */
export async function requireFeature(feature: string, field: string): Promise<void> {
  if (!(await hasFeature(feature))) throw new Error(`${field}: upgrade all nodes to use this option.`)
}

/** An id that makes a change safe to repeat. crypto.randomUUID is not there without TLS. */
export const newRequestId = (): string =>
  Array.from(crypto.getRandomValues(new Uint32Array(4)), (n) => n.toString(16)).join('-')
