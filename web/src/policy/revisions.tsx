import { useState } from 'preact/hooks'
import { call } from '../api/call'
import { type Live, once, useLive } from '../api/live'
import { CallError } from '../api/request'
import type { Revision } from '../api/types'
import { ActionButton } from '../ui/action'
import { Icon } from '../ui/icon'
import { Card } from '../ui/page'
import { Json } from '../ui/payload'
import { Failure } from '../ui/status'
import { Time } from '../ui/text'
import { Diff, type Revised, rollbackAction } from './change'

export const isMissing = (error?: Error): boolean => error instanceof CallError && error.status === 404

/**
 * Lists the revisions of a document. live is the read of the document itself. A deleted document has revisions too, so
 * that it can be restored.
 */
export function Revisions({ of, live }: { of: Revised; live: Live<unknown> }) {
  const { kind, name, revision } = of
  const deleted = isMissing(live.error)
  const { data: revisions, error } = useLive(
    async () => (revision || deleted ? (await call('Definition.History', { kind, name })).revisions : undefined),
    [name, revision, deleted],
    once,
  )
  if (!revisions) return <Failure error={isMissing(error) ? undefined : error} />
  const current = { ...of, revision: revisions[0].revision }
  return (
    <Card title="Revisions">
      <ol class="history">
        {revisions.map((entry) => (
          <RevisionLine key={entry.revision} entry={entry} current={current} />
        ))}
      </ol>
    </Card>
  )
}

function RevisionLine({ entry, current }: { entry: Revision; current: Revised }) {
  const { revision = 0, created, by, reason, asDefault, deleted, source, diff, diffTruncated } = entry
  const newest = revision === current.revision
  const [open, setOpen] = useState(newest && revision > 1)
  const remarks = [newest && 'Current', deleted && 'Deleted', asDefault && 'Default from a program', reason]
  return (
    <li data-row>
      <details open={open} onToggle={(event) => setOpen(event.currentTarget.open)}>
        <summary class="entry">
          <strong>Revision {revision}</strong>
          <span class="remark">{remarks.filter(Boolean).join(' · ')}</span>
          {by && <span>by {by}</span>}
          <Time of={created} />
          <Icon name={open ? 'down' : 'right'} />
        </summary>
        {open && (
          <div class="stack">
            {diff ? <Diff of={diff} truncated={diffTruncated} /> : <Json title="Document" text={source} />}
            {!newest && (
              <div class="actions">
                <ActionButton action={rollbackAction(current, revision)} />
              </div>
            )}
          </div>
        )}
      </details>
    </li>
  )
}
