// The dialog in which an operator runs or dismisses single compensations.
import { call, requireFeature } from '../api/call'
import { once, useLive } from '../api/live'
import type { Execution, RemainingCompensation } from '../api/types'
import { plural } from '../format'
import { type Action, reasonField } from '../ui/action'
import type { InputProps, Values } from '../ui/form'
import { Loaded } from '../ui/page'
import { Notice } from '../ui/status'
import { command } from '../ui/text'

/** The choice for each compensation, by its number. The form stores it as JSON. */
type Choices = Record<string, string>

function selectionOf({ choices }: Values) {
  const chosen = (choice: string) =>
    Object.entries(JSON.parse(choices) as Choices).flatMap(([number, value]) => (value === choice ? [+number] : []))
  return { run: chosen('run'), dismiss: chosen('dismiss') }
}

export function compensate({ id: executionId = '', ended }: Execution, subject: string): Action {
  async function resolve(values: Values, more: { dryRun: true } | { requestId: string }) {
    await requireFeature('compensation_selection', 'Compensate')
    return call('Execution.ResolveCompensations', {
      executionId,
      reason: values.reason,
      ...selectionOf(values),
      ...more,
    })
  }
  return {
    label: 'Compensate',
    subject,
    look: 'primary',
    operation: 'Execution.ResolveCompensations',
    says: ended
      ? 'Choose the compensations to run or to dismiss. A failed one keeps its idempotency key. The others stay listed.'
      : 'These compensations can run when the execution has ended. Until then, you can dismiss one whose work is still valid, or that you have undone yourself.',
    fields: {
      choices: {
        label: 'Compensations',
        initial: '{}',
        control: (input) => <ChoiceList {...input} executionId={executionId} mayRun={!!ended} />,
      },
      reason: reasonField,
    },
    preview: async (values) => {
      const { run, dismiss } = selectionOf(values)
      if (run.length + dismiss.length === 0) return null
      const { warning } = await resolve(values, { dryRun: true })
      return (
        <Notice tone={warning ? 'warn' : 'quiet'}>
          This runs {plural(run.length, 'compensation')}, and permanently dismisses {dismiss.length}.
          {warning && ` Warning: ${warning}.`}
        </Notice>
      )
    },
    command: (values) => {
      const { run, dismiss } = selectionOf(values)
      const flags = { run: run.join(','), dismiss: dismiss.join(','), reason: values.reason }
      return command('execution compensate', [executionId], flags.run || flags.dismiss ? flags : { 'dry-run': true })
    },
    run: (values, requestId) => resolve(values, { requestId }),
  }
}

function ChoiceList({ executionId, mayRun, value, onChange }: InputProps & { executionId: string; mayRun: boolean }) {
  const listed = useLive(() => call('Execution.Get', { executionId, compensations: true }), executionId, once)
  const choices = JSON.parse(value) as Choices
  const nothingChosen = !Object.values(choices).some(Boolean)
  return (
    <Loaded live={listed}>
      {({ execution, compensations = [] }) => (
        <>
          {compensations.map(({ number = 0, ...compensation }, i) => (
            <label class="field" key={number}>
              <span>
                {number}. {compensation.name}
              </span>
              <Description {...compensation} />
              <select
                value={choices[number] ?? ''}
                required={nothingChosen && i === 0}
                onInput={({ currentTarget }) => onChange(JSON.stringify({ ...choices, [number]: currentTarget.value }))}
              >
                <option value="">Leave it listed</option>
                {mayRun && <option value="run">Run</option>}
                <option value="dismiss">Dismiss</option>
              </select>
            </label>
          ))}
          {(execution?.failedCompensations ?? 0) > compensations.length && (
            <p>The list omits {plural(execution!.failedCompensations! - compensations.length, 'compensation')}.</p>
          )}
        </>
      )}
    </Loaded>
  )
}

function Description(compensation: RemainingCompensation) {
  const { input, reason, idempotencyKey, compensatedKey, inDoubt, earlierRound } = compensation
  return (
    <>
      <code class="input">{input ?? 'The input is too large to list.'}</code>
      <small>
        {compensatedKey && `It undoes the step with the idempotency key ${compensatedKey}. `}
        {idempotencyKey ? `Failed with the idempotency key ${idempotencyKey}: ${reason}. ` : 'It has not run. '}
        {inDoubt
          ? 'A restart or a rerun may have repeated its work. Check whether that work is a duplicate or still valid.'
          : earlierRound && 'It belongs to an earlier round, whose work may still be valid.'}
      </small>
    </>
  )
}
