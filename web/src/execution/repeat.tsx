// A possible repeat is parked before it runs, until an operator decides whether an earlier call has done its work.
import { call } from '../api/call'
import { useLive } from '../api/live'
import type { ResolveParkedRequest, Task } from '../api/types'
import { literal } from '../search/complete'
import { taskHref } from '../search/links'
import { type Action, reasonField } from '../ui/action'
import type { Values } from '../ui/form'
import { Loaded } from '../ui/page'
import { Json } from '../ui/payload'
import { Status } from '../ui/status'
import { command } from '../ui/text'
import { shownStatus } from './rows'

/** Reads a parked call and the newest attempt of an earlier call, with their payloads. */
async function readCalls({ id, executionId }: Task, earlier = ''): Promise<Task[]> {
  const query = `workflowId = ${executionId} AND taskReferenceName = ${literal(earlier)}`
  let newest: string | undefined
  let cursor: string | undefined
  do {
    const page = await call('Task.List', { query, cursor })
    newest = page.tasks?.at(-1)?.task?.id ?? newest
    cursor = page.next
  } while (cursor)
  const ids = newest ? [id, newest] : [id]
  return Promise.all(ids.map(async (taskId) => (await call('Task.Get', { taskId })).task!))
}

function Comparison({ of }: { of: Task[] }) {
  return (
    <div class="comparison">
      {of.map((task) => (
        <div class="stack" key={task.id}>
          <p>
            <a href={taskHref(task.id)}>{task.ref}</a> <Status of={shownStatus(task)} />{' '}
            {task.key && <small>Key: {task.key}</small>}
          </p>
          <Json title={`Arguments of ${task.ref}`} text={task.input} />
          {task.status === 'COMPLETED' && <Json title={`Result of ${task.ref}`} text={task.output} />}
        </div>
      ))}
    </div>
  )
}

/** Shows a possible repeat beside the call that it may repeat. */
export function ComparedCalls({ task }: { task: Task }) {
  const calls = useLive(() => readCalls(task, task.mayRepeat), task.id!)
  return <Loaded live={calls}>{(both) => <Comparison of={both} />}</Loaded>
}

/** Returns the two answers. Neither is the primary button, because only the operator knows which one is safe. */
export function repeatActions(task: Task): Action[] {
  const { executionId, ref, mayRepeat } = task
  function answer(request: (values: Values) => ResolveParkedRequest): Omit<Action, 'label' | 'says'> {
    const send = (values: Values, options: ResolveParkedRequest) =>
      call('Task.ResolveParked', { executionId, ref, ...request(values), ...options })
    return {
      subject: `(${ref})`,
      operation: 'Task.ResolveParked',
      async preview(values) {
        if (values.earlier === '') throw new Error('Enter the reference name of the earlier call.')
        await send(values, { dryRun: true })
        return <Comparison of={await readCalls(task, values.earlier ?? mayRepeat)} />
      },
      command(values) {
        const { action, newWork, sameAs } = request(values)
        const flags = { execution: executionId, call: ref, 'new-work': newWork, 'same-as': sameAs }
        return command(`task parked ${action!.toLowerCase()}`, [], { ...flags, reason: values.reason })
      },
      run: (values, requestId) => send(values, { reason: values.reason, requestId }),
    }
  }
  return [
    {
      ...answer(() => ({ action: 'RESUME', newWork: true })),
      label: 'Run as new work',
      says: 'The call runs with its own idempotency key. If an earlier call has done the same work, the effect happens twice.',
      fields: { reason: reasonField },
    },
    {
      ...answer(({ earlier }) => ({ action: 'COMPLETE', sameAs: earlier })),
      label: 'Treat as same work',
      says: 'The call does not run, and gets the result or error of the earlier call. If the earlier call is held for a retry, it runs first.',
      fields: {
        earlier: { label: 'Earlier call', initial: mayRepeat, hint: 'A call of this step that followed the failure.' },
        reason: reasonField,
      },
    },
  ]
}
