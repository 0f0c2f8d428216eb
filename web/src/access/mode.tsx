import { go, here, useParams } from '../address'
import { call } from '../api/call'
import { useCall } from '../api/live'
import type { AccessFinding, AccessReportResponse } from '../api/types'
import { count } from '../format'
import { type Action, ActionButton } from '../ui/action'
import { Card, Empty } from '../ui/page'
import { Badge, Notice } from '../ui/status'
import { Table } from '../ui/table'
import { command, Time } from '../ui/text'
import { AccessTab, changed, pollInterval, Subject } from './parts'

/** The keys are seconds. */
const periods = { 900: 'Last 15 minutes', 3600: 'Last hour', 86400: 'Last 24 hours' }

const problems: Partial<Record<string, string>> = {
  no_token: 'No token',
  no_tls: 'No TLS',
  no_permission: 'No permission',
}

const enforce: Action = {
  label: 'Enforce',
  subject: 'permissions',
  look: 'primary',
  operation: 'Access.SetMode',
  says: 'The cluster refuses every call that no binding allows. The change is rejected if it would have refused a recent call.',
  fields: { force: { label: 'Enforce even if recent callers would be refused', kind: 'checkbox' } },
  command: ({ force }) => command('access enforce', [], { force: !!force }),
  run: ({ force }, requestId) =>
    changed(call('Access.SetMode', { mode: 'ACCESS_MODE_ENFORCED', force: !!force, requestId })),
}

const open: Action = {
  label: 'Switch to open mode',
  look: 'danger',
  operation: 'Access.SetMode',
  says: 'Anybody who can reach the cluster can then read and change its data without a token. Accounts, tokens and bindings are kept.',
  command: () => command('access open'),
  run: (_, requestId) => changed(call('Access.SetMode', { mode: 'ACCESS_MODE_OPEN', requestId })),
}

export function ModePage() {
  const { since = '900' } = useParams()
  const live = useCall('Access.Report', { sinceSeconds: since }, pollInterval)
  const period = (
    <select aria-label="Period" value={since} onChange={(event) => go(here({ since: event.currentTarget.value }))}>
      {Object.entries(periods).map(([seconds, label]) => (
        <option value={seconds}>{label}</option>
      ))}
    </select>
  )
  return (
    <AccessTab tab="Mode" live={live}>
      {(report) => (
        <>
          <Mode enforced={report.mode === 'ACCESS_MODE_ENFORCED'} />
          <Card title="Callers without a token, TLS or permission" actions={period}>
            <Findings {...report} />
          </Card>
        </>
      )}
    </AccessTab>
  )
}

function Mode({ enforced }: { enforced: boolean }) {
  return (
    <Card title="Access mode" actions={<ActionButton action={enforced ? open : enforce} />}>
      <div class="stack">
        <p>
          {enforced ? <Badge tone="good">Enforced</Badge> : <Badge tone="warn">Open</Badge>}{' '}
          {enforced
            ? 'The cluster refuses every call that no binding allows.'
            : 'Anybody may do everything except manage access. Give the callers below a token and a role, and then enforce permissions.'}
        </p>
      </div>
    </Card>
  )
}

const findingId = (f: AccessFinding) =>
  [f.node, f.problem, f.subject, f.tokenId, f.source, f.userAgent, f.permission].join()

function Findings({ findings, unreachedNodes, truncated }: AccessReportResponse) {
  return (
    <>
      {unreachedNodes && (
        <Notice tone="warn">The report is incomplete. These nodes did not respond: {unreachedNodes.join(', ')}.</Notice>
      )}
      {truncated && (
        <Notice tone="warn">The report is incomplete, because a node saw too many distinct callers.</Notice>
      )}
      <Table
        rows={findings}
        id={findingId}
        empty={<Empty>There were no such calls in this period.</Empty>}
        columns={[
          ['Caller', (f) => <Subject of={f.subject} />],
          ['Problem', (f) => <Badge tone="warn">{problems[f.problem ?? ''] ?? f.problem}</Badge>],
          ['Source', (f) => f.source],
          ['Needs', (f) => f.permission && <code>{f.permission}</code>],
          ['Calls', (f) => count(f.count), 'number'],
          ['Last seen', (f) => <Time of={f.lastSeen} />, 'number'],
          [
            'Latest call',
            (f) => (
              <>
                {f.operation?.replace('/pawl.api.v1.', '')}
                <small class="second-line">
                  Node {f.node}
                  {f.userAgent && `, user agent ${f.userAgent}`}
                </small>
              </>
            ),
            'prose',
          ],
        ]}
      />
    </>
  )
}
