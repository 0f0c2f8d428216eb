import { useParams } from '../address'
import { useCall } from '../api/live'
import { timesOf } from '../execution/rows'
import { duration } from '../format'
import { Card, Empty, Page } from '../ui/page'
import { Status } from '../ui/status'
import { Pager, Table } from '../ui/table'
import { ExecutionLink, Time } from '../ui/text'
import { SearchBox } from './box'
import { taskFields } from './complete'
import { pageSize, SearchTabs } from './executions'
import { taskHref } from './links'
import { SavedQueries } from './saved'
import { useSteady } from './steady'

export function TasksPage() {
  const { query, text, sort, cursor } = useParams()
  const [live, aim] = useSteady(useCall('Task.List', { query, text, sort, cursor, limit: pageSize }))
  const rows = live.data?.tasks?.map(({ task = {}, definition }) => ({
    ...task,
    definition,
    times: timesOf(task, Date.now()),
  }))
  return (
    <Page title="Tasks" live={live} actions={<SavedQueries />}>
      <SearchTabs current="Tasks" />
      <SearchBox fields={taskFields} example="taskType = charge_card AND status = FAILED" />
      {live.data && (
        <Card>
          <div onPointerMove={aim}>
            <Table
              rows={rows}
              id={(t) => t.id}
              empty={<Empty>No task matches.</Empty>}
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
                ['In the queue', ({ times }) => duration(times[1] - times[0]), 'number'],
                ['Ran', ({ times, started }) => started && duration(times[2] - times[1]), 'number'],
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
