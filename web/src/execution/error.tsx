// Shows the error of a task with its type, causes and stack trace.
import type { ComponentChildren } from 'preact'
import { useMemo } from 'preact/hooks'
import { here } from '../address'
import { call } from '../api/call'
import { once, useLive } from '../api/live'
import type { Task } from '../api/types'
import { cause } from '../format'
import { Notice } from '../ui/status'
import { type ParsedError, parseError } from './parse-error'
import { hasFailed, type Inspected } from './rows'

interface ErrorProps {
  of: Pick<Task, 'reason' | 'output'>
  /** Whether the stack trace is initially expanded. */
  open?: boolean
  /** Precedes the message. */
  children?: ComponentChildren
}

export function ErrorDetails({ of: { reason, output }, open, children }: ErrorProps) {
  const error = useMemo(() => parseError(reason, output), [reason, output])
  const { type, message } = error
  return (
    <>
      <p>
        {children}
        {type && <code class="error-type">{type}</code>}
        {type && message && ': '}
        {message}
      </p>
      <ErrorTrace of={error} open={open} />
    </>
  )
}

/** Shows the causes and the stack trace of an error, without its message. */
export function ErrorTrace({ of: { causes, stack }, open }: { of: ParsedError; open?: boolean }) {
  return (
    <>
      {causes.map((text) => (
        <p>Caused by {text}</p>
      ))}
      {stack && (
        <details open={open}>
          <summary>Stack trace</summary>
          <pre tabIndex={0}>{stack}</pre>
        </details>
      )}
    </>
  )
}

/** Explains why an execution ended without completing. */
export function EndReason({ run: { execution = {}, tasks } }: { run: Inspected }) {
  const { failedTaskId: taskId, ended } = execution
  // Inspect omits the task's output, which has the type and the stack trace.
  const { data } = useLive(
    async () =>
      taskId && (execution.function || execution.requestFunction) ? call('Task.Get', { taskId }) : undefined,
    [taskId, ended],
    once,
  )
  const task = data?.task ?? tasks?.find(({ id }) => id === taskId)
  const step = task?.kind === '$function' || execution.requestFunction ? undefined : task
  const reason = cause(execution.reason)
  const fromCall = execution.function && step?.reason
  return (
    <Notice tone={hasFailed(execution) ? 'bad' : 'quiet'}>
      {fromCall && reason !== step.reason && !reason.startsWith(`${step.ref} `) && <p>{reason}</p>}
      <ErrorDetails of={fromCall ? step : { reason, output: task?.output }} open>
        {step && (
          <strong>
            Step{' '}
            <a href={here({ task: step.id })} data-replace>
              {step.ref}
            </a>{' '}
            {/* An attempt that never started, such as a parked one, must not count. */}
            failed{step.retry && step.started ? ` ${step.retry + 1} times` : ''}:{' '}
          </strong>
        )}
      </ErrorDetails>
    </Notice>
  )
}
