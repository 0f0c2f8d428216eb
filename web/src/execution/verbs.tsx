// What people can do to one execution, and what each of it does.
import { go } from '../address'
import { call } from '../api/call'
import type { BulkExecutionsRequest, Execution, Task, TaskStatus } from '../api/types'
import { plural, shortId } from '../format'
import { pretty } from '../json'
import { type Action, reasonField } from '../ui/action'
import type { Field } from '../ui/form'
import { Notice } from '../ui/status'
import { command } from '../ui/text'
import { hasFailed, type Inspected, isOpen } from './rows'

/** The verbs that take nothing but a reason, and so are offered for many executions too. */
export const plainVerbs = {
  Pause: 'No further step begins until it is resumed. Tasks that are under way may finish.',
  Resume: 'It goes on where it was paused.',
  Retry: 'Steps that failed or were canceled get another attempt. Completed steps are kept, and do not run again.',
  Restart: 'It runs again from its first step, with the same id and input. All its tasks so far are discarded.',
  Terminate: 'It ends now, with its children. Open tasks are canceled; what workers have done is not undone.',
  Delete: 'It is removed for good, with its tasks and its trace.',
}

export type PlainVerb = keyof typeof plainVerbs

const outputField: Field = { label: 'Output', kind: 'code', initial: '{}' }

/** Fails with the refusal that the verb would get. */
async function dryRun(id: string, request: BulkExecutionsRequest): Promise<undefined> {
  const { results } = await call('Execution.Bulk', { ...request, executionIds: [id], dryRun: true })
  if (results?.[0].error) throw new Error(results[0].error.message)
}

export function executionActions({ execution = {}, tasks = [] }: Inspected): Action[] {
  const { id = '', status } = execution
  const subject = `${execution.definition} ${shortId(id)}`
  const plain = (label: Exclude<PlainVerb, 'Delete'>, look?: Action['look'], more = ''): Action => ({
    label,
    subject,
    look,
    operation: `Execution.${label}`,
    says: plainVerbs[label] + more,
    fields: { reason: reasonField },
    preview: () => dryRun(id, { verb: label.toUpperCase() as Uppercase<PlainVerb> }),
    command: ({ reason }) => command(`execution ${label.toLowerCase()}`, [id], { reason }),
    run: ({ reason }, requestId) => call(`Execution.${label}`, { executionId: id, reason, requestId }),
  })
  if (!execution.ended) {
    const wait = tasks.find(takesSignal)
    return [
      ...(wait ? [signal(wait)] : []),
      status === 'PAUSED' ? plain('Resume', 'primary') : plain('Pause'),
      upgrade(execution, subject),
      plain('Terminate', 'danger', named('Open now', tasks.filter(isOpen))),
    ]
  }
  const unfinished = tasks.filter((task) => !task.retried && (hasFailed(task) || task.status === 'CANCELED'))
  const remove: Action = {
    label: 'Delete',
    subject,
    look: 'danger',
    operation: 'Execution.Delete',
    says: plainVerbs.Delete,
    command: () => command('execution delete', [id]),
    run: (_, requestId) => call('Execution.Delete', { executionId: id, requestId }).then(() => go('/executions')),
  }
  return [
    ...(status === 'COMPLETED' ? [] : [plain('Retry', 'primary', named('Failed or canceled', unfinished))]),
    plain('Restart'),
    remove,
  ]
}

function named(what: string, tasks: Task[]): string {
  const refs = tasks.slice(0, 8).map((task) => task.ref)
  return refs.length ? ` ${what}: ${refs.join(', ')}${tasks.length > refs.length ? ' and more' : ''}.` : ''
}

export function taskActions(execution: Execution, task: Task): Action[] {
  if (isOpen(task))
    return takesSignal(task) ? [signal(task)] : task.queue || task.kind === 'HUMAN' ? [finish(task)] : []
  return execution.ended ? [rerun(execution, task)] : []
}

const takesSignal = (task: Task): boolean => isOpen(task) && (task.kind === 'WAIT' || task.kind === 'YIELD')

const resultFields = {
  status: { label: 'Status', options: ['COMPLETED', 'FAILED'] },
  output: outputField,
  reason: reasonField,
}

function signal({ executionId, step: ref }: Task): Action {
  return {
    label: 'Signal',
    subject: ref,
    operation: 'Execution.Signal',
    says: 'The wait ends now, with this status and output.',
    fields: resultFields,
    command: ({ status, output, reason }) =>
      command('execution signal', [executionId], { ref, status, payload: output, reason }),
    // Only a signal with a reason is kept in the trace.
    run: ({ status, output, reason }, requestId) =>
      call('Execution.Signal', {
        executionId,
        ref,
        status: status as TaskStatus,
        output,
        reason: reason || 'from the console',
        requestId,
      }),
  }
}

function finish({ id: taskId, ref }: Task): Action {
  return {
    label: 'Finish',
    subject: `${ref} by hand`,
    operation: 'Task.Update',
    says: 'The task ends with this status and output. If a worker has it, its report will be refused.',
    fields: resultFields,
    command: ({ status, output, reason }) => command('task update', [taskId], { status, result: output, reason }),
    async run({ status, output, reason }, requestId) {
      const { ignored } = await call('Task.Update', { taskId, status: status as TaskStatus, output, reason, requestId })
      if (ignored) throw new Error('The task has ended meanwhile; nothing was changed.')
    },
  }
}

function rerun({ id: executionId }: Execution, task: Task): Action {
  // Input that was not edited is not sent back: secrets stand in it by their names only.
  const initial = pretty(task.input ?? '{}')
  const edited = (input: string) => (input === initial ? '' : input)
  return {
    label: 'Rerun from here',
    subject: `(${task.ref})`,
    operation: 'Execution.Rerun',
    says: 'This step runs again. The tasks that came after it are discarded and run again too; those before it are kept.',
    fields: { input: { label: 'Input', kind: 'code', initial }, reason: reasonField },
    preview: ({ input }) =>
      call('Execution.Rerun', { executionId, taskId: task.id, taskInput: edited(input), dryRun: true }).then(
        () => null,
      ),
    command: ({ input, reason }) =>
      command('execution rerun', [executionId], { from: task.id, 'task-input': edited(input), reason }),
    run: ({ input, reason }, requestId) =>
      call('Execution.Rerun', { executionId, taskId: task.id, taskInput: edited(input), reason, requestId }),
  }
}

export function skip(executionId: string, ref: string): Action {
  return {
    label: 'Skip',
    subject: ref,
    operation: 'Execution.Skip',
    says: 'The step will not run. Later steps read this output in its place.',
    fields: { output: outputField, reason: reasonField },
    preview: ({ output }) => dryRun(executionId, { verb: 'SKIP', ref, output }),
    command: ({ output, reason }) => command('execution skip', [executionId], { ref, result: output, reason }),
    run: ({ output, reason }, requestId) => call('Execution.Skip', { executionId, ref, output, reason, requestId }),
  }
}

function upgrade({ id: executionId, version: current }: Execution, subject: string): Action {
  return {
    label: 'Upgrade',
    subject,
    operation: 'Execution.Upgrade',
    says: 'It goes on by another version of its definition. What has run stays as it is.',
    fields: { version: { label: 'Version', kind: 'number', hint: 'Empty for the highest.' }, reason: reasonField },
    async preview(values) {
      const { version, skipped = [] } = await call('Execution.Upgrade', {
        executionId,
        version: Number(values.version),
        dryRun: true,
      })
      return (
        <Notice tone="active">
          From version {current} to {version}; {plural(skipped.length, 'step')} would be skipped
          {skipped.length > 0 && `: ${skipped.join(', ')}`}.
        </Notice>
      )
    },
    command: ({ version, reason }) => command('execution upgrade', [executionId], { version, reason }),
    run: ({ version, reason }, requestId) =>
      call('Execution.Upgrade', { executionId, version: Number(version), reason, requestId }),
  }
}
