import { href } from '../address'
import type { WaitReason } from '../api/types'
import { taskHref } from '../search/links'
import { Notice } from '../ui/status'
import { Time } from '../ui/text'

/** So many reasons stand above an execution; each open task has its own beside it. */
const most = 6

/** Kinds of reasons that do not pass by themselves, or not soon. */
const troubles = new Set(['no_worker', 'queue_paused', 'paused', 'fault', 'stuck', 'never', 'stalled'])

export function Why({ reasons = [] }: { reasons?: WaitReason[] }) {
  if (!reasons.length) return null
  const troubled = (reason: WaitReason) => Number(troubles.has(reason.kind ?? ''))
  return (
    <Notice tone={reasons.some(troubled) ? 'warn' : 'active'}>
      <strong>Why it is waiting</strong>
      <ul>
        {reasons
          .toSorted((a, b) => troubled(b) - troubled(a))
          .slice(0, most)
          .map(({ taskId, ref, text, until, queue, kind }) => (
            <li>
              {ref && (
                <>
                  <a href={taskHref(taskId)}>{ref === '$function' ? 'Function' : ref}</a>:{' '}
                </>
              )}
              {text
                ?.split('\n')[0]
                .split('`')
                .map((part, i) => (i % 2 ? <code>{part}</code> : part))}
              {until && kind !== 'stalled' && (
                <>
                  {' '}
                  (<Time of={until} />)
                </>
              )}
              {queue && kind !== 'leased' && (
                <>
                  {' '}
                  <a href={href(['queues', queue])}>View queue</a>
                </>
              )}
              {text?.includes('\n') && <pre>{text.slice(text.indexOf('\n') + 1)}</pre>}
            </li>
          ))}
        {reasons.length > most && <li>More steps are waiting. Select a step to see its reason.</li>}
      </ul>
    </Notice>
  )
}
