import { go, href, useParams } from '../address'
import { call } from '../api/call'
import { useCall } from '../api/live'
import type { Schedule } from '../api/types'
import { count, millis, plural } from '../format'
import { asList, asObject, asText, fieldsOf } from '../json'
import { type Action, ActionButton } from '../ui/action'
import { Card, Empty, Loaded, Page } from '../ui/page'
import { deleteAction, putAction } from '../ui/registry'
import { Badge, Notice, Status } from '../ui/status'
import { Pager, Table } from '../ui/table'
import { command, ExecutionLink, Json, Time } from '../ui/text'

const ownZone = () => Intl.DateTimeFormat().resolvedOptions().timeZone

function put(label: string, initial: string | object): Action {
  return {
    ...putAction(label, 'Schedule.Put', 'It replaces the schedule of the same name.', initial, (request) =>
      call('Schedule.Put', request),
    ),
    async preview({ source }) {
      const next = (await call('Schedule.Next', { source, count: 1 })).runs?.[0]
      return (
        <Notice tone="active">
          {next ? `It would run next on ${inZone(next.time, next.zoneId)}.` : 'It would never run.'}
        </Notice>
      )
    },
  }
}

const create = () =>
  put('New schedule', {
    name: 'nightly',
    cronExpression: '0 3 * * *',
    zoneId: ownZone(),
    startWorkflowRequest: { name: 'greeting', input: {} },
  })

const State = ({ schedule }: { schedule: Schedule }) =>
  schedule.paused ? <Status of="PAUSED" /> : <Badge tone="good">Active</Badge>

function expressions(source?: string): string {
  const fields = fieldsOf(source)
  return [fields, ...asList(fields.cronSchedules).map(asObject)]
    .filter((one) => one.cronExpression)
    .map((one) => `${asText(one.cronExpression)} ${asText(one.zoneId)}`)
    .join(', ')
}

export function SchedulesPage() {
  const live = useCall('Schedule.List', { cursor: useParams().cursor })
  return (
    <Page title="Schedules" live={live} actions={<ActionButton action={create()} />}>
      {live.data && (
        <Card>
          <Table
            rows={live.data.schedules}
            id={(s) => s.name}
            empty={<Empty command="pawl schedule put FILE">No schedule is registered.</Empty>}
            columns={[
              ['Name', (s) => <a href={href(['schedules', s.name])}>{s.name}</a>],
              ['State', (s) => <State schedule={s} />],
              ['Starts', (s) => asText(asObject(fieldsOf(s.source).startWorkflowRequest).name)],
              ['When', (s) => <code>{expressions(s.source)}</code>],
              ['Next', (s) => <Time of={s.nextRun} />, 'number'],
              ['Missed', (s) => count(s.missed), 'number'],
            ]}
          />
          <Pager next={live.data.next} />
        </Card>
      )}
    </Page>
  )
}

export function SchedulePage({ name }: { name: string }) {
  const live = useCall('Schedule.Get', { name })
  const { schedule } = live.data ?? {}
  return (
    <Page
      title={name}
      parent={['Schedules', '/schedules']}
      live={live}
      badge={schedule && <State schedule={schedule} />}
      actions={schedule && actions(schedule).map((action) => <ActionButton key={action.label} action={action} />)}
    >
      {schedule?.pausedReason && <Notice tone="warn">Paused: {schedule.pausedReason}</Notice>}
      {schedule?.missed && (
        <Notice tone="warn">
          Missed {plural(Number(schedule.missed), 'time')}, last <Time of={schedule.lastMissed} />: the cluster was
          down, or the run before had not ended.
        </Notice>
      )}
      {schedule && (
        <div class="split">
          <div class="column">
            <Upcoming name={name} />
            <Runs name={name} />
          </div>
          <Card>
            <div class="stack tall">
              <Json title="Schedule" text={schedule.source} />
            </div>
          </Card>
        </div>
      )}
    </Page>
  )
}

function inZone(time?: string, timeZone = 'UTC'): string {
  try {
    return new Date(millis(time)).toLocaleString('en-GB', { timeZone, dateStyle: 'medium', timeStyle: 'long' })
  } catch {
    return inZone(time) // a zone that the server knows and the browser does not
  }
}

function Upcoming({ name }: { name: string }) {
  return (
    <Card title="Next ten times">
      <Loaded live={useCall('Schedule.Next', { name, count: 10 })}>
        {({ runs = [] }) => {
          const zones = [...new Set(runs.map((run) => run.zoneId ?? 'UTC'))].join(', ')
          const other = zones === ownZone() ? 'UTC' : ownZone()
          return (
            <Table
              rows={runs}
              id={(r) => r.time}
              empty={<Empty>It will not run again.</Empty>}
              columns={[
                [`Its zone: ${zones}`, (r) => inZone(r.time, r.zoneId)],
                [other === ownZone() ? `Yours: ${other}` : other, (r) => inZone(r.time, other)],
                ['From now', (r) => <Time of={r.time} />, 'number'],
              ]}
            />
          )
        }}
      </Loaded>
    </Card>
  )
}

function Runs({ name }: { name: string }) {
  return (
    <Card title="Last runs">
      <Loaded live={useCall('Schedule.Runs', { name })}>
        {({ runs }) => (
          <Table
            rows={runs}
            id={(r) => r.id}
            empty={<Empty>It has not run yet.</Empty>}
            columns={[
              ['Due', (r) => <Time of={r.scheduled} />],
              ['Outcome', (r) => <Status of={r.state} />],
              ['Execution', (r) => <ExecutionLink id={r.executionId} />],
              ['Remark', (r) => r.reason ?? (r.manual && 'by hand'), 'prose'],
            ]}
          />
        )}
      </Loaded>
    </Card>
  )
}

function actions({ name = '', paused, source = '' }: Schedule): Action[] {
  const verb = (label: 'Run' | 'Pause' | 'Resume', says: string, fields?: Action['fields']): Action => ({
    label,
    says,
    fields,
    subject: name,
    operation: `Schedule.${label}`,
    command: (values) => command(`schedule ${label.toLowerCase()}`, [name], values),
    run: (values, requestId) => call(`Schedule.${label}`, { ...values, name, requestId }),
  })
  return [
    verb('Run', 'One execution starts now, beside those that are planned.'),
    paused
      ? verb('Resume', 'It goes on with its next time. Those that have passed are not made up for.')
      : verb('Pause', 'It starts nothing until it is resumed.', { reason: { label: 'Reason' } }),
    put('Edit', source),
    deleteAction(name, 'Schedule.Delete', 'What it has started goes on.', (requestId) =>
      call('Schedule.Delete', { name, requestId }).then(() => go('/schedules')),
    ),
  ]
}
