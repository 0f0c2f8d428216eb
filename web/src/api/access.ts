// Who the page is and what it may do. Every request and every button asks here.
import { remembered } from '../store'
import type { Calls } from './types'

export type Operation = keyof Calls | 'Dev.Get' | 'Dev.KillLeader'

/** A guard against slips that people switch on for themselves; the server knows nothing of it. */
export const readOnly = remembered('readOnly', false)

const reads = /\.(Get\w*|List\w*|Inspect|Explain|Logs|Status|Activity|Next|Runs|Validate|Test|Check)$/

/** Why the page may not do something; undefined when it may. */
export function refusal(operation: Operation): string | undefined {
  return readOnly.value && !reads.test(operation) ? 'The console is in read-only mode.' : undefined
}

/** Pawl has no users: requests carry only what a proxy in front of the node has asked the browser for. */
export function withCredentials(request: RequestInit): RequestInit {
  return { ...request, credentials: 'same-origin' }
}
