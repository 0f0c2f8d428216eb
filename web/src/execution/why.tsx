import { href } from '../address'
import type { Execution, WaitReason } from '../api/types'
import { cause } from '../format'
import { PageScript } from '../scripts'
import { taskHref } from '../search/links'
import { AdvisedText } from '../ui/advice'
import { Notice } from '../ui/status'
import { Time } from '../ui/text'
import { ErrorTrace } from './error'
import { parseError } from './parse-error'

/** So many reasons stand above an execution; each open task has its own beside it. */
const most = 6

/** Kinds of reasons that do not pass by themselves, or not soon. */
const troubles = new Set([
  'no_worker',
  'queue_paused',
  'paused',
  'fault',
  'stuck',
  'never',
  'stalled',
  'breaker',
  'hold',
])

/** These kinds have no remedy and describe past events, so a finished execution shows them too. */
const pastEvents = new Set([
  'unreadable_signal',
  'earlier_error',
  'prevented_calls',
  'caught_cancel',
  'missing_compensation',
])

interface WhyProps {
  reasons?: WaitReason[]
  execution?: Execution
  compact?: boolean
}

/** Shows the reasons that have their own banner, followed by the other reasons for a wait. */
export function Why({ reasons = [], execution, compact }: WhyProps) {
  const hasBanner = ({ remedy, kind = '' }: WaitReason) => !!remedy || pastEvents.has(kind)
  const remedies = reasons.filter(hasBanner)
  // A stall already implies that the function waits for a call or a child.
  const isStalled = remedies.some(({ kind }) => kind === 'stalled')
  const others = reasons.filter((r) => !hasBanner(r) && !(isStalled && (r.kind === 'calls' || r.kind === 'child')))
  return (
    <>
      {remedies.length > 0 && (
        <PageScript>{(s) => <s.Remedies reasons={remedies} compact={compact} execution={execution} />}</PageScript>
      )}
      {!execution?.ended && <WaitReasons reasons={others} execution={execution} />}
    </>
  )
}

function WaitReasons({ reasons = [], execution = {} }: WhyProps) {
  if (!reasons.length) return null
  const troubled = (reason: WaitReason) => Number(troubles.has(reason.kind ?? ''))
  // Several tasks can be stalled, but the execution has the error of only one. Both reasons may be truncated.
  const { stallReason = '', stallError } = execution
  const stalled =
    stallError &&
    reasons.find(({ kind, depth, text }) => kind === 'stalled' && !depth && text?.includes(stallReason.slice(0, 100)))
  return (
    <Notice tone={reasons.some(troubled) ? 'warn' : 'active'}>
      <strong>Why it is waiting</strong>
      <ul>
        {reasons
          .toSorted((a, b) => troubled(b) - troubled(a))
          .slice(0, most)
          .map(({ taskId, ref, text, advice, until, queue, kind, policy, key, location }) => (
            <li>
              {ref && (
                <>
                  <a href={taskHref(taskId)}>
                    {ref === '$function' ? 'Function' : ref === '$request' ? 'Request' : ref}
                  </a>
                  {location && (
                    <>
                      {' at '}
                      <code title="The line when the call was made">{location}</code>
                    </>
                  )}
                  :{' '}
                </>
              )}
              <AdvisedText text={text?.replace(/(?<=Cause: ).+/s, cause).split('\n')[0]} advice={advice} />
              {until && !['stalled', 'backoff', 'leased', 'start_delay'].includes(kind ?? '') && !policy && (
                <>
                  {' '}
                  (<Time of={until} />)
                </>
              )}
              {policy && (
                <>
                  {' '}
                  <a href={href(['policies', policy], { key })}>View policy</a>
                </>
              )}
              {queue && kind !== 'leased' && !policy && (
                <>
                  {' '}
                  <a href={href(['queues', queue])}>View queue</a>
                </>
              )}
              {stalled && kind === 'stalled' && taskId === stalled.taskId ? (
                <ErrorTrace of={parseError(stallReason, `{"error":${stallError}}`)} open />
              ) : (
                text?.includes('\n') && <pre>{text.slice(text.indexOf('\n') + 1)}</pre>
              )}
            </li>
          ))}
        {reasons.length > most && <li>More steps are waiting. Select a step to see its reason.</li>}
      </ul>
    </Notice>
  )
}
