// Shows the stalls and unknown outcomes of forward-only executions, with the operations that the server lists for them.
import { href } from '../address'
import type { Remedy, WaitReason } from '../api/types'
import { ErrorDetails } from '../execution/error'
import { count, plural, shortId } from '../format'
import { asText, fieldsOf } from '../json'
import { Bulk } from '../search/bulk'
import { useCount } from '../search/counts'
import { query, taskHref } from '../search/links'
import { ActionButton, Button } from '../ui/action'
import { AdvisedText } from '../ui/advice'
import { openDialog } from '../ui/dialog'
import { Facts } from '../ui/page'
import { Notice } from '../ui/status'
import { Copy, Time } from '../ui/text'
import { buttonFor } from './buttons'
import { resolveCall } from './resolve'
import { retryStalled } from './retry'

/** Limits the banners of each kind. Each stall polls its own count. */
const maxShown = 3
const countIntervalMs = 3000

interface RemediesProps {
  /** Each reason has a remedy. */
  reasons: WaitReason[]
  /** The execution of the page. A banner links to any other execution. */
  executionId?: string
  /** Collapses the stack trace and the advice, for a narrow panel. */
  compact?: boolean
}

export function Remedies({ reasons, executionId, compact }: RemediesProps) {
  const groups = new Map<string, WaitReason[]>()
  for (const reason of reasons.filter(({ kind }) => kind === 'stalled')) {
    const key = JSON.stringify([reason.remedy?.definition, reason.remedy?.name, reason.remedy?.retry])
    groups.set(key, [...(groups.get(key) ?? []), reason])
  }
  return (
    <>
      {[...groups].slice(0, maxShown).map(([key, group]) => (
        <Stall key={key} reasons={group} compact={compact} executionId={executionId} />
      ))}
      {groups.size > maxShown && <Notice tone="warn">More steps are stalled. Select a step to see its error.</Notice>}
      <UnknownOutcomes reasons={reasons.filter(({ kind }) => kind === 'unknown_outcome')} executionId={executionId} />
    </>
  )
}

function RemedyButtons({ of, callName }: { of: Remedy; callName?: string }) {
  return (
    <>
      {of.retry && <ActionButton action={retryStalled(of)} />}
      {of.actions && <ActionButton action={resolveCall(of, callName)} />}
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
          <RemedyButtons of={remedy} callName={ref} />
        </div>
      </div>
    </Notice>
  )
}

function UnknownOutcomes({ reasons, executionId }: RemediesProps) {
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
      <RemedyButtons of={remedy} callName={names?.[0] ?? remedy.name} />
    </li>
  ))
  return (
    <Notice tone="warn">
      <div class="remedy">
        <p>
          <strong>{plural(reasons.length, 'call')} with an unknown outcome.</strong> Check in the external system
          whether the effect happened, and record the answer.
        </p>
        <ul class="remedy">{lines.slice(0, maxShown)}</ul>
        {lines.length > maxShown && (
          <details>
            <summary>{count(lines.length - maxShown)} more</summary>
            <ul class="remedy">{lines.slice(maxShown)}</ul>
          </details>
        )}
      </div>
    </Notice>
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
