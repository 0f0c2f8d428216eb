import { href } from '../address'
import { denial } from '../api/access'
import { type Live, useCall } from '../api/live'
import { session } from '../api/session'
import type { ActivityResponse, ActivitySample } from '../api/types'
import { cause, count, duration, millis, shellWord, sum, words } from '../format'
import { prefix } from '../namespace/selection'
import { localSubject } from '../namespace/subject'
import { PolicyScript } from '../scripts'
import { literal } from '../search/complete'
import { useStore } from '../store'
import { Chart, type Series } from '../ui/chart'
import { Card, Empty, Loaded, Page } from '../ui/page'
import { Denied, StatusIcon, type Tone } from '../ui/status'
import { Table } from '../ui/table'
import { Time } from '../ui/text'
import { type Cluster, DevPanel, useCluster } from './dev'
import { FailedCompensationsNotice } from './failed-compensations'
import { Health } from './health'
import { Oldest, QueueState, queueTasks, useQueues } from './queue-state'
import { StallCards, StalledTile, useStalls } from './stalls'

/** Shows the panels that the user's roles allow. */
export function HomePage() {
  const { caller } = useStore(session)
  const live = useCall('Execution.List', { limit: 1, tally: true })
  const cluster = useCluster()
  const activity = useCall('Cluster.Activity', {}, 2000)
  const stalls = useStalls()
  const statuses = live.data?.statuses ?? {}
  const [readsExecutions, readsCluster, readsQueues] = (
    ['Execution.List', 'Cluster.Status', 'Queue.List'] as const
  ).map((operation) => !denial(operation))
  if (!readsExecutions && !readsCluster && !readsQueues)
    return (
      <Page title="Home">
        <Card>
          <Empty command={`pawl grant viewer ${shellWord(localSubject(caller?.subject))}`}>
            {caller?.roles
              ? 'Your roles do not allow you to view workflows or the cluster.'
              : `You are signed in, but you have no role ${prefix ? 'in this namespace' : 'yet'}.`}{' '}
            An administrator can grant you read access with this command:
          </Empty>
        </Card>
      </Page>
    )
  const hidden = [
    !readsExecutions && 'executions (execution.read)',
    !readsQueues && 'queues (definition.read)',
    !readsCluster && 'cluster health and charts (cluster.read)',
  ].filter(Boolean)
  return (
    <Page title="Home" live={readsExecutions ? live : readsCluster ? cluster : undefined}>
      <StallCards of={stalls} local={cluster.local} />
      <div class="tiles">
        {readsCluster && <ClusterTile cluster={cluster} />}
        {readsExecutions &&
          ['RUNNING', 'COMPLETED', 'FAILED', 'TIMED_OUT'].map((status) => (
            <a class="card tile" href={href(['executions'], { status })}>
              <span>
                <span aria-hidden="true">
                  <StatusIcon of={status} />
                </span>
                {words(status)}
              </span>
              <strong>
                {live.data?.statusesPartial && '≥ '}
                {live.data ? count(statuses[status]) : '–'}
              </strong>
            </a>
          ))}
        {readsExecutions && <StalledTile of={stalls} />}
      </div>
      {readsExecutions && <FailedCompensationsNotice />}
      {live.data && !sum(Object.values(statuses)) && (
        <Card>
          <Empty>
            No executions yet.{' '}
            {!denial('Definition.Apply') && (
              <>
                <a href="/editor">Write a workflow</a> and test it here, or follow{' '}
                <a href="/docs/tutorial">the tutorial</a>.
              </>
            )}
          </Empty>
        </Card>
      )}
      {readsCluster && (
        <div class="thirds">
          <Rates samples={activity.data?.samples} />
          <CommitLatency samples={activity.data?.samples} />
          <QueueWait samples={activity.data?.samples} />
        </div>
      )}
      {readsCluster && <small>The charts cover all namespaces.</small>}
      <DevPanel cluster={cluster} />
      {cluster.local && <PolicyScript>{(s) => <s.CarrierPanel />}</PolicyScript>}
      {(readsExecutions || readsQueues) && (
        <div class="halves">
          {readsExecutions && (readsCluster ? <Failing activity={activity} /> : <LatestFailures />)}
          {readsQueues && <Backlog />}
        </div>
      )}
      {hidden.length > 0 && <Denied>Your roles do not allow you to view {hidden.join(' or ')}.</Denied>}
    </Page>
  )
}

function ClusterTile({ cluster }: { cluster: Cluster }) {
  const members = cluster.data?.members
  return (
    <a class="card tile wide" href="/cluster">
      <span>
        Cluster <Health cluster={cluster} />
      </span>
      <strong>
        {members ? `${members.filter((m) => m.alive).length} of ${members.length} up` : '–'}{' '}
        <small>{members?.filter((m) => m.leader).map((m) => `Leader: ${m.name}`)}</small>
      </strong>
    </a>
  )
}

function series(
  samples: ActivitySample[],
  name: string,
  field: Exclude<keyof ActivitySample, 'time'>,
  tone: Tone,
  href: string,
): Series {
  return { name, tone, href, values: samples.map((sample) => sample[field] ?? 0) }
}

/** Rates are means of so many samples: at a few executions a second, single ones jump about. */
const smoothing = 5

function smoothed(series: Series): Series {
  const windows = series.values.map((_, i) => series.values.slice(Math.max(0, i + 1 - smoothing), i + 1))
  return { ...series, values: windows.map((values) => sum(values) / values.length) }
}

function Rates({ samples = [] }: { samples?: ActivitySample[] }) {
  const list = (query: string) => href(['executions'], { query })
  return (
    <Card title="Throughput (executions per second)">
      <Chart
        times={samples.map(({ time }) => millis(time))}
        format={count}
        series={[
          series(samples, 'Started', 'started', 'active', list('startTime > -5m')),
          series(samples, 'Completed', 'completed', 'good', list('status = COMPLETED AND endTime > -5m')),
          series(samples, 'Failed', 'failed', 'bad', list('status IN (FAILED, TIMED_OUT) AND endTime > -5m')),
        ].map(smoothed)}
      />
    </Card>
  )
}

const latency = (ms: number) => (ms ? duration(ms) : '–')

function CommitLatency({ samples = [] }: { samples?: ActivitySample[] }) {
  return (
    <Card title="Commit latency">
      <Chart
        times={samples.map(({ time }) => millis(time))}
        format={latency}
        series={[
          series(samples, 'p50', 'commitP50Millis', 'active', '/cluster'),
          series(samples, 'p99', 'commitP99Millis', 'quiet', '/cluster'),
        ]}
      />
    </Card>
  )
}

/** Queue waits can be thousands of times longer than commits, so they have their own axis. */
function QueueWait({ samples = [] }: { samples?: ActivitySample[] }) {
  const slowest = href(['tasks'], { query: 'scheduledTime > -5m', sort: 'queueWaitTime:DESC' })
  return (
    <Card title="Queue wait time">
      <Chart
        times={samples.map(({ time }) => millis(time))}
        format={latency}
        series={[
          series(samples, 'p50', 'queueP50Millis', 'active', slowest),
          series(samples, 'p99', 'queueP99Millis', 'quiet', slowest),
        ]}
      />
    </Card>
  )
}

function Failing({ activity }: { activity: Live<ActivityResponse> }) {
  return (
    <Card title="Failed in the last hour">
      <Loaded live={activity}>
        {({ failing, failingQuery, failingPartial }) => {
          const list = (name = '') =>
            href(['executions'], { query: `workflowType = ${literal(name)} AND ${failingQuery}` })
          return (
            <Table
              rows={failing}
              id={(f) => f.name}
              empty={<Empty>No executions have failed.</Empty>}
              columns={[
                ['Definition', (f) => <a href={list(f.name)}>{f.name}</a>],
                [
                  'Failed',
                  (f) => (
                    <a href={list(f.name)}>
                      {failingPartial && '≥ '}
                      {count(f.failed)}
                    </a>
                  ),
                  'number',
                ],
                ['Latest reason', (f) => cause(f.reason).slice(0, 200), 'prose'],
              ]}
            />
          )
        }}
      </Loaded>
    </Card>
  )
}

/** Replaces Failing for users without cluster.read, which Cluster.Activity requires. */
function LatestFailures() {
  const query = 'status IN (FAILED, TIMED_OUT) AND endTime > -1h'
  return (
    <Card title="Failed in the last hour" actions={<a href={href(['executions'], { query })}>View all</a>}>
      <Loaded live={useCall('Execution.List', { query, limit: 5 }, 3000)}>
        {({ executions }) => (
          <Table
            rows={executions}
            id={(e) => e.id}
            empty={<Empty>No executions have failed.</Empty>}
            columns={[
              ['Execution', (e) => <a href={href(['executions', e.id])}>{e.definition}</a>],
              ['Failed', (e) => <Time of={e.ended} />, 'number'],
              ['Reason', (e) => cause(e.reason).slice(0, 200), 'prose'],
            ]}
          />
        )}
      </Loaded>
    </Card>
  )
}

/** The home page has the queues whose tasks have waited longest. */
const queuesShown = 5

function Backlog() {
  const since = (oldest?: string) => millis(oldest) || Number.MAX_SAFE_INTEGER
  return (
    <Card title="Oldest task by queue" actions={<a href="/queues">All queues</a>}>
      <Loaded live={useQueues()}>
        {({ queues }) => (
          <Table
            rows={queues.toSorted((a, b) => since(a.oldest) - since(b.oldest)).slice(0, queuesShown)}
            id={(q) => q.name}
            empty={<Empty>No tasks have been queued yet.</Empty>}
            columns={[
              ['Queue', (q) => <a href={href(['queues', q.name])}>{q.name}</a>],
              ['State', (q) => <QueueState queue={q} />],
              ['Ready', (q) => <a href={queueTasks(q, 'SCHEDULED')}>{count(q.ready)}</a>, 'number'],
              ['Oldest', (q) => <Oldest queue={q} />, 'number'],
            ]}
          />
        )}
      </Loaded>
    </Card>
  )
}
