// Counts the executions that a filter selects.
import { href } from '../address'
import { call } from '../api/call'
import { useLive } from '../api/live'
import type { ListExecutionsRequest, ListExecutionsResponse } from '../api/types'
import { sum } from '../format'
import { executionStatuses } from './complete'
import { narrow } from './links'

export interface StatusCounts {
  statuses: NonNullable<ListExecutionsResponse['statuses']>
  /** The statuses whose counts are only lower bounds. */
  partial: string[]
}

export const countsOf = ({ statuses = {}, statusesPartial }: ListExecutionsResponse): StatusCounts => ({
  statuses,
  partial: statusesPartial ? [...executionStatuses] : [],
})

/** The counts ignore the status. A rare status keeps the server from scanning for a page that is not used. */
const requestCounts = (filter: ListExecutionsRequest) =>
  call('Execution.List', { ...filter, status: 'PAUSED', limit: 1, tally: true })

export function useCount(query: string, every: number) {
  const { data } = useLive(() => requestCounts({ query }), query, every)
  return {
    total: data && sum(Object.values(data.statuses ?? {})),
    atLeast: data?.statusesPartial && '≥ ',
    stalls: data?.stalls ?? [],
    list: href(['executions'], { query }),
  }
}

/**
 * Counts by status. The server scans only the newest executions, most of which have completed. If it stops early,
 * the open and the unsuccessful executions are counted separately, so that older failures are not missed.
 */
export async function countByStatus(filter: ListExecutionsRequest): Promise<StatusCounts> {
  const counts = countsOf(await requestCounts(filter))
  if (!counts.partial.length) return counts
  for (const group of [
    ['RUNNING', 'PAUSED'],
    ['FAILED', 'TIMED_OUT', 'TERMINATED'],
  ]) {
    const query = narrow(filter.query, `status IN (${group.join(', ')})`)
    const { statuses = {}, statusesPartial } = await requestCounts({ ...filter, query })
    for (const status of group) counts.statuses[status] = statuses[status]
    if (!statusesPartial) counts.partial = counts.partial.filter((status) => !group.includes(status))
  }
  return counts
}
