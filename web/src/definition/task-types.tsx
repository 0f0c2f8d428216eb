import { go, href } from '../address'
import { call } from '../api/call'
import { once, useCall } from '../api/live'
import { duration } from '../format'
import { asText, fieldsOf } from '../json'
import { tasksWhere } from '../search/links'
import { ActionButton } from '../ui/action'
import { WhenVisible } from '../ui/lazy'
import { Card, Empty, Page } from '../ui/page'
import { Json } from '../ui/payload'
import { deleteAction, putAction } from '../ui/registry'
import { Table } from '../ui/table'
import { Time } from '../ui/text'
import { DefinitionTabs } from './list'

const put = (label: string, initial: string | object) =>
  putAction(
    label,
    'Definition.Apply',
    'Saves the task type, replacing any task type with the same name.',
    initial,
    (request) => call('Definition.Apply', request),
  )

const create = put('New task type', { name: 'greet', retryCount: 3, retryDelaySeconds: 1, responseTimeoutSeconds: 30 })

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
  if (!source) return null
  // The fallbacks are the server's defaults.
  const { retryCount, retryDelaySeconds, retryLogic } = fieldsOf(source)
  const [retries, delay] = [Number(retryCount ?? 3), Number(retryDelaySeconds ?? 60)]
  if (!retries) return <>No retries</>
  const timing = delay ? `${backoffs[asText(retryLogic)] ?? 'fixed delay of'} ${duration(delay * 1000)}` : 'no delay'
  return <>{`${retries} ${retries === 1 ? 'retry' : 'retries'}, ${timing}`}</>
}

export function TaskTypePage({ name }: { name: string }) {
  const live = useCall('Definition.GetTaskType', { name }, 3000)
  const source = live.data?.taskType?.source
  const remove = deleteAction(
    name,
    'Definition.DeleteTaskType',
    'Tasks of this type continue with the default settings.',
    (requestId) => call('Definition.DeleteTaskType', { name, requestId }).then(() => go('/task-types')),
  )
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
            <ActionButton action={put('Edit', source)} />
            <ActionButton action={remove} />
          </>
        )
      }
    >
      {source && (
        <Card>
          <div class="stack tall">
            <Json title="Task type" text={source} />
          </div>
        </Card>
      )}
    </Page>
  )
}
