import { denial } from '../api/access'
import { call, newRequestId, send } from '../api/call'
import { type Live, once, useCall, useLive } from '../api/live'
import type { ClusterStatusResponse, Member, StallCount } from '../api/types'
import { count } from '../format'
import { Button, useAttempt } from '../ui/action'
import { Card } from '../ui/page'
import { Badge, Failure, type Tone } from '../ui/status'

interface DevState {
  nodes: { name: string; address: string; up: boolean }[]
}

const readState = () => send<DevState>('Dev.Get', '/dev/state')

export interface Cluster extends Live<ClusterStatusResponse> {
  /** True if pawl dev runs the nodes, and the leader can be killed. */
  dev: boolean
  /** True if pawl dev runs any number of nodes. */
  local: boolean
}

/**
 * Reads the cluster status. pawl dev knows that a node is down before the failure detector does, so its state is
 * merged into the members. All parts of a page then agree.
 */
export function useCluster(): Cluster {
  const size = useLive(readState, null, once).data?.nodes.length ?? 0
  const dev = size > 1 && !denial('Cluster.Status')
  const nodes = useLive(async () => (dev ? (await readState()).nodes : []), dev, dev ? 500 : once).data ?? []
  const { data, error } = useCall('Cluster.Status')
  const members = data?.members?.map((member) =>
    nodes.some(({ name, up }) => name === member.name && !up) ? { ...member, alive: false, leader: false } : member,
  )
  const leaderId = members?.find(({ leader }) => leader)?.nodeId
  return { dev, local: size > 0, error, data: data && { ...data, members, leaderId } }
}

export function roleOf({ alive, leader, voter }: Member): [Tone, string] {
  if (!alive) return ['bad', 'Down']
  return leader ? ['active', 'Leader'] : ['good', voter ? 'Follower' : 'Standby']
}

/** Lets the user kill the leader of a pawl dev cluster and watch the failover. */
export const DevPanel = ({ cluster }: { cluster: Cluster }) =>
  cluster.dev ? <Panel members={cluster.data?.members ?? []} /> : null

function Panel({ members }: { members: Member[] }) {
  const completed = Number(useCall('Execution.List', { limit: 1, tally: true }).data?.statuses?.COMPLETED ?? 0)
  const { data, error, busy, attempt } = useAttempt<{ killed: string; completed: number }>()
  const kill = async () => ({
    completed,
    ...(await send<{ killed: string }>('Dev.KillLeader', '/dev/kill-leader', {})),
  })
  return (
    <Card
      title="Test failover"
      actions={
        <Button
          operation="Dev.KillLeader"
          look="danger"
          disabled={busy || members.some(({ alive }) => !alive)}
          onClick={() => attempt(kill)}
        >
          Kill the leader
        </Button>
      }
    >
      <div class="stack">
        <div class="actions">
          {members.map((member) => {
            const [tone, role] = roleOf(member)
            return (
              <Badge tone={tone}>
                {member.name}: {role.toLowerCase()}
              </Badge>
            )
          })}
          <span class="muted">
            {data
              ? `Executions completed since ${data.killed} was killed: ${count(Math.max(0, completed - data.completed))}`
              : 'The leader stops without warning and restarts after a few seconds.'}
          </span>
        </div>
        <Failure error={error} />
      </div>
    </Card>
  )
}

/** The workflow of cmd/pawl/shop that ends the outage of its courier, and retries the stalled purchases. */
const endOutage = 'example_end_outage'

export const isCourierOutage = ({ oldest }: StallCount): boolean =>
  oldest?.definition === 'example_purchase' && oldest.stalledAt === 'example_book_courier'

/** It is empty unless the example shop is registered, because the user's own function may have the same names. */
export function EndOutageButton() {
  const { definitions } = useCall('Definition.List', {}, once).data ?? {}
  const { error, busy, attempt } = useAttempt()
  if (!definitions?.some(({ name }) => name === endOutage)) return null
  return (
    <>
      <Button
        operation="Execution.Start"
        target={endOutage}
        look="primary"
        disabled={busy}
        onClick={() => attempt(() => call('Execution.Start', { name: endOutage, requestId: newRequestId() }))}
      >
        End the outage
      </Button>
      <Failure error={error} />
    </>
  )
}
