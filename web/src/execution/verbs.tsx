// What people can do to one execution, and what each of it does.
import { go } from '../address'
import { waitingTask } from '../api/access'
import { call, hasFeature, requireFeature } from '../api/call'
import { rejectionOf } from '../api/request'
import type { BulkExecutionsRequest, Execution, Task, TaskStatus, WaitReason } from '../api/types'
import { shortId } from '../format'
import { finalFieldIfSupported } from '../forward/final'
import { retryStalled } from '../forward/retry'
import { title } from '../graph/kinds'
import { asObject, fieldsOf, wrapped } from '../json'
import { PageScript } from '../scripts'
import { executionOf } from '../search/links'
import { type Action, payloadField, reasonField } from '../ui/action'
import { withCode } from '../ui/advice'
import type { Field } from '../ui/form'
import { Notice } from '../ui/status'
import { command } from '../ui/text'
import { compensate } from './compensate'
import { confirmRepeat } from './failure-workflow'
import { parkedActions } from './parked'
import { rerun, rerunWithResult, retryCall, retryOrRestart, upgrade } from './repairs'
import { hasEffect, hasFailed, type Inspected, isOpen } from './rows'

/** The verbs that take nothing but a reason, and so are offered for many executions too. */
export const plainVerbs = {
  Pause: 'No new steps start until the execution is resumed. Running tasks can finish.',
  Resume: 'The execution continues from where it was paused.',
  Retry: 'Failed and canceled steps get another attempt. Completed steps do not run again.',
  Restart:
    'The execution runs again from its first step, with the same ID and input. Its existing tasks are discarded.',
  Terminate: 'The execution and its children stop now. Open tasks are canceled. Completed work is not undone.',
  Delete: 'The execution is permanently deleted, with its tasks and its trace.',
}

export type PlainVerb = keyof typeof plainVerbs

export const cancelEffect =
  'The execution stops waiting, and its queued steps are canceled. Running steps can finish. Its compensations then undo its work, and it ends.'

export const reusedKeyEffect = 'A new start with its key would repeat its effects.'

const valueField: Field = { ...payloadField, hint: 'Any JSON value, such as "yes" or {"approved": true}.' }

const outputField: Field = { label: 'Output', kind: 'code', initial: '{}' }

/** Throws the error that the operation would return, and asks for confirmation if it would return a warning. */
async function dryRun(id: string, request: BulkExecutionsRequest, showWarning = confirmRepeat) {
  const { results } = await call('Execution.Bulk', { ...request, executionIds: [id], dryRun: true })
  if (results?.[0].error) throw rejectionOf(results[0].error)
  return showWarning(results?.[0].warning)
}

const warningNotice = (warning?: string) => warning && <Notice tone="warn">{withCode(warning)}</Notice>

/** compensates is true if a step of the execution's JSON definition has a compensation. */
export function executionActions(
  { execution = {}, tasks = [], reasons = [] }: Inspected,
  compensates: boolean,
): Action[] {
  const { id = '', status } = execution
  const subject = `${execution.definition} ${shortId(id)}`
  const plain = (label: Exclude<PlainVerb, 'Delete'>, look?: Action['look'], more = ''): Action => ({
    label,
    subject,
    look,
    operation: `Execution.${label}`,
    says: plainVerbs[label] + more,
    decline: label === 'Terminate' ? declineStop(execution) : undefined,
    fields: { reason: reasonField },
    command: ({ build, reason }) => command(`execution ${label.toLowerCase()}`, [id], { build, reason }),
    ...(label === 'Retry' || label === 'Restart'
      ? retryOrRestart(label, execution)
      : {
          preview: () => dryRun(id, { verb: label.toUpperCase() as Uppercase<PlainVerb> }),
          run: ({ reason }, requestId) => call(`Execution.${label}`, { executionId: id, reason, requestId }),
        }),
  })
  const begin = execution.delayedUntil ? [beginNow(id, subject)] : []
  if (!execution.ended && execution.requestFunction)
    return [
      ...begin,
      status === 'PAUSED' ? plain('Resume', 'primary') : plain('Pause'),
      cancelRequest(execution, subject),
    ]
  if (!execution.ended) {
    const wait = tasks.find(takesSignal)
    const awaited = tasks.find((task) => isOpen(task) && task.kind === '$signal')
    const callbacks = tasks.filter((task) => isOpen(task) && task.kind === '$callback')
    const undoes = execution.function || compensates || execution.compensating
    return [
      ...begin,
      ...retryActions(execution, reasons, subject),
      ...(callbacks.length === 1 ? [completeCallback(callbacks[0])] : []),
      ...(execution.function
        ? [signalFunction(id, awaited?.name)]
        : [...(wait ? [signal(wait)] : []), sendMessage(id, subject)]),
      status === 'PAUSED' ? plain('Resume', 'primary') : plain('Pause'),
      ...(execution.compensating || (execution.delayedUntil && !execution.function)
        ? []
        : [upgrade(execution, subject)]),
      ...(undoes && !execution.compensating ? cancelActions(execution, subject) : []),
      plain(
        'Terminate',
        'danger',
        (undoes ? ' Compensations do not run.' : '') + named('Open tasks', tasks.filter(isOpen)),
      ),
    ]
  }
  const unfinished = tasks.filter((task) => !task.retried && (hasFailed(task) || task.status === 'CANCELED'))
  const isKeyedChild = !!execution.key && !!execution.parentTaskId
  const remove: Action = {
    label: 'Delete',
    subject,
    look: 'danger',
    operation: 'Execution.Delete',
    says: plainVerbs.Delete + (execution.forwardOnly && execution.key && !isKeyedChild ? ` ${reusedKeyEffect}` : ''),
    // The warning is in a lazily loaded script, to keep the first page small.
    preview: async () => isKeyedChild && (await import('../pages/pages')).keyedChildWarning(execution, reasons),
    command: () => command('execution delete', [id]),
    run: (_, requestId) => call('Execution.Delete', { executionId: id, requestId }).then(() => go('/executions')),
  }
  if (execution.forwardOnly) return [remove]
  return [
    ...(execution.failedCompensations ? [compensate(execution, subject)] : []),
    ...(status === 'COMPLETED' || execution.compensated || execution.entity || wasRead(execution)
      ? []
      : [
          plain(
            'Retry',
            'primary',
            execution.function
              ? ' To retry a call whose error the function has caught, select that call.'
              : named('Failed or canceled', unfinished),
          ),
        ]),
    ...(wasRead(execution) ? [] : [plain('Restart')]),
    remove,
  ]
}

/** Reports whether a finished execution is a request that its target has read. Such a request cannot run again. */
function wasRead({ requestTargetId, status, output }: Execution): boolean {
  const { read } = asObject(asObject(fieldsOf(output).error).data)
  return !!requestTargetId && (status === 'COMPLETED' || read !== false)
}

function named(what: string, tasks: Task[]): string {
  const refs = tasks.slice(0, 8).map(title)
  return refs.length ? ` ${what}: ${refs.join(', ')}${tasks.length > refs.length ? ' and more' : ''}.` : ''
}

export function taskActions(execution: Execution, task: Task): Action[] {
  if (execution.requestFunction) return []
  // The server lists the operations on the other calls of a forward-only execution in WaitReason.remedy.
  if (execution.forwardOnly && !(isOpen(task) && (task.kind === '$signal' || task.kind === '$callback'))) return []
  if (task.parked) return parkedActions(task)
  if (execution.function) {
    if (isOpen(task) && task.kind === '$callback') return [completeCallback(task)]
    if (isOpen(task) && task.kind === '$signal') return [signalFunction(execution.id!, task.name)]
    // The code ends a function, and a rerun cannot start at a record that did no work.
    if (['$function', '$value', '$compensation', '$cancellation', '$reply', 'SET_VARIABLE'].includes(task.kind ?? ''))
      return []
    if (isOpen(task) && task.kind === 'WAIT') return [finish(task)]
  }
  if (isOpen(task))
    return takesSignal(task) ? [signal(task)] : task.queue || task.kind === 'HUMAN' ? [finish(task)] : []
  // A function can be rerun from a call that precedes all compensated work. The dry run refuses any other call.
  const repeatable = execution.function ? !task.compensation && !execution.entity : !execution.compensated
  if (!execution.ended || !repeatable) return []
  const takesResult = execution.function && ['$step', '$signal', 'SIMPLE'].includes(task.kind ?? '')
  const retriable =
    execution.function &&
    execution.status !== 'COMPLETED' &&
    !execution.compensated &&
    hasFailed(task) &&
    !task.retried &&
    hasEffect(task)
  return [
    ...(retriable ? [retryCall(execution, task)] : []),
    rerun(execution, task),
    ...(takesResult ? [rerunWithResult(execution, task)] : []),
  ]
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
    says: 'The waiting step finishes now, with this status and output.',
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

function signalFunction(executionId: string, awaited = ''): Action {
  return {
    label: 'Signal',
    subject: 'the function',
    operation: 'Execution.Signal',
    says: 'The function receives the signal by its name. If it is not waiting for that name yet, the signal is kept.',
    fields: {
      ref: { label: 'Name', initial: awaited, required: true },
      output: valueField,
      key: { label: 'Deduplication key', hint: 'Optional. The function ignores later signals with this name and key.' },
      reason: reasonField,
    },
    command: ({ ref, output, key, reason }) =>
      command('execution signal', [executionId], { ref, payload: wrapped(output), 'dedup-key': key, reason }),
    async run({ ref, output, key, reason }, requestId) {
      if (key) await requireFeature('interaction', 'Deduplication key')
      const request = {
        executionId,
        ref,
        output: wrapped(output),
        key,
        reason: reason || 'from the console',
        requestId,
      }
      if ((await call('Execution.Signal', request)).duplicate)
        return {
          view: (
            <div class="stack">
              <Notice tone="warn">The signal was ignored, because an earlier signal had the same name and key.</Notice>
            </div>
          ),
        }
    },
  }
}

function completeCallback({ executionId, ref }: Task): Action {
  return {
    label: 'Complete callback',
    subject: `(${ref})`,
    operation: 'Execution.Signal',
    says: 'The function receives this payload instead of a POST to the callback URL. If the payload does not fit its type, the callback stays open.',
    fields: { output: valueField, reason: reasonField },
    command: ({ output, reason }) =>
      command('execution signal', [executionId], { ref, payload: wrapped(output), reason }),
    run: ({ output, reason }, requestId) =>
      call('Execution.Signal', {
        executionId,
        ref,
        output: wrapped(output),
        reason: reason || 'from the console',
        requestId,
      }),
  }
}

function beginNow(executionId: string, subject: string): Action {
  return {
    label: 'Begin now',
    subject: `(${subject})`,
    look: 'primary',
    operation: 'Execution.ResetCallbacks',
    says: 'The start delay ends now. Policies and limits still apply.',
    fields: { reason: reasonField },
    command: ({ reason }) => command('execution reset-callbacks', [executionId], { reason }),
    run: ({ reason }, requestId) =>
      call('Execution.ResetCallbacks', { executionId, reason: reason || 'ended the start delay', requestId }),
  }
}

const cancelRequest = (execution: Execution, subject: string): Action => ({
  ...cancelActions(execution, subject)[0],
  confirm: 'Cancel the request',
  decline: 'Keep the request',
  says: 'An unread request is removed from the inbox. If the function has read it, the function still processes it, and the reply is discarded.',
})

/** Returns the action that continues the waiting attempts of an open execution, if it has any. */
function retryActions({ id, definition, forwardOnly }: Execution, reasons: WaitReason[], subject: string): Action[] {
  const delayed = reasons.filter(
    ({ kind, taskId, until }) => taskId && (kind === 'backoff' || (kind === 'stalled' && until)),
  )
  if (!forwardOnly) return delayed.length ? [retryNow(delayed, subject)] : []
  // Without a child, the stall of another execution belongs to the holder of a lock, which has its own button.
  const hasChild = reasons.some(({ kind }) => kind === 'child')
  const applies = reasons.some(
    ({ kind, remedy }) => kind === 'backoff' || (remedy?.retry && (hasChild || remedy.executionId === id)),
  )
  return applies ? [retryStalled({ executionId: id, definition })] : []
}

/** The delayed attempts may belong to sub-workflows, so each of their executions gets its own request. */
function retryNow(delayed: WaitReason[], subject: string): Action {
  const ids = [...new Set(delayed.map(({ taskId }) => executionOf(taskId!)))]
  return {
    label: 'Retry now',
    subject: `(${subject})`,
    look: 'primary',
    operation: 'Execution.ResetCallbacks',
    says: 'Attempts that wait for their retry delay are queued now. Limits and circuit breakers still apply.',
    fields: { reason: reasonField },
    command: ({ reason }) => command('execution retry-now', ids, { reason }),
    run: ({ reason }, requestId) =>
      Promise.all(
        ids.map((executionId, i) =>
          call('Execution.ResetCallbacks', { executionId, retriesOnly: true, reason, requestId: `${requestId}-${i}` }),
        ),
      ),
  }
}

/** Returns the label of the button that declines to stop an execution. "Keep running" fits only one that is running. */
const declineStop = ({ status, canceling, compensating }: Execution): string | undefined =>
  status === 'RUNNING' && !canceling && !compensating ? 'Keep running' : undefined

export function cancelActions(execution: Execution, subject: string): Action[] {
  const { id: executionId = '', canceling, forwardOnly } = execution
  // A forward-only function whose step is stalled can still handle the request.
  const stalled = forwardOnly ? execution.stalledAt === '$function' : execution.stalled
  const cancel = (label: string, confirm: string, says: string, force = false): Action => ({
    label,
    confirm,
    decline: declineStop(execution),
    subject,
    look: 'danger',
    operation: 'Execution.Cancel',
    says,
    fields: {
      ...(!force && !execution.requestFunction && { final: finalFieldIfSupported(!!forwardOnly) }),
      reason: reasonField,
    },
    preview: async ({ final }) => (
      <>
        {!execution.requestFunction && <PageScript>{(s) => <s.PendingCompensations id={executionId} />}</PageScript>}
        {await dryRun(
          executionId,
          { verb: 'CANCEL', final: !!final && (await hasFeature('cancel_final')) },
          forwardOnly ? warningNotice : confirmRepeat,
        )}
      </>
    ),
    command: ({ final, reason }) => command('execution cancel', [executionId], { force, final: !!final, reason }),
    async run({ final, reason }, requestId) {
      if (final) await requireFeature('cancel_final', 'Final')
      await call('Execution.Cancel', { executionId, force, final: !!final, reason, requestId })
    },
  })
  const request = canceling
    ? cancel(
        'Cancel again',
        'Cancel the execution again',
        'The function has not ended since the last request. Its calls are interrupted again, unless they are running or shielded.',
      )
    : cancel('Cancel', 'Cancel the execution', cancelEffect)
  const forced = cancel(
    'Force cancel',
    'Force the cancellation',
    'The function can make no further calls, not even to clean up. Running steps can finish. The server then runs the registered compensations, and the execution ends.',
    true,
  )
  return canceling || stalled ? [request, forced] : [request]
}

function sendMessage(executionId: string, subject: string): Action {
  return {
    label: 'Send message',
    subject: `to ${subject}`,
    operation: 'Execution.PushMessage',
    says: 'A PULL_WORKFLOW_MESSAGES step receives the message. If no such step is waiting, the execution keeps the message until one reads it.',
    fields: { body: { label: 'Message', kind: 'code', initial: '{}', hint: 'A JSON object.', required: true } },
    command: ({ body }) => command('execution message', [executionId], { body }),
    run: ({ body }, requestId) => call('Execution.PushMessage', { executionId, body, requestId }),
  }
}

function finish({ id: taskId, ref, kind, queue }: Task): Action {
  return {
    label: 'Finish',
    confirm: 'Finish the task',
    subject: `${ref} manually`,
    operation: 'Task.Update',
    target: () => (kind === 'HUMAN' ? waitingTask : queue),
    says: 'The task finishes with this status and output. If a worker is running it, the result of that worker will be rejected.',
    fields: resultFields,
    command: ({ status, output, reason }) => command('task update', [taskId], { status, result: output, reason }),
    async run({ status, output, reason }, requestId) {
      const { ignored } = await call('Task.Update', { taskId, status: status as TaskStatus, output, reason, requestId })
      if (ignored) throw new Error('The task has already finished. Nothing was changed.')
    },
  }
}

export function skip(executionId: string, ref: string): Action {
  return {
    label: 'Skip',
    confirm: 'Skip the step',
    subject: ref,
    operation: 'Execution.Skip',
    says: 'The step will not run. Later steps use this output instead.',
    fields: { output: outputField, reason: reasonField },
    preview: ({ output }) => dryRun(executionId, { verb: 'SKIP', ref, output }),
    command: ({ output, reason }) => command('execution skip', [executionId], { ref, result: output, reason }),
    run: ({ output, reason }, requestId) => call('Execution.Skip', { executionId, ref, output, reason, requestId }),
  }
}
