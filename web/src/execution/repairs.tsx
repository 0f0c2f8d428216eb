// The actions that repair one execution. Each shows its plan first, and the server rejects a risky plan unless the
// request has its digest.
import type { ComponentChildren } from 'preact'
import { call, hasFeature, requireFeature } from '../api/call'
import { rejectionOf } from '../api/request'
import type { BulkResult, Execution, Task } from '../api/types'
import { buildField } from '../deployment/field'
import { plural } from '../format'
import { checked, pretty } from '../json'
import { type Action, payloadField, type Planned, reasonField } from '../ui/action'
import type { Field, Values } from '../ui/form'
import { Notice } from '../ui/status'
import { command } from '../ui/text'
import { confirmRepeat } from './failure-workflow'
import { otherWarning, Plan } from './plan'

/** The request fields that all repairs have. */
interface RepairOptions {
  build?: string
  dryRun?: boolean
  confirm?: string
  requireConfirmation?: boolean
  reason?: string
  requestId?: string
}

/**
 * Returns the dry run and the real run of a repair. note adds content above the plan. hidePlan omits a plan
 * that has no risks.
 */
function repair<T extends BulkResult>(
  send: (values: Values, options: RepairOptions) => Promise<T>,
  note?: (response: T, values: Values) => ComponentChildren,
  hidePlan = false,
): Pick<Action, 'plan' | 'run'> {
  return {
    async plan(values): Promise<Planned> {
      const response = await send(values, { build: values.build, dryRun: true })
      const [plan, warning] = [response.plan, otherWarning(response)]
      const view = (
        <>
          {note?.(response, values)}
          {plan && (!hidePlan || plan.needsConfirmation || plan.warnings) && <Plan of={[plan]} />}
          {confirmRepeat(warning)}
          {(plan?.needsConfirmation || plan?.warnings) && !warning && (
            <label class="confirm">
              <input type="checkbox" required /> Confirm this plan
            </label>
          )}
        </>
      )
      return { view, digest: plan?.needsConfirmation ? plan.digest : undefined }
    },
    run: async (values, requestId, confirm) =>
      send(values, {
        build: values.build,
        reason: values.reason,
        requestId,
        confirm,
        requireConfirmation: await hasFeature('repairs'),
      }),
  }
}

export const retryOrRestart = (label: 'Retry' | 'Restart', execution: Execution) => ({
  fields: { build: buildField(execution, label === 'Restart'), reason: reasonField },
  ...repair<BulkResult>(async (_, options) => {
    // An older node would ignore dryRun in the request for one execution, and make the change.
    if (options.dryRun && !(await hasFeature('repairs'))) return bulkDryRun(label, execution)
    return call(`Execution.${label}`, { executionId: execution.id, ...options })
  }),
})

/**
 * A bulk retry skips a child whose failure a function has handled. A single retry accepts that child, so its conflict
 * becomes a warning. The retry itself reports any other conflict.
 */
async function bulkDryRun(label: 'Retry' | 'Restart', { id = '', parentTaskId, failureWorkflowId }: Execution) {
  const verb = label === 'Retry' ? 'RETRY' : 'RESTART'
  const { results } = await call('Execution.Bulk', { verb, executionIds: [id], dryRun: true })
  const { error, warning } = results?.[0] ?? {}
  if (!error) return { warning }
  if (error.code !== 'conflict' || verb !== 'RETRY' || !parentTaskId) throw rejectionOf(error)
  return { warning: error.message + (failureWorkflowId ? '. Its failure workflow has already been started.' : '') }
}

export function retryCall(execution: Execution, { executionId, ref = '', name = '' }: Task): Action {
  return {
    label: 'Retry call',
    subject: `(${ref})`,
    look: 'primary',
    operation: 'Execution.Retry',
    says: 'The selected calls run again, even if the function has caught their errors. Completed calls are kept.',
    fields: {
      scope: {
        label: 'Calls',
        options: ['call', 'step'],
        labels: { call: `Only ${ref}`, step: `All failed calls of ${name}` },
      },
      build: buildField(execution),
      reason: reasonField,
    },
    command: ({ scope, build, reason }) =>
      command('execution retry', [executionId], { [scope]: scope === 'call' ? ref : name, build, reason }),
    ...repair(async ({ scope }, options) => {
      await requireFeature('repairs', 'Calls')
      const selected = scope === 'call' ? { calls: [ref] } : { steps: [name] }
      return call('Execution.Retry', { executionId, ...selected, ...options })
    }),
  }
}

const discardField: Field = { label: 'Discard signals and requests instead of delivering them again', kind: 'checkbox' }

const allLaterField: Field = {
  label: 'Also repeat the later calls of other batch items and branches',
  kind: 'checkbox',
}

async function repeatsAllLater({ allLater }: Values): Promise<boolean> {
  if (allLater) await requireFeature('rerun_all_later', 'Repeat the later calls')
  return !!allLater
}

async function discardsMessages({ discard }: Values): Promise<boolean> {
  if (discard) await requireFeature('repairs', 'Discard signals and requests')
  return !!discard
}

export function rerun(execution: Execution, { id: taskId, executionId, ref, input = '{}' }: Task): Action {
  // Unedited input is not sent back, because it has the names of secrets instead of their values.
  const initial = pretty(input)
  const edited = ({ input }: Values) => (input === initial ? '' : input)
  return {
    label: 'Rerun from here',
    subject: `(${ref})`,
    operation: 'Execution.Rerun',
    says: 'This step runs again, and so do the later tasks that may depend on it. Earlier tasks are kept.',
    fields: {
      input: { label: 'Input', kind: 'code', initial },
      ...(execution.function && { allLater: allLaterField, discard: discardField }),
      build: buildField(execution),
      reason: reasonField,
    },
    command: (values) =>
      command('execution rerun', [executionId], {
        from: taskId,
        'task-input': edited(values),
        'all-later': !!values.allLater,
        'discard-messages': !!values.discard,
        build: values.build,
        reason: values.reason,
      }),
    ...repair(async (values, options) => {
      const choices = { allLater: await repeatsAllLater(values), discardMessages: await discardsMessages(values) }
      return call('Execution.Rerun', { executionId, taskId, taskInput: edited(values), ...choices, ...options })
    }),
  }
}

export function rerunWithResult(
  execution: Execution,
  { id: taskId, executionId, ref, status, output = '{}' }: Task,
): Action {
  const initial = status === 'COMPLETED' ? pretty(output) : '{}'
  return {
    label: 'Rerun with result',
    subject: `(${ref})`,
    operation: 'Execution.Rerun',
    says: 'This call returns the result below, and does not run again. Later calls that may depend on it run again with new idempotency keys.',
    fields: {
      result: { ...payloadField, label: 'Result', initial },
      discard: discardField,
      build: buildField(execution),
      reason: reasonField,
    },
    command: ({ result, discard, build, reason }) =>
      command('execution rerun', [executionId], {
        from: taskId,
        result: result || 'JSON',
        'discard-messages': !!discard,
        build,
        reason,
      }),
    ...repair(
      async (values, options) => {
        // Without a result, or on an older node, the rerun would repeat the call.
        checked('Result', values.result)
        await requireFeature('rerun_result', 'Result')
        const discardMessages = await discardsMessages(values)
        return call('Execution.Rerun', { executionId, taskId, result: values.result, discardMessages, ...options })
      },
      (_, { result }) =>
        initial.includes('***') &&
        result.includes('***') &&
        confirmRepeat('The result contains ***. The function receives this text, not the masked value.'),
    ),
  }
}

export function upgrade(execution: Execution, subject: string): Action {
  const { id: executionId, version: current } = execution
  return {
    label: 'Upgrade',
    subject,
    operation: 'Execution.Upgrade',
    says: 'The execution continues with another version of its definition, or on another build. Finished steps do not change.',
    fields: {
      version: {
        label: 'Version',
        kind: 'number',
        hint: 'Leave empty for the highest version. A move to another build keeps the version by default.',
      },
      build: buildField(execution),
      reason: reasonField,
    },
    command: ({ version, build, reason }) => command('execution upgrade', [executionId], { version, build, reason }),
    ...repair(
      ({ version }, options) => call('Execution.Upgrade', { executionId, version: Number(version), ...options }),
      ({ version, skipped = [] }, { build }) => (
        <Notice tone="active">
          {build && `The execution moves to ${build}. `}
          {(!build || version !== current) && (
            <>
              From version {current} to {version}
              {!execution.forwardOnly && `; ${plural(skipped.length, 'step')} would be skipped`}
              {skipped.length > 0 && `: ${skipped.join(', ')}`}.
            </>
          )}
        </Notice>
      ),
      execution.forwardOnly,
    ),
  }
}
