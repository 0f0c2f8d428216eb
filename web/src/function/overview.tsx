// The page of a durable function. Its definition has no steps, so the page describes it from recent activity.
import { here, href, useParams } from '../address'
import { useCall } from '../api/live'
import type { Definition, Worker } from '../api/types'
import { Counts } from '../definition/list'
import { applicationColumns } from '../deployment/worker-column'
import { count } from '../format'
import { periods } from '../search/filters'
import { WhenVisible } from '../ui/lazy'
import { Card, Empty, Loaded } from '../ui/page'
import { Notice } from '../ui/status'
import { Table } from '../ui/table'
import { Time } from '../ui/text'
import { ActivityCard } from './charts'
import { StepsCard } from './steps'
import { TriggersCard } from './triggers'

const queueOf = ({ name, version }: Definition) => `${name}.v${version}`

/** Reports whether a worker serves a version in any domain. */
const serves = ({ queues = [] }: Worker, version: Definition) =>
  queues.some((queue) => `:${queue}`.endsWith(`:${queueOf(version)}`))

export function FunctionOverview({ name, versions }: { name: string; versions: Definition[] }) {
  const { period: chosen = '' } = useParams()
  const period = periods.has(chosen) ? chosen : '24h'
  const live = useCall('Worker.List', {}, 3000)
  const workers = live.data?.workers?.filter((w) => versions.some((v) => serves(w, v))) ?? []
  return (
    <>
      <ActivityCard name={name} period={period} />
      <StepsCard name={name} period={period} />
      <div class="halves">
        <Card title="Versions">
          <Table
            rows={versions.toReversed()}
            id={queueOf}
            columns={[
              ['Version', (v) => <a href={here({ view: 'definition', version: v.version })}>Version {v.version}</a>],
              ['Registered', (v) => <Time of={v.created} />],
              [
                'Retained executions',
                (v) => (
                  <WhenVisible>
                    <Counts name={name} version={v.version} />
                  </WhenVisible>
                ),
              ],
              [
                'Workers',
                (v) =>
                  live.data && (
                    <a href={href(['queues', queueOf(v)])}>{count(workers.filter((w) => serves(w, v)).length)}</a>
                  ),
                'number',
              ],
            ]}
          />
        </Card>
        <Card title="Workers">
          {live.data?.unreached && (
            <Notice tone="warn">
              The list is incomplete. These nodes did not respond: {live.data.unreached.join(', ')}.
            </Notice>
          )}
          <Loaded live={live}>
            {() => (
              <Table
                rows={workers}
                id={(w) => `${w.name} ${w.node} ${w.polls}`}
                empty={<Empty>No workers are connected. Start the program that calls serve().</Empty>}
                columns={[
                  ['Worker', (w) => w.name || <span class="muted">(unnamed)</span>],
                  ...applicationColumns(workers),
                  [
                    'Versions',
                    (w) =>
                      versions
                        .filter((v) => serves(w, v))
                        .map((v) => v.version)
                        .join(', '),
                  ],
                  ['Free slots', (w) => count(w.free), 'number'],
                  ['Last seen', (w) => <Time of={w.seen} />, 'number'],
                ]}
              />
            )}
          </Loaded>
        </Card>
      </div>
      <TriggersCard name={name} />
    </>
  )
}
