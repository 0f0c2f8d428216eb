// Shows why an execution or a task failed, including the errors of the children that caused the failure.
import { here, href } from '../address'
import { once, useLive } from '../api/live'
import type { Task } from '../api/types'
import { cause, childPrefix, shortId } from '../format'
import { taskHref } from '../search/links'
import { Notice } from '../ui/status'
import { ExecutionLink } from '../ui/text'
import { ErrorDetails } from './error'
import { type FailureLevel, readFailedTask, readFailureChain } from './failure-chain'
import { hasFailed, type Inspected } from './rows'

/** Explains why an execution ended without completing. */
export function EndReason({ run: { execution = {}, tasks, definition } }: { run: Inspected }) {
  const { failedTaskId, ended } = execution
  const { data } = useLive(
    async () => readFailureChain({ execution, task: await readFailedTask(execution) }, definition),
    [failedTaskId, ended],
    once,
  )
  const chain = data ?? [{ execution, task: tasks?.find(({ id }) => id === failedTaskId) }]
  return (
    <Notice tone={hasFailed(execution) ? 'bad' : 'quiet'}>
      <Chain of={chain} open />
    </Notice>
  )
}

/** Shows the error of a task, which its execution may have handled. */
export function TaskError({ task, run }: { task: Task; run: Inspected }) {
  const first: FailureLevel = { execution: { reason: task.reason }, task }
  const { data } = useLive(() => readFailureChain(first, run.definition), [task.id, task.ended], once)
  const open = task.id !== run.execution?.failedTaskId
  const fromChild = data?.[1] || childPrefix.test(task.reason ?? '')
  return (
    <Notice tone={hasFailed(task) ? 'bad' : 'quiet'}>
      {fromChild ? <Chain of={data ?? [first]} open={open} /> : <ErrorDetails of={task} open={open} />}
    </Notice>
  )
}

function Chain({ of: [level, ...rest], open, nested }: { of: FailureLevel[]; open: boolean; nested?: boolean }) {
  const { execution, task, note } = level
  const child = rest[0]?.execution
  const step = task?.kind === '$function' || execution.requestFunction ? undefined : task
  const reason = cause(execution.reason)
  const stepReason = (execution.function || step?.childId) && step?.reason
  const hasOwnReason = stepReason && !cause(stepReason).startsWith(reason) && !reason.startsWith(`${step.ref} `)
  const label = step && (
    <>
      {execution.function && step.childId ? 'Call' : 'Step'}{' '}
      <a href={nested ? taskHref(step.id) : here({ task: step.id })} data-replace={!nested || undefined}>
        {step.ref}
      </a>{' '}
      {/* An attempt that never started, such as a parked one, must not count. */}
      failed{step.retry && step.started ? ` ${step.retry + 1} times` : ''}
    </>
  )
  return (
    <>
      {hasOwnReason && <p>{reason}</p>}
      {child ? (
        <>
          <p>
            {label} in the child{' '}
            <a href={href(['executions', child.id])}>
              {child.definition} {shortId(child.id)}
            </a>
            :
          </p>
          <Chain of={rest} open={open} nested />
        </>
      ) : (
        <ErrorDetails
          of={{ reason: stepReason ? cause(stepReason.replace(childPrefix, '')) : reason, output: task?.output }}
          open={open}
        >
          {label && <strong>{label}: </strong>}
        </ErrorDetails>
      )}
      {note && (
        <p>
          The child <ExecutionLink id={task?.childId} /> {note}
        </p>
      )}
    </>
  )
}
