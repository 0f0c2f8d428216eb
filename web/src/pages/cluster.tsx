import { call } from '../api/call'
import { useCall } from '../api/live'
import type { ClusterStatusResponse, Member } from '../api/types'
import { bytes, count } from '../format'
import { type Action, ActionButton } from '../ui/action'
import { Card, Facts, Page } from '../ui/page'
import { Badge, Notice } from '../ui/status'
import { Table } from '../ui/table'
import { command, Time } from '../ui/text'
import { DevPanel } from './dev'

export function Health({ cluster: { leaderId, members = [] } }: { cluster: ClusterStatusResponse }) {
  if (!leaderId) return <Badge tone="bad">No leader</Badge>
  if (members.some((member) => !member.alive)) return <Badge tone="warn">Degraded</Badge>
  return members.some((member) => member.warnings) ? (
    <Badge tone="warn">Needs a look</Badge>
  ) : (
    <Badge tone="good">Healthy</Badge>
  )
}

export function ClusterPage() {
  const live = useCall('Cluster.Status')
  if (!live.data) return <Page title="Cluster" live={live} />
  const { members = [], history = {}, ...cluster } = live.data
  const furthest = Math.max(...members.map((m) => Number(m.applied ?? 0)))
  return (
    <Page title="Cluster" live={live} badge={<Health cluster={live.data} />}>
      {members.flatMap(({ name, warnings = [], waits }) =>
        [...warnings, ...(waits ? [waits] : [])].map((text) => (
          <Notice tone="warn">
            {name}: {text}
          </Notice>
        )),
      )}
      <Card title="Nodes">
        <Table
          rows={members}
          id={(m) => m.nodeId}
          columns={[
            [
              'Node',
              (m) => (
                <span title={m.nodeId}>
                  {m.name} {m.self && <small>(this page)</small>}
                </span>
              ),
            ],
            [
              'Role',
              (m) =>
                !m.alive ? (
                  <Badge tone="bad">Out of contact</Badge>
                ) : m.leader ? (
                  <Badge tone="active">Leader</Badge>
                ) : (
                  <Badge tone="good">{m.voter ? 'Follower' : 'Standby'}</Badge>
                ),
            ],
            ['Address', (m) => m.clientAddress],
            ['Entries behind', (m) => (m.applied ? count(furthest - Number(m.applied)) : '–'), 'number'],
            [
              'Disk',
              (m) =>
                m.diskTotal
                  ? `${Math.floor((100 * Number(m.diskFree ?? 0)) / Number(m.diskTotal))} % of ${bytes(m.diskTotal)} free`
                  : '–',
            ],
            [
              'Snapshot',
              (m) =>
                m.snapshotIndex ? (
                  <>
                    index {count(m.snapshotIndex)}, <Time of={m.snapshotTime} />
                  </>
                ) : (
                  'none yet'
                ),
            ],
            ['Version', (m) => m.version],
            ['Actions', (m) => m.voter && m.alive && !m.leader && <ActionButton action={handOver(m)} />, 'controls'],
          ]}
        />
      </Card>
      <DevPanel />
      <div class="halves">
        <Card title="Log">
          <div class="stack">
            <Facts
              of={{
                Term: count(cluster.term),
                Committed: count(cluster.committed),
                Applied: count(cluster.applied),
                Digest: <code>{cluster.digest}</code>,
                'State version': cluster.stateVersion,
                Cluster: <code>{cluster.clusterId}</code>,
              }}
            />
          </div>
        </Card>
        <Card title="History on this node" actions={<a href="/docs/retention">Retention</a>}>
          <div class="stack">
            <Facts
              of={{
                Executions: count(history.executions),
                Size: bytes(history.bytes),
                Oldest: history.oldest && <Time of={history.oldest} />,
                'Entries to fetch': history.missing,
                Damages: history.damages,
              }}
            />
          </div>
        </Card>
      </div>
    </Page>
  )
}

function handOver({ nodeId, name }: Member): Action {
  return {
    label: 'Hand over',
    subject: `to ${name}`,
    operation: 'Cluster.Transfer',
    says: 'This node becomes the leader. Changes wait for a moment, and nothing is lost.',
    command: () => command('cluster transfer', [nodeId]),
    run: () => call('Cluster.Transfer', { to: nodeId }),
  }
}
