// The two actions that everything has which is registered by name.
import type { Operation } from '../api/access'
import { pretty } from '../json'
import type { Action } from './action'

/** Registers a document that somebody writes, beginning with initial. */
export function putAction(
  label: string,
  operation: Operation,
  says: string,
  initial: string | object,
  put: (request: { source: string; requestId: string }) => Promise<unknown>,
): Action {
  const text = pretty(typeof initial === 'string' ? initial : JSON.stringify(initial))
  return {
    label,
    operation,
    says,
    fields: { source: { label: 'Document', kind: 'code', initial: text, required: true } },
    run: ({ source }, requestId) => put({ source, requestId }),
  }
}

export function deleteAction(
  subject: string,
  operation: Operation,
  says: string,
  remove: (requestId: string) => Promise<unknown>,
): Action {
  return { label: 'Delete', look: 'danger', subject, operation, says, run: (_, requestId) => remove(requestId) }
}
