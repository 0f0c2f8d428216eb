import { call } from '../api/call'
import type { HistoryStatus, Member } from '../api/types'
import { bytes, count, words } from '../format'
import { type Action, ActionButton } from '../ui/action'
import { Card, Facts, Page } from '../ui/page'
import { Badge, Notice, type Tone } from '../ui/status'
import { Table } from '../ui/table'
import { command, Time } from '../ui/text'
import { DevPanel, roleOf, useCluster } from './dev'
import { Health, historyLost, historyMissing } from './health'

const historyTones: Partial<Record<string, Tone>> = {
  complete: 'good',
  copying: 'active',
  unavailable: 'warn',
  lost: 'bad',
}

function HistoryState({ of: { state = 'unknown', extent } = {} }: { of?: HistoryStatus }) {
  return (
    <span title={extent}>
      <Badge tone={historyTones[state] ?? 'quiet'}>{words(state)}</Badge>
    </span>
  )
}

function HistoryWarning({ member }: { member: Member }) {
  const lost = historyLost(member)
  return (
    <Notice tone={lost ? 'bad' : 'warn'}>
      <strong>
        {member.name}: archived history is {member.history?.state}.
      </strong>{' '}
      Missing: {member.history?.extent}.{' '}
      {lost ? 'No member has a copy.' : 'Only a member that is down or lagging can have a copy.'} See{' '}
      <a href="/docs/history">History</a> in the manual for the recovery steps.
    </Notice>
  )
}

export function ClusterPage() {
  const live = useCluster()
  if (!live.data) return <Page title="Cluster" live={live} />
  const { members = [], history = {}, ...cluster } = live.data
  const furthest = Math.max(...members.map((m) => Number(m.applied ?? 0)))
  return (
    <Page title="Cluster" live={live} badge={<Health cluster={live} />}>
      {members.filter(historyMissing).map((member) => (
        <HistoryWarning member={member} />
      ))}
      {members.flatMap(({ name, warnings = [], waits }) =>
        [...warnings, ...(waits ? [waits] : [])].map((text) => (
          <Notice tone="warn">
            {name}: {text}
          </Notice>
        )),
      )}
      {cluster.accessWarnings?.map((text) => (
        <Notice tone="warn">{text}</Notice>
      ))}
      <Card title="Nodes">
        <Table
          rows={members}
          id={(m) => m.nodeId}
          columns={[
            [
              'Node',
              (m) => (
                <span title={m.nodeId}>
                  {m.name} {m.self && <small>(this node)</small>}
                </span>
              ),
            ],
            [
              'Role',
              (m) => {
                const [tone, role] = roleOf(m)
                return <Badge tone={tone}>{role}</Badge>
              },
            ],
            ['History', (m) => <HistoryState of={m.history} />],
            ['Address', (m) => m.clientAddress],
            ['Lag (entries)', (m) => (m.applied ? count(furthest - Number(m.applied)) : '–'), 'number'],
            [
              'Disk space',
              (m) =>
                m.diskTotal
                  ? `${Math.floor((100 * Number(m.diskFree ?? 0)) / Number(m.diskTotal))} % of ${bytes(m.diskTotal)} free`
                  : '–',
            ],
            ['Last snapshot', (m) => (m.snapshotIndex ? <Time of={m.snapshotTime} /> : 'None')],
            ['Version', (m) => m.version],
            [
              'Actions',
              (m) => m.voter && m.alive && !m.leader && <ActionButton action={transferLeadership(m)} />,
              'controls',
            ],
          ]}
        />
      </Card>
      <DevPanel cluster={live} />
      <div class="halves">
        <Card title="Raft log">
          <div class="stack">
            <Facts
              of={{
                Term: count(cluster.term),
                'Commit index': count(cluster.committed),
                'Applied index': count(cluster.applied),
                Digest: <code>{cluster.digest}</code>,
                'State version': cluster.stateVersion,
                'Cluster ID': <code>{cluster.clusterId}</code>,
              }}
            />
          </div>
        </Card>
        <Card title="Archived history on this node" actions={<a href="/docs/retention">Retention</a>}>
          <div class="stack">
            <Facts
              of={{
                Executions: count(history.executions),
                'Disk usage': history.bytes && bytes(history.bytes),
                Oldest: history.oldest && <Time of={history.oldest} />,
                'Entries to copy': history.missing,
                'Read errors': history.damages,
              }}
            />
          </div>
        </Card>
      </div>
    </Page>
  )
}

function transferLeadership({ nodeId, name }: Member): Action {
  return {
    label: 'Make leader',
    subject: `(${name})`,
    operation: 'Cluster.Transfer',
    says: 'Transfers leadership to this node. Writes pause briefly, and no data is lost.',
    command: () => command('cluster transfer', [nodeId]),
    run: () => call('Cluster.Transfer', { to: nodeId }),
  }
}
