// A parked call waits until an operator resumes it, fails it or supplies its result.
import { call } from '../api/call'
import type { ResolveParkedRequestAction, Task } from '../api/types'
import { plural } from '../format'
import { checked } from '../json'
import { taskHref } from '../search/links'
import { type Action, ActionButton, payloadField, reasonField } from '../ui/action'
import type { Field, Values } from '../ui/form'
import { Notice } from '../ui/status'
import { command } from '../ui/text'
import { ComparedCalls, repeatActions } from './repeat'
import type { Inspected } from './rows'

const shownSteps = 5

/** Lists the first parked call of each step. Its dialogs can also select the step's other calls. */
export function ParkedCalls({ run: { execution, tasks = [] } }: { run: Inspected }) {
  if (!execution?.parkedCalls) return null
  const steps = new Map<string | undefined, Task>()
  for (const task of tasks) if (task.parked && !steps.has(task.name)) steps.set(task.name, task)
  const listed = [...steps.values()].slice(0, shownSteps)
  return (
    <Notice tone="warn" icon="paused">
      <strong>{plural(execution.parkedCalls, 'parked call')}.</strong> The function waits for your decision.
      {execution.parkedCalls > listed.length && ' One call of each step is shown.'}
      {listed.map((task) => (
        <div class="parked" key={task.id}>
          <p>
            <a href={taskHref(task.id)}>{task.ref}</a>: {task.reason?.split('\n')[0]}
          </p>
          {task.mayRepeat && <ComparedCalls task={task} />}
          <div class="actions">
            {parkedActions(task).map((action) => (
              <ActionButton key={action.label} action={action} />
            ))}
          </div>
        </div>
      ))}
    </Notice>
  )
}

export function parkedActions(task: Task): Action[] {
  if (task.mayRepeat) return repeatActions(task)
  const { executionId, ref, name: step } = task
  const scope: Field = {
    label: 'Calls',
    options: ['call', 'step', 'all'],
    labels: {
      call: `Only ${ref}`,
      step: `All parked calls of ${step} in this execution`,
      all: `All parked calls of ${step} in all executions`,
    },
  }
  const selected = ({ scope = 'call' }: Values) =>
    scope === 'call' ? { executionId, ref } : scope === 'step' ? { executionId, step } : { step }
  function resolve(action: ResolveParkedRequestAction, label: string, says: string, look?: Action['look']): Action {
    async function send(values: Values, options: { dryRun: true } | { reason: string; requestId: string }) {
      const { result } = values
      if (action === 'COMPLETE') checked('Result', result)
      const { count } = await call('Task.ResolveParked', { action, result, ...selected(values), ...options })
      if (!count) throw new Error('The selected calls are no longer parked. Nothing was changed.')
      return count
    }
    return {
      label,
      subject: `(${ref})`,
      look,
      operation: 'Task.ResolveParked',
      says,
      fields: {
        ...(action === 'COMPLETE' ? { result: { ...payloadField, label: 'Result' } } : { scope }),
        reason: reasonField,
      },
      preview: async (values) => (
        <Notice tone="active">This applies to {plural(await send(values, { dryRun: true }), 'parked call')}.</Notice>
      ),
      command(values) {
        const [{ executionId: execution, ref: call, step }, { result, reason }] = [selected(values), values]
        return command(`task parked ${action.toLowerCase()}`, [], { execution, call, step, result, reason })
      },
      run: (values, requestId) => send(values, { reason: values.reason, requestId }),
    }
  }
  return [
    resolve(
      'RESUME',
      'Resume call',
      'Each call runs again with its idempotency key and all its retries. If a call has already had its effect, supply its result instead.',
      'primary',
    ),
    resolve('COMPLETE', 'Supply result', 'The call returns this result to its function, and does not run again.'),
    resolve(
      'FAIL',
      'Fail call',
      'Each call fails with its last error. A function that does not catch the error fails and runs its compensations.',
      'danger',
    ),
  ]
}
