import { send } from '../api/call'
import { once, useCall, useLive } from '../api/live'
import { count } from '../format'
import { Button, useAttempt } from '../ui/action'
import { Card } from '../ui/page'
import { Badge, Failure } from '../ui/status'

interface DevState {
  nodes: { name: string; address: string; up: boolean }[]
}

const readState = () => send<DevState>('Dev.Get', '/dev/state')

/** Lets people kill the leader and watch the work go on. Only pawl dev has nodes to offer for that. */
export function DevPanel() {
  return (useLive(readState, null, once).data?.nodes.length ?? 0) > 1 ? <Panel /> : null
}

function Panel() {
  const nodes = useLive(readState, null, 500).data?.nodes ?? []
  const cluster = useCall('Cluster.Status', {}, 500).data
  const completed = Number(useCall('Execution.List', { limit: 1, tally: true }).data?.statuses?.COMPLETED ?? 0)
  const { data, error, busy, attempt } = useAttempt<{ killed: string; completed: number }>()
  const kill = async () => ({
    completed,
    ...(await send<{ killed: string }>('Dev.KillLeader', '/dev/kill-leader', {})),
  })
  const leader = cluster?.members?.find((member) => member.leader)?.name
  return (
    <Card
      title="Break it"
      actions={
        <Button
          operation="Dev.KillLeader"
          look="danger"
          disabled={busy || nodes.some(({ up }) => !up)}
          onClick={() => attempt(kill)}
        >
          Kill the leader
        </Button>
      }
    >
      <div class="stack">
        <div class="actions">
          {nodes.map(({ name, up }) => (
            <Badge tone={!up ? 'bad' : name === leader ? 'active' : 'good'}>
              {name} {!up ? 'is dead' : name === leader ? 'leads' : 'follows'}
            </Badge>
          ))}
          <span class="muted">
            {data
              ? `Completed since ${data.killed} was killed: ${count(Math.max(0, completed - data.completed))}`
              : 'The leader dies without warning, and is back after some seconds.'}
          </span>
        </div>
        <Failure error={error} />
      </div>
    </Card>
  )
}
