import { href, useParams } from '../address'
import { call } from '../api/call'
import { useLive } from '../api/live'
import type { Queue } from '../api/types'
import { applicationColumns } from '../deployment/worker-column'
import { count } from '../format'
import { isFunctionType } from '../graph/kinds'
import { query, taskHref } from '../search/links'
import { type Action, ActionButton } from '../ui/action'
import { AdvisedText } from '../ui/advice'
import { Card, Empty, Loaded, Page, Tabs } from '../ui/page'
import { Notice } from '../ui/status'
import { Table } from '../ui/table'
import { namespace, prefix } from '../namespace/selection'
import { command, Time } from '../ui/text'
import { conditions, Oldest, QueueState, queueTasks, useQueues } from './queue-state'

/** Shows all queues and workers, or one queue. The name of a task type also selects its queues in builds and domains. */
export function QueuesPage({ name }: { name?: string }) {
  const live = useQueues()
  const view = useParams().view === 'workers' ? 'Workers' : 'Queues'
  const queues = live.data?.queues.filter((queue) => !name || queue.name === name || queue.type === name)
  const names = [name, ...(queues ?? []).map((queue) => queue.name)]
  const build = /^([^:@/]+\/[^:@]+)[:@]/.exec(name ?? '')?.[1]
  return (
    <Page title={name || 'Queues and workers'} parent={name ? ['Queues', '/queues'] : undefined} live={live}>
      {!name && <Tabs label="Lists" current={view} tabs={{ Queues: '/queues', Workers: '/queues?view=workers' }} />}
      {live.data?.unreached && (
        <Notice tone="warn">
          The list of workers is incomplete. These nodes did not respond: {live.data.unreached.join(', ')}.
        </Notice>
      )}
      {live.data && (
        <>
          {(name || view === 'Queues') && (
            <Card>
              <Table
                rows={queues}
                filterBy={name ? undefined : (q) => q.name}
                id={(q) => q.name}
                empty={<Empty>No queues yet. A queue is created when its first task is scheduled.</Empty>}
                columns={[
                  ['Queue', (q) => <a href={href(['queues', q.name])}>{q.name}</a>],
                  ['State', (q) => <QueueState queue={q} />],
                  ['Ready', (q) => <a href={queueTasks(q, 'SCHEDULED')}>{count(q.ready)}</a>, 'number'],
                  ['Delayed', (q) => count(q.delayed), 'number'],
                  ['Running', (q) => <a href={queueTasks(q, 'IN_PROGRESS')}>{count(q.leased)}</a>, 'number'],
                  ['Oldest', (q) => <Oldest queue={q} />, 'number'],
                  ['Workers', (q) => count(q.servers.length), 'number'],
                  [
                    'Limits',
                    (q) =>
                      q.concurrency || q.rate ? (
                        <a href={href(['task-types', q.type])}>
                          {[
                            q.concurrency && `${q.concurrency} concurrent`,
                            q.rate && `${q.rate} per ${q.rateSeconds} s`,
                          ]
                            .filter(Boolean)
                            .join(', ')}
                        </a>
                      ) : (
                        '–'
                      ),
                  ],
                  ['Actions', (q) => <ActionButton action={toggle(q)} />, 'controls'],
                ]}
              />
            </Card>
          )}
          {name && queues?.[0] && <HeldUp queue={{ name, type: queues[0].type }} />}
          {(name || view === 'Workers') && (
            <Card title={name ? 'Workers' : undefined}>
              <Table
                rows={live.data.workers.filter((w) => !name || w.queues?.some((queue) => names.includes(queue)))}
                filterBy={name ? undefined : (w) => `${w.name} ${w.application ?? ''} ${w.queues?.join(' ')}`}
                id={(w) => `${w.name} ${w.node} ${w.polls}`}
                empty={
                  build ? (
                    <Empty command={`${prefix && `PAWL_NAMESPACE=${namespace} `}PAWL_BUILD=${build}`}>
                      No workers are connected. If {build} is a build, start its program with this environment:
                    </Empty>
                  ) : isFunctionType(name) ? (
                    <Empty>
                      No workers are connected. For a durable function, start the program that calls serve().
                    </Empty>
                  ) : (
                    <Empty
                      command={command('worker run', [], {
                        type: queues?.length === 1 ? queues[0].type : 'TYPE',
                        exec: 'COMMAND',
                      })}
                    >
                      No workers are polling for tasks.
                    </Empty>
                  )
                }
                columns={[
                  ['Worker', (w) => w.name || <span class="muted">(unnamed)</span>],
                  ...applicationColumns(live.data.workers),
                  ['Connection', (w) => `${w.polls ? 'Polling' : 'Streaming from'} ${w.node}`],
                  ['Running', (w) => count(w.leased), 'number'],
                  ['Free slots (all queues)', (w) => count(w.free), 'number'],
                  ['Tasks per second', (w) => count(w.rate), 'number'],
                  ['Last seen', (w) => <Time of={w.seen} />, 'number'],
                  ['Queues', (w) => w.queues?.join(', '), 'prose'],
                ]}
              />
            </Card>
          )}
        </>
      )}
    </Page>
  )
}

/** So many of the tasks in a queue are explained. */
const explained = 10

function HeldUp({ queue }: { queue: Queue }) {
  const live = useLive(
    async () => {
      const { tasks = [], position } = await call('Task.List', {
        query: query(conditions(queue, 'SCHEDULED')),
        sort: 'scheduledTime:ASC',
        limit: explained,
      })
      return Promise.all(
        tasks.map(async ({ task = {}, definition }) => ({
          ...task,
          definition,
          why: (await call('Execution.Explain', { id: task.id, read: { atLeast: position } })).reasons,
        })),
      )
    },
    queue.name,
    2000,
  )
  return (
    <Card title="Longest-waiting tasks" actions={<a href={queueTasks(queue, 'SCHEDULED')}>All waiting tasks</a>}>
      <Loaded live={live}>
        {(tasks) => (
          <Table
            rows={tasks}
            id={(t) => t.id}
            empty={<Empty>No tasks are waiting.</Empty>}
            columns={[
              [
                'Step',
                (t) => (
                  <a href={taskHref(t.id)}>
                    {t.definition} / {t.ref}
                  </a>
                ),
              ],
              ['Scheduled', (t) => <Time of={t.scheduled} />],
              [
                'Reason',
                (t) =>
                  t.why?.map(({ text, advice }, i) => (
                    <>
                      {i > 0 && '; '}
                      <AdvisedText text={text} advice={advice} />
                    </>
                  )),
                'prose',
              ],
            ]}
          />
        )}
      </Loaded>
    </Card>
  )
}

function toggle({ name, paused, ready }: Queue): Action {
  const label = paused ? 'Resume' : 'Pause'
  return {
    label,
    subject: `queue ${name}`,
    operation: `Queue.${label}`,
    says: paused
      ? `Workers receive tasks from this queue again. Ready tasks: ${count(ready)}.`
      : 'Workers receive no tasks from this queue until it is resumed. Running tasks can finish.',
    command: () => command(`queue ${label.toLowerCase()}`, [name]),
    run: (_, requestId) => call(`Queue.${label}`, { name, requestId }),
  }
}
