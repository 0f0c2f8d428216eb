// Shows the stalls, unknown outcomes and other notable events of forward-only executions, with the operations that the
// server lists for them.
import type { ComponentChildren } from 'preact'
import { href } from '../address'
import type { Advice, Execution, Remedy, WaitReason } from '../api/types'
import { ErrorDetails } from '../execution/error'
import { cancelActions } from '../execution/verbs'
import { count, plural, shortId } from '../format'
import { asText, fieldsOf } from '../json'
import { Bulk } from '../search/bulk'
import { useCount } from '../search/counts'
import { query, taskHref } from '../search/links'
import { type Action, ActionButton, Button, reasonField } from '../ui/action'
import { AdvisedText } from '../ui/advice'
import { openDialog } from '../ui/dialog'
import { Facts } from '../ui/page'
import { Notice } from '../ui/status'
import { Copy, Time } from '../ui/text'
import { buttonFor } from './buttons'
import { finalEffect } from './final'
import { type CallState, resolveCall } from './resolve'
import { retryStalled } from './retry'
import { redeliver, redeliverLabel } from './signal'

/** Limits the banners of each kind. Each stall polls its own count. */
const maxShown = 3
const countIntervalMs = 3000

/** The heading of each kind of reason whose banner shows the text of the server. */
const headings: Record<string, string> = {
  leased: 'A step has been running for over a minute',
  supplied_result: 'The supplied result may be wrong',
  unreadable_signal: 'Unreadable signal',
  caught_cancel: 'The function caught a cancellation',
  prevented_calls: 'Calls after the final cancellation did not run',
  earlier_error: 'The error is from an earlier execution',
  blocking_step: 'A completed step prevents a new attempt',
}

interface RemediesProps {
  reasons: WaitReason[]
  /** The execution of the page. A banner links to any other execution. */
  executionId?: string
  /** Collapses the stack trace and the advice, for a narrow panel. */
  compact?: boolean
}

export function Remedies({
  reasons,
  execution,
  compact,
}: Omit<RemediesProps, 'executionId'> & { execution?: Execution }) {
  const executionId = execution?.id
  const ofKind = (kind: string) => reasons.filter((reason) => reason.kind === kind)
  const completed = new Set(ofKind('blocking_step').map(({ remedy }) => remedy?.callId))
  const groups = new Map<string, WaitReason[]>()
  for (const reason of ofKind('stalled')) {
    const key = JSON.stringify([reason.remedy?.definition, reason.remedy?.name, reason.remedy?.retry])
    groups.set(key, [...(groups.get(key) ?? []), reason])
  }
  return (
    <>
      {[...groups].slice(0, maxShown).map(([key, group]) => (
        <Stall key={key} reasons={group} compact={compact} executionId={executionId} />
      ))}
      {groups.size > maxShown && <Notice tone="warn">More steps are stalled. Select a step to see its error.</Notice>}
      {Object.keys(headings).map((kind) => (
        <Banner key={kind} reasons={ofKind(kind)} execution={execution} />
      ))}
      <UnknownOutcomes reasons={ofKind('unknown_outcome')} executionId={executionId} completed={completed} />
    </>
  )
}

function RemedyButtons({ of, callName, state }: { of: Remedy; callName?: string; state?: CallState }) {
  return (
    <>
      {of.retry && <ActionButton action={retryStalled(of)} />}
      {of.actions && <ActionButton action={resolveCall(of, callName, state)} />}
    </>
  )
}

/** Shows the first of the calls that are stalled at the same step. */
function Stall({ reasons, executionId, compact }: RemediesProps) {
  const { taskId, ref, text, details = text, lastError, until, names: parked, count: failures } = reasons[0]
  const remedy = { ...reasons[0].remedy }
  // The repeat of an earlier round's call has not run, so the external system knows only the earlier call's key.
  if (lastError === undefined) delete remedy.idempotencyKey
  const advice = (
    <p>
      <AdvisedText text={details} advice={reasons[0].advice} buttonFor={(one) => buttonFor(one, remedy, executionId)} />
    </p>
  )
  const sameStall = query({ workflowType: remedy.definition, stalledAt: remedy.name })
  const { total = 0, atLeast, list } = useCount(sameStall, countIntervalMs)
  const reason = asText(fieldsOf(remedy.error).message) || lastError
  const retryAll = () =>
    openDialog(
      `Retry stalled executions of ${remedy.definition}`,
      <Bulk verb="Retry" targets={{ query: sameStall }} forwardOnly />,
    )
  return (
    <Notice tone="warn">
      <div class="remedy">
        <strong>
          Stalled {remedy.call ? 'at' : 'in'} <a href={taskHref(taskId)}>{remedy.call ? ref : 'the function’s code'}</a>
          <Owner of={remedy} unless={executionId} />
        </strong>
        {reason && (
          <div class="last-error">
            <ErrorDetails of={{ reason, output: `{"error":${remedy.error}}` }} open={!compact} />
          </div>
        )}
        <div class="summary">
          <Facts
            of={{
              'Next attempt': until ? <Time of={until} /> : parked ? 'Waits for an operator' : 'Now',
              'Failed attempts': failures && count(failures),
              'Stalled here': total > 0 && (
                <a href={list}>
                  {atLeast}
                  {plural(total, 'execution')}
                </a>
              ),
              'Other calls of this step': reasons.length > 1 && count(reasons.length - 1),
              'Idempotency key': remedy.idempotencyKey && <IdempotencyKey of={remedy.idempotencyKey} />,
            }}
          />
        </div>
        {compact ? (
          <details>
            <summary>Next steps</summary>
            {advice}
          </details>
        ) : (
          advice
        )}
        <div class="actions">
          {remedy.retry && total > 1 && (
            <Button operation="Execution.Retry" look="primary" onClick={retryAll}>
              Retry all {!atLeast && count(total)}
            </Button>
          )}
          <RemedyButtons of={remedy} callName={ref} state="waiting" />
        </div>
      </div>
    </Notice>
  )
}

/** Shows the reasons of one kind, each with the text of the server and its button. */
function Banner({ reasons, execution = {} }: { reasons: WaitReason[]; execution?: Execution }) {
  if (!reasons.length) return null
  const { kind = '' } = reasons[0]
  const isRedelivery = ({ operation }: Advice) => kind === 'unreadable_signal' && operation === 'execution resolve'
  const lines = reasons.map(({ taskId, ref, names, text, advice, remedy = retryRemedy(advice, execution) }) => (
    <li class="remedy" key={remedy?.callId ?? names?.join()}>
      <p>
        {ref && remedy && kind === 'leased' && (
          <>
            <a href={taskHref(taskId)}>{ref}</a>
            <Owner of={remedy} unless={execution.id} />:{' '}
          </>
        )}
        <AdvisedText
          text={text}
          advice={advice}
          buttonFor={(one) => (isRedelivery(one) ? redeliverLabel : buttonFor(one, remedy ?? {}, execution.id))}
        />
      </p>
      {remedy && (
        <div class="actions">
          <RemedyButtons
            of={remedy}
            callName={names?.[0] ?? remedy.call}
            state={kind === 'blocking_step' ? 'completed' : undefined}
          />
        </div>
      )}
      {advice?.filter(isRedelivery).map((one) => (
        <div class="actions">
          <ActionButton action={redeliver(one, names?.[0])} />
        </div>
      ))}
      {kind === 'caught_cancel' && advice && (
        <div class="actions">
          <ActionButton action={finalCancel(execution)} />
        </div>
      )}
    </li>
  ))
  return (
    <Notice tone={kind === 'leased' ? 'active' : 'warn'}>
      <div class="remedy">
        <strong>{headings[kind]}</strong>
        <ShortList lines={lines} />
      </div>
    </Notice>
  )
}

/** Returns the cancel action for a function that has caught a cancellation. It is always final. */
function finalCancel(execution: Execution): Action {
  const [cancel] = cancelActions(execution, `${execution.definition} ${shortId(execution.id)}`)
  return {
    ...cancel,
    label: 'Final cancel',
    confirm: 'Cancel the execution',
    says: finalEffect,
    fields: { final: { label: 'Final', initial: 'true', control: () => <></> }, reason: reasonField },
  }
}

/** Returns a remedy for a reason that has none, if its advice is to retry the execution. */
function retryRemedy(advice: Advice[] = [], { id, definition }: Execution): Remedy | undefined {
  if (advice.some(({ operation, target }) => operation === 'execution retry' && target === id))
    return { executionId: id, definition, retry: true }
}

/** completed has the IDs of the calls that have completed although the code has not received their results. */
function UnknownOutcomes({ reasons, executionId, completed }: RemediesProps & { completed: Set<string | undefined> }) {
  if (!reasons.length) return null
  const lines = reasons.map(({ names, remedy = {} }) => (
    <li class="actions" key={`${remedy.executionId} ${remedy.call}`}>
      <span>
        <code>{names?.[0] ?? remedy.name}</code>
        <Owner of={remedy} unless={executionId} />
      </span>
      {remedy.idempotencyKey && (
        <small>
          Idempotency key: <IdempotencyKey of={remedy.idempotencyKey} />
        </small>
      )}
      <RemedyButtons
        of={remedy}
        callName={names?.[0] ?? remedy.name}
        state={completed.has(remedy.callId) ? 'completed' : undefined}
      />
    </li>
  ))
  return (
    <Notice tone="warn">
      <div class="remedy">
        <p>
          <strong>{plural(reasons.length, 'call')} with an unknown outcome.</strong> Check in the external system
          whether the effect happened, and record the answer.
        </p>
        <ShortList lines={lines} />
      </div>
    </Notice>
  )
}

/** Shows the first lines, and collapses the others. */
function ShortList({ lines }: { lines: ComponentChildren[] }) {
  return (
    <>
      <ul class="remedy">{lines.slice(0, maxShown)}</ul>
      {lines.length > maxShown && (
        <details>
          <summary>{count(lines.length - maxShown)} more</summary>
          <ul class="remedy">{lines.slice(maxShown)}</ul>
        </details>
      )}
    </>
  )
}

function Owner({ of: { executionId, definition }, unless }: { of: Remedy; unless?: string }) {
  return executionId === unless ? null : (
    <>
      {' in '}
      <a href={href(['executions', executionId])}>
        {definition} {shortId(executionId)}
      </a>
    </>
  )
}

const IdempotencyKey = ({ of }: { of: string }) => (
  <>
    <span class="mono">{of}</span>
    <Copy text={of} label="Copy idempotency key" />
  </>
)
