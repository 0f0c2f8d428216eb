import { useLayoutEffect, useState } from 'preact/hooks'
import { href, useParams } from '../address'
import { useCall, useLive } from '../api/live'
import { isDenied } from '../api/request'
import type { Execution, ExecutionStatus } from '../api/types'
import { cause, count, duration, millis, shortId, sum, words } from '../format'
import { Card, Empty, Page, Tabs } from '../ui/page'
import { Badge, ExecutionStatusBadge, StatusIcon } from '../ui/status'
import { Pager, Table } from '../ui/table'
import { Time } from '../ui/text'
import { SearchBox, useSelectors } from './box'
import { BulkButtons } from './bulk-buttons'
import { ChildrenSwitch, countInterval, showsChildren, statusHref } from './children'
import { executionFields, executionStatuses } from './complete'
import { countByStatus, countsOf, type StatusCounts } from './counts'
import { filterQuery, Filters } from './filters'
import { executionOf, narrow, stalledQuery, taskHref } from './links'
import { sampleExecutions } from './samples'
import { SavedQueries } from './saved'
import { StallBadge, StalledStep, stallError } from './stalls'
import { useSteady } from './steady'

export const pageSize = 50

export const SearchTabs = ({ current }: { current: string }) => (
  <Tabs label="Lists" current={current} tabs={{ Executions: '/executions', Tasks: '/tasks' }} />
)

export function ExecutionsPage() {
  const params = useParams()
  const { status, cursor, definition, period, from, to } = params
  const selectors = useSelectors()
  const { search, text } = selectors
  const filters = filterQuery(params)
  const query = filters ? narrow(selectors.query, filters) : selectors.query
  const withChildren = showsChildren(params)
  const scope = { ...selectors, query: withChildren ? query : narrow(query, 'parentWorkflowId IS null') }
  const filter = { ...scope, status: status as ExecutionStatus | undefined }
  const [live, aim] = useSteady(useCall('Execution.List', { ...filter, cursor, limit: pageSize, tally: withChildren }))
  // The server has no counters for root executions. It scans them in a separate request, which does not delay the list.
  const rootCounts = useLive(
    async () => (withChildren ? undefined : countByStatus(scope)),
    [scope, withChildren],
    countInterval,
  )
  const [selected, setSelected] = useState<Execution[] | 'all'>([])
  useLayoutEffect(() => setSelected([]), [search, query, text, status, withChildren])
  const noun = withChildren ? 'executions' : 'root executions'
  const all = selected === 'all'
  const rows = live.data?.executions ?? []
  const chosen = all ? rows : selected.map((old) => rows.find(({ id }) => id === old.id) ?? old)
  const ids = chosen.map(({ id }) => id)
  const toggle = (e: Execution) =>
    setSelected(ids.includes(e.id) ? chosen.filter(({ id }) => id !== e.id) : [...chosen, e])
  return (
    <Page
      title="Executions"
      live={live}
      actions={
        <>
          <a class="button" href={href(['executions'], { query: stalledQuery, definition, period, from, to })}>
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
      {!isDenied(live.error) && (
        <>
          <Filters />
          <Counts of={withChildren ? live.data && countsOf(live.data) : rootCounts.data} />
          <ChildrenSwitch />
        </>
      )}
      {live.data && (
        <Card>
          <header>
            <label>
              <input type="checkbox" checked={all} onChange={() => setSelected(all ? [] : 'all')} /> Select all matches
            </label>
            {ids.length > 0 && (
              <div class="actions">
                {!all && <span class="muted">{ids.length} selected</span>}
                <BulkButtons
                  targets={all ? filter : chosen}
                  loaded={chosen}
                  partial={all && !!(cursor || live.data.next)}
                  onDone={() => setSelected([])}
                />
              </div>
            )}
          </header>
          <div onPointerMove={aim}>
            <Table
              rows={live.data.executions}
              id={(e) => e.id}
              empty={
                search || query || text || status || cursor || live.data.next ? (
                  <Empty>
                    No {noun} match{live.data.next && ' on this page'}.
                  </Empty>
                ) : (
                  <Empty command="pawl execution start NAME">No {noun} yet.</Empty>
                )
              }
              columns={[
                [
                  'Select',
                  (e) => (
                    <input
                      type="checkbox"
                      aria-label={`Select ${shortId(e.id)}`}
                      checked={ids.includes(e.id)}
                      onChange={() => toggle(e)}
                    />
                  ),
                  'controls',
                ],
                [
                  'Status',
                  (e) => (
                    <>
                      <ExecutionStatusBadge of={e} /> <StallBadge of={e} />
                      {e.failedCompensations && <Badge tone="bad">Not undone</Badge>}
                    </>
                  ),
                ],
                [
                  'Execution',
                  (e) => (
                    <>
                      <a href={href(['executions', e.id])}>
                        {e.definition} <span class="mono muted">{shortId(e.id)}</span>
                      </a>
                      {e.parentTaskId && (
                        <div>
                          <small>
                            Child of{' '}
                            <a class="mono" href={taskHref(e.parentTaskId)}>
                              {shortId(executionOf(e.parentTaskId))}
                            </a>
                          </small>
                        </div>
                      )}
                    </>
                  ),
                ],
                [
                  'Key or correlation ID',
                  ({ key, correlation }) =>
                    (key ?? correlation) && (
                      <span class="clipped" title={key ?? correlation}>
                        {key ?? correlation}
                      </span>
                    ),
                ],
                ['Started', (e) => <Time of={e.created} />, 'number'],
                ['Duration', (e) => e.ended && duration(millis(e.ended) - millis(e.created)), 'number'],
                ['Reason', (e) => (e.stalled ? <StallReason of={e} /> : cause(e.reason).slice(0, 200)), 'prose'],
              ]}
            />
          </div>
          <Pager next={live.data.next} partial={live.data.partial} />
        </Card>
      )}
    </Page>
  )
}

const StallReason = ({ of }: { of: Execution }) => (
  <>
    <strong>
      Stalled {of.stalledAt === '$function' ? 'in' : 'at'} <StalledStep of={of} />:
    </strong>{' '}
    {stallError(of)}
  </>
)

function Counts({ of }: { of?: StatusCounts }) {
  const params = useParams()
  const current = params.status
  const number = (statuses: readonly string[]) => (
    <strong>
      {statuses.some((status) => of?.partial.includes(status)) && '≥ '}
      {of ? count(sum(statuses.map((status) => of.statuses[status]))) : '–'}
    </strong>
  )
  return (
    <nav class="actions" aria-label="Statuses">
      <a class="button" href={statusHref(params, '')} aria-current={!current}>
        All {number(executionStatuses)}
      </a>
      {executionStatuses.map((status) => (
        <a class="button" href={statusHref(params, status)} aria-current={status === current}>
          <span aria-hidden="true">
            <StatusIcon of={status} />
          </span>
          {words(status)} {number([status])}
        </a>
      ))}
    </nav>
  )
}
