import { href } from '../address'
import { once, useCall } from '../api/live'
import { DefinitionTabs } from '../definition/list'
import { duration, plural } from '../format'
import { asText, fieldsOf } from '../json'
import { tasksWhere } from '../search/links'
import { ActionButton } from '../ui/action'
import { WhenVisible } from '../ui/lazy'
import { Card, Empty, Facts, Page } from '../ui/page'
import { Json } from '../ui/payload'
import { Table } from '../ui/table'
import { Time } from '../ui/text'
import { createAction, editAction, removeAction, type Revised } from './change'
import { Revisions } from './revisions'

const create = createAction('TASK_TYPE', {
  name: 'greet',
  retryCount: 3,
  retryDelaySeconds: 1,
  responseTimeoutSeconds: 30,
})

export function TaskTypesPage() {
  const live = useCall('Definition.ListTaskTypes', {}, 3000)
  return (
    <Page title="Task types" live={live} actions={<ActionButton action={create} />}>
      <DefinitionTabs current="Task types" />
      {live.data && (
        <Card>
          <Table
            rows={live.data.taskTypes}
            id={(t) => t.name}
            filterBy={(t) => t.name}
            empty={
              <Empty command="pawl definition apply FILE">
                No task types are registered. A task type sets retries, timeouts and limits.
              </Empty>
            }
            columns={[
              ['Name', (t) => <a href={href(['task-types', t.name])}>{t.name}</a>],
              [
                'Retry policy',
                (t) => (
                  <WhenVisible key={t.updated}>
                    <RetryPolicy name={t.name} />
                  </WhenVisible>
                ),
                'prose',
              ],
              ['Updated', (t) => <Time of={t.updated ?? t.created} />],
              ['Tasks', (t) => <a href={tasksWhere({ taskDefName: t.name })}>Tasks</a>, 'controls'],
            ]}
          />
        </Card>
      )}
    </Page>
  )
}

const backoffs: Partial<Record<string, string>> = {
  EXPONENTIAL_BACKOFF: 'exponential backoff from',
  LINEAR_BACKOFF: 'linear backoff from',
}

function RetryPolicy({ name }: { name?: string }) {
  const source = useCall('Definition.GetTaskType', { name }, once).data?.taskType?.source
  return <>{source && retryPolicy(source)}</>
}

// The fallbacks in this function and in Settings are the server's defaults.
function retryPolicy(source: string): string {
  const { retryCount, retryDelaySeconds, retryLogic } = fieldsOf(source)
  const [retries, delay] = [Number(retryCount ?? 3), Number(retryDelaySeconds ?? 60)]
  if (!retries) return 'No retries'
  const timing = delay ? `${backoffs[asText(retryLogic)] ?? 'fixed delay of'} ${duration(delay * 1000)}` : 'no delay'
  return `${retries} ${retries === 1 ? 'retry' : 'retries'}, ${timing}`
}

const timeoutPolicies: Partial<Record<string, string>> = {
  RETRY: 'The task is retried',
  ALERT_ONLY: 'The task continues',
}

/** Shows the settings that are in effect, including the defaults that the document omits. */
function Settings({ source }: { source: string }) {
  const fields = fieldsOf(source)
  const number = (name: string, fallback = 0) => Number(fields[name] ?? fallback)
  const seconds = (name: string, fallback?: number) => number(name, fallback) && duration(number(name, fallback) * 1000)
  const [attempt, poll, total] = ['timeoutSeconds', 'pollTimeoutSeconds', 'totalTimeoutSeconds'].map((name) =>
    seconds(name),
  )
  const [concurrency, rate] = [number('concurrentExecLimit'), number('rateLimitPerFrequency')]
  return (
    <Card title="Effective settings">
      <div class="stack wide-labels">
        <Facts
          of={{
            Description: asText(fields.description),
            Owner: asText(fields.ownerEmail),
            'Retry policy': retryPolicy(source),
            'Response timeout': seconds('responseTimeoutSeconds', 3600) || 'None',
            'Attempt timeout': attempt || 'None',
            'Poll timeout': poll || 'None',
            'Total timeout': total || 'None',
            'Timeout policy':
              (attempt || poll || total) &&
              (timeoutPolicies[asText(fields.timeoutPolicy)] ?? 'The execution times out'),
            'Concurrency limit': concurrency ? plural(concurrency, 'task') : 'None',
            'Rate limit': rate
              ? `${plural(rate, 'task')} per ${seconds('rateLimitFrequencyInSeconds') || '1 s'}`
              : 'None',
          }}
        />
      </div>
    </Card>
  )
}

export function TaskTypePage({ name }: { name: string }) {
  const live = useCall('Definition.GetTaskType', { name }, 3000)
  const source = live.data?.taskType?.source
  const current: Revised = { kind: 'TASK_TYPE', name, revision: live.data?.taskType?.revision }
  return (
    <Page
      title={name}
      parent={['Task types', '/task-types']}
      live={live}
      actions={
        source && (
          <>
            <a class="button" href={href(['queues', name])}>
              Queue
            </a>
            <a class="button" href={tasksWhere({ taskDefName: name })}>
              Tasks
            </a>
            <ActionButton action={editAction(current, source)} />
            <ActionButton action={removeAction(current)} />
          </>
        )
      }
    >
      {source && (
        <div class="halves">
          <Settings source={source} />
          <Card>
            <div class="stack tall">
              <Json title="Task type" text={source} />
            </div>
          </Card>
        </div>
      )}
      <Revisions of={current} live={live} />
    </Page>
  )
}
