import { withNamespaceFlag } from '../rpc/namespace.js'
import type { Client } from './client.js'

/** Limits the request for a stall reason, because the caller's timeout has already passed. */
const lookupMillis = 200

/**
 * Returns the error for a wait that has failed. If the wait has timed out on a stalled execution, the result is a new
 * TimeoutError with the reason, because other calls may share the signal and its error.
 */
export async function withStall(client: Client, executionId: string, error: unknown): Promise<unknown> {
  if (!executionId || !(error instanceof DOMException && error.name === 'TimeoutError')) return error
  const signal = AbortSignal.timeout(lookupMillis)
  const request = { executionId, timeoutMillis: 1 }
  const response = await client.api.executions.wait(request, { signal }).catch(() => undefined)
  const execution = response?.execution
  const stallReason = execution?.stalled ? execution.stallReason || 'a call is parked' : execution?.blockingStall
  if (!stallReason) return error
  const advice = withNamespaceFlag(`run \`pawl execution why ${executionId}\``, client.connection.settings.namespace)
  const stall = `the execution is stalled: ${stallReason}; ${advice}`
  return Object.assign(new DOMException(`${error.message}; ${stall}`, error.name), { executionId, stallReason })
}
