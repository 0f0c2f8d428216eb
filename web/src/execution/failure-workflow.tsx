// A failure workflow usually compensates for a failed execution, for example with a refund.
import type { ComponentChildren } from 'preact'
import { href } from '../address'
import { useCall } from '../api/live'
import type { Execution } from '../api/types'
import { shortId } from '../format'
import { ExecutionStatusBadge, Notice } from '../ui/status'

/** Links an execution to its failure workflow, and a failure workflow to the execution that failed. */
export function FailureWorkflowLinks({ execution }: { execution: Execution }) {
  const { failureWorkflowId, failureWorkflowError, failedExecutionId } = execution
  return (
    <>
      {failureWorkflowError && (
        <Notice tone="bad">
          <strong>The failure workflow could not be started:</strong> {failureWorkflowError}
        </Notice>
      )}
      {failureWorkflowId && (
        <Notice tone="warn">
          A failure workflow was started for this execution: <Related id={failureWorkflowId} />
        </Notice>
      )}
      {failedExecutionId && (
        <Notice tone="quiet">
          This is the failure workflow of <Related id={failedExecutionId} />
        </Notice>
      )}
    </>
  )
}

export function Related({ id }: { id: string }) {
  const execution = useCall('Execution.List', { query: `workflowId = ${id}`, limit: 1 }, 3000).data?.executions?.[0]
  return (
    <>
      <a href={href(['executions', id])}>
        {execution?.definition} {shortId(id)}
      </a>{' '}
      {execution && <ExecutionStatusBadge of={execution} />}
    </>
  )
}

/** Shows the warning of a dry run. Its required checkbox blocks the enclosing form until the user confirms. */
export function confirmRepeat(warning?: string): ComponentChildren {
  if (!warning) return null
  return (
    <Notice tone="warn">
      <p>{warning[0].toUpperCase() + warning.slice(1)}</p>
      <label class="confirm">
        <input type="checkbox" required /> Run it again anyway
      </label>
    </Notice>
  )
}
