import { useLayoutEffect, useState } from 'preact/hooks'
import { here, href, useParams } from '../address'
import { useCall } from '../api/live'
import { isDenied } from '../api/request'
import type { ExecutionStatus, ListExecutionsResponse } from '../api/types'
import { cause, count, duration, millis, shortId, sum, words } from '../format'
import { Card, Empty, Page, Tabs } from '../ui/page'
import { Badge, Status, StatusIcon } from '../ui/status'
import { Pager, Table } from '../ui/table'
import { Time } from '../ui/text'
import { SearchBox, useSelectors } from './box'
import { BulkButtons } from './bulk'
import { executionFields, executionStatuses } from './complete'
import { stalledQuery } from './links'
import { sampleExecutions } from './samples'
import { SavedQueries } from './saved'
import { useSteady } from './steady'

export const pageSize = 50

export const SearchTabs = ({ current }: { current: string }) => (
  <Tabs label="Lists" current={current} tabs={{ Executions: '/executions', Tasks: '/tasks' }} />
)

export function ExecutionsPage() {
  const { status, cursor } = useParams()
  const selectors = useSelectors()
  const { search, query, text } = selectors
  const filter = { ...selectors, status: status as ExecutionStatus | undefined }
  const [live, aim] = useSteady(useCall('Execution.List', { ...filter, cursor, limit: pageSize, tally: true }))
  const [selected, setSelected] = useState<string[] | 'all'>([])
  useLayoutEffect(() => setSelected([]), [search, query, text, status])
  const all = selected === 'all'
  const ids = all ? (live.data?.executions ?? []).map(({ id }) => id!) : selected
  const toggle = (id: string) => setSelected(ids.includes(id) ? ids.filter((other) => other !== id) : [...ids, id])
  return (
    <Page
      title="Executions"
      live={live}
      actions={
        <>
          <a class="button" href={href(['executions'], { query: stalledQuery })}>
            Stalled functions
          </a>
          <SavedQueries />
        </>
      }
    >
      <SearchTabs current="Executions" />
      {!isDenied(live.error) && (
        <SearchBox
          fields={executionFields}
          samples={live.data && (() => sampleExecutions(live.data?.executions))}
          example="order-17, or input.customer = bob AND startTime > -1h"
        />
      )}
      {live.data && (
        <>
          <Counts list={live.data} current={status} />
          <Card>
            <header>
              <label>
                <input type="checkbox" checked={all} onChange={() => setSelected(all ? [] : 'all')} /> Select all
                matches
              </label>
              {ids.length > 0 && (
                <div class="actions">
                  {!all && <span class="muted">{ids.length} selected</span>}
                  <BulkButtons targets={all ? filter : ids} onDone={() => setSelected([])} />
                </div>
              )}
            </header>
            <div onPointerMove={aim}>
              <Table
                rows={live.data.executions}
                id={(e) => e.id}
                empty={
                  search || query || text || status ? (
                    <Empty>No executions match.</Empty>
                  ) : (
                    <Empty command="pawl execution start NAME">No executions yet.</Empty>
                  )
                }
                columns={[
                  [
                    'Select',
                    ({ id = '' }) => (
                      <input
                        type="checkbox"
                        aria-label={`Select ${shortId(id)}`}
                        checked={ids.includes(id)}
                        onChange={() => toggle(id)}
                      />
                    ),
                    'controls',
                  ],
                  [
                    'Status',
                    (e) => (
                      <>
                        <Status of={e.status} /> {e.stalled && <Badge tone="warn">Stalled</Badge>}
                        {e.failedCompensations && <Badge tone="bad">Not undone</Badge>}
                      </>
                    ),
                  ],
                  [
                    'Execution',
                    (e) => (
                      <a href={href(['executions', e.id])}>
                        {e.definition} <span class="mono muted">{shortId(e.id)}</span>
                      </a>
                    ),
                  ],
                  ['Key or correlation ID', (e) => e.key ?? e.correlation],
                  ['Started', (e) => <Time of={e.created} />, 'number'],
                  ['Duration', (e) => e.ended && duration(millis(e.ended) - millis(e.created)), 'number'],
                  ['Reason', (e) => (e.stallReason?.split('\n')[0] ?? cause(e.reason)).slice(0, 200), 'prose'],
                ]}
              />
            </div>
            <Pager next={live.data.next} partial={live.data.partial} />
          </Card>
        </>
      )}
    </Page>
  )
}

function Counts({
  list: { statuses = {}, statusesPartial },
  current,
}: {
  list: ListExecutionsResponse
  current?: string
}) {
  const number = (n?: number | string) => (
    <strong>
      {statusesPartial && '≥ '}
      {count(n)}
    </strong>
  )
  return (
    <nav class="actions" aria-label="Statuses">
      <a class="button" href={here({ status: '', cursor: '' })} aria-current={!current}>
        All {number(sum(Object.values(statuses)))}
      </a>
      {executionStatuses.map((status) => (
        <a class="button" href={here({ status, cursor: '' })} aria-current={status === current}>
          <span aria-hidden="true">
            <StatusIcon of={status} />
          </span>
          {words(status)} {number(statuses[status])}
        </a>
      ))}
    </nav>
  )
}
