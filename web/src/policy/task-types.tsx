import { href } from '../address'
import { once, useCall } from '../api/live'
import type { GetTaskTypeResponse } from '../api/types'
import { DefinitionTabs } from '../definition/list'
import { tasksWhere } from '../search/links'
import { ActionButton } from '../ui/action'
import { WhenVisible } from '../ui/lazy'
import { Card, Empty, Page } from '../ui/page'
import { Json } from '../ui/payload'
import { Notice } from '../ui/status'
import { Table } from '../ui/table'
import { Time } from '../ui/text'
import { createAction, editAction, removeAction, type Revised } from './change'
import { isMissing, Revisions } from './revisions'
import { RetryPolicies, Settings } from './settings'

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

function RetryPolicy({ name = '' }: { name?: string }) {
  const source = useCall('Definition.GetTaskType', { name }, once).data?.taskType?.source
  return <>{source && <RetryPolicies name={name} source={source} />}</>
}

export function TaskTypePage({ name }: { name: string }) {
  const live = useCall('Definition.GetTaskType', { name, effective: true }, 3000)
  const missing = isMissing(live.error)
  const source = missing ? undefined : live.data?.taskType?.source
  const current: Revised = { kind: 'TASK_TYPE', name, revision: live.data?.taskType?.revision }
  return (
    <Page
      title={name}
      parent={['Task types', '/task-types']}
      live={missing ? undefined : live}
      actions={
        (source || missing) && (
          <>
            <a class="button" href={href(['queues', name])}>
              Queue
            </a>
            <a class="button" href={tasksWhere({ taskDefName: name })}>
              Tasks
            </a>
            <ActionButton action={source ? editAction(current, source) : createAction('TASK_TYPE', { name })} />
            {source && !live.data?.build && <ActionButton action={removeAction(current)} />}
          </>
        )
      }
    >
      {missing && (
        <>
          <Notice tone="quiet">No task type with this name is registered, so the defaults apply.</Notice>
          <Settings name={name} source="{}" />
        </>
      )}
      {source && <Origin of={live.data!} />}
      {source && (
        <div class="halves">
          <Settings name={name} source={source} />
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

const shownOptions = 5

/** Says which build declares the displayed options, and lists the code that declares other ones. */
function Origin({ of: { taskType, build, overridden, declared = [] } }: { of: GetTaskTypeResponse }) {
  const others = declared.filter(({ source }) => source !== taskType?.source).slice(0, shownOptions)
  if (!build && !others.length) return null
  return (
    <Notice tone="quiet">
      {build && `These options come from the code of build ${build}. `}
      {others.length > 0 && (
        <>
          {overridden ? 'This task type replaces the options in the code:' : 'Other code declares other options:'}
          <ul>
            {others.map((other) => (
              <li key={other.build}>
                {other.build ?? 'Workers without a build'}: <code>{other.source}</code>
              </li>
            ))}
          </ul>
        </>
      )}
    </Notice>
  )
}
