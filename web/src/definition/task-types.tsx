import { go, href } from '../address'
import { call } from '../api/call'
import { useCall } from '../api/live'
import { tasksWhere } from '../search/links'
import { ActionButton } from '../ui/action'
import { Card, Empty, Page } from '../ui/page'
import { deleteAction, putAction } from '../ui/registry'
import { Table } from '../ui/table'
import { Json, Time } from '../ui/text'
import { DefinitionTabs } from './list'

const put = (label: string, initial: string | object) =>
  putAction(label, 'Definition.Apply', 'It replaces the task type of the same name.', initial, (request) =>
    call('Definition.Apply', request),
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
            empty={
              <Empty command="pawl definition apply FILE">
                No task type is registered. They set retries, time-outs and limits.
              </Empty>
            }
            columns={[
              ['Name', (t) => <a href={href(['task-types', t.name])}>{t.name}</a>],
              ['Changed', (t) => <Time of={t.updated ?? t.created} />],
              ['Tasks', (t) => <a href={tasksWhere({ taskDefName: t.name })}>Tasks</a>, 'controls'],
            ]}
          />
        </Card>
      )}
    </Page>
  )
}

export function TaskTypePage({ name }: { name: string }) {
  const live = useCall('Definition.GetTaskType', { name }, 3000)
  const source = live.data?.taskType?.source
  const remove = deleteAction(name, 'Definition.DeleteTaskType', 'Its tasks go on with the defaults.', (requestId) =>
    call('Definition.DeleteTaskType', { name, requestId }).then(() => go('/task-types')),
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
