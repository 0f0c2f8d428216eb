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
  const response = await client.api.executions.get({ executionId }, { signal }).catch(() => undefined)
  if (!response?.execution?.stalled) return error
  const stallReason = response.execution.stallReason || 'a call is parked'
  const stall = `the execution is stalled: ${stallReason}; run \`pawl execution why ${executionId}\``
  return Object.assign(new DOMException(`${error.message}; ${stall}`, error.name), { executionId, stallReason })
}
