import { useParams } from '../address'
import { useCall } from '../api/live'
import { isDenied } from '../api/request'
import { readyAt, timesOf } from '../execution/rows'
import { duration } from '../format'
import { Card, Empty, Page } from '../ui/page'
import { Status } from '../ui/status'
import { Pager, Table } from '../ui/table'
import { ExecutionLink, Time } from '../ui/text'
import { SearchBox, useSelectors } from './box'
import { taskFields } from './complete'
import { pageSize, SearchTabs } from './executions'
import { taskHref } from './links'
import { sampleTasks } from './samples'
import { SavedQueries } from './saved'
import { useSteady } from './steady'

export function TasksPage() {
  const { cursor } = useParams()
  const [live, aim] = useSteady(useCall('Task.List', { ...useSelectors(), cursor, limit: pageSize }))
  const rows = live.data?.tasks?.map(({ task = {}, definition }) => ({
    ...task,
    definition,
    times: timesOf(task, Date.now()),
  }))
  return (
    <Page title="Tasks" live={live} actions={<SavedQueries />}>
      <SearchTabs current="Tasks" />
      {!isDenied(live.error) && (
        <SearchBox
          fields={taskFields}
          samples={live.data && (() => sampleTasks(live.data?.tasks))}
          example="taskType = charge_card AND status = FAILED"
        />
      )}
      {live.data && (
        <Card>
          <div onPointerMove={aim}>
            <Table
              rows={rows}
              id={(t) => t.id}
              empty={<Empty>No tasks match.</Empty>}
              columns={[
                ['Step', (t) => <a href={taskHref(t.id)}>{t.ref}</a>],
                ['Status', (t) => <Status of={t.status} />],
                [
                  'Execution',
                  (t) => (
                    <>
                      {t.definition} <ExecutionLink id={t.executionId} />
                    </>
                  ),
                ],
                ['Scheduled', (t) => <Time of={t.scheduled} />, 'number'],
                ['Queue wait', (t) => duration(t.times[1] - readyAt(t, Date.now())), 'number'],
                ['Run time', ({ times, started }) => started && duration(times[2] - times[1]), 'number'],
                ['Reason', (t) => t.reason?.slice(0, 200), 'prose'],
              ]}
            />
          </div>
          <Pager next={live.data.next} partial={live.data.partial} />
        </Card>
      )}
    </Page>
  )
}
