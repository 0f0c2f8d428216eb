// A keyed child of a forward-only function is the only record that the work of its key is done, so its deletion gets a
// warning. A failed lookup never prevents the deletion.
import { call } from '../api/call'
import type { Execution, WaitReason } from '../api/types'
import { executionOf, maxIdsInQuery } from '../search/links'
import { Notice } from '../ui/status'

const parentOf = ({ parentTaskId }: Execution) => executionOf(parentTaskId!)

/**
 * Returns the IDs of the finished keyed children that are forward-only or have such a parent. The child's own rules
 * count too, because its parent may have expired.
 */
export async function finishedKeyedChildren(executions: Execution[]): Promise<string[]> {
  const children = executions.filter(({ key, parentTaskId, ended }) => key && parentTaskId && ended)
  const parentIds = [...new Set(children.filter(({ forwardOnly }) => !forwardOnly).map(parentOf))]
  const forwardParents = new Set<string | undefined>()
  for (let from = 0; from < parentIds.length; from += maxIdsInQuery) {
    const query = `workflowId IN (${parentIds.slice(from, from + maxIdsInQuery).join(',')})`
    const found = await call('Execution.List', { query, limit: maxIdsInQuery }).catch(() => undefined)
    for (const { id, forwardOnly } of found?.executions ?? []) if (forwardOnly) forwardParents.add(id)
  }
  return children.filter((child) => child.forwardOnly || forwardParents.has(parentOf(child))).map(({ id }) => id!)
}

/** Returns the warning of the delete dialog for a keyed child that has completed or may have left effects. */
export async function keyedChildWarning(execution: Execution, reasons: WaitReason[]) {
  // No field reports the effects of earlier rounds or of a restored backup. If the text changes, the dialog warns too often.
  const leftNothing = reasons.some(
    ({ kind, names, text }) => kind === 'remaining_effects' && !names && text?.includes('it has left no effect'),
  )
  if (leftNothing || !(await finishedKeyedChildren([execution])).length) return null
  const completed = execution.status === 'COMPLETED'
  return (
    <Notice tone="warn">
      <strong>This keyed child {completed ? 'has completed' : 'may have left effects'}.</strong> After its deletion, the
      next call with the key <code>{execution.key}</code> does the work again.
      {!completed && ' To allow a new attempt safely, keep it, and follow the advice on its page.'}
    </Notice>
  )
}
