// Reads the volume, the failures and the duration of a function's executions, grouped by start time.
import { call } from '../api/call'
import type { Execution, RetentionRule } from '../api/types'
import { millis, sum } from '../format'
import { narrow, query, stalledQuery } from '../search/links'
import { percentile } from './statistics'

/** A period with at most this many executions is read in one request. */
const pageSize = 2000
/** In a busier period, the server counts each interval, and returns this many executions for the median duration. */
export const sampleSize = 200

const minute = 60_000
const hour = 60 * minute

/** The length and the number of the intervals of each period. The number also limits the requests of one refresh. */
const intervals: Record<string, [length: number, count: number]> = {
  '1h': [5 * minute, 12],
  '24h': [hour, 24],
  '168h': [6 * hour, 28],
  '720h': [24 * hour, 30],
}

/** Describes the executions that started at or after from, and before to. Times and durations are in milliseconds. */
export interface Interval {
  from: number
  to: number
  started: number
  /** The number of executions that have failed or timed out, or are stalled now. */
  failed: number
  /** The median duration of the completed executions, if there are any. */
  median?: number
  /** The counts are lower bounds. */
  partial: boolean
  /** The median comes from a sample. */
  sampled: boolean
}

export const failedQuery = `status IN (FAILED, TIMED_OUT) OR ${stalledQuery}`

/** Returns the intervals of a period, oldest first. It sends one request, or up to 32 for a busy function. */
export async function readActivity(name: string, period: string): Promise<Interval[]> {
  const ranges = rangesOf(period)
  const between = (from: number, to: number) =>
    `${query({ workflowType: name })} AND startTime >= ${from} AND startTime < ${to}`
  const whole = between(ranges[0].from, ranges.at(-1)!.to)
  const all = await call('Execution.List', { query: whole, limit: pageSize })
  if (!all.next)
    return ranges.map((range) => {
      const found = startedIn(range, all.executions)
      const failed = found.filter(({ status, stalled }) => stalled || status === 'FAILED' || status === 'TIMED_OUT')
      const median = medianDuration(found.filter(({ status }) => status === 'COMPLETED'))
      return { ...range, started: found.length, failed: failed.length, median, partial: false, sampled: false }
    })

  const stalled = await call('Execution.List', { query: narrow(whole, stalledQuery), limit: pageSize })
  const result: Interval[] = []
  // The requests are sequential, so that an open page runs only one scan at a time.
  for (const range of ranges) {
    const request = { query: between(range.from, range.to), limit: sampleSize, tally: true }
    const page = await call('Execution.List', { ...request, status: 'COMPLETED' })
    const { statuses = {}, executions = [] } = page
    result.push({
      ...range,
      started: sum(Object.values(statuses)),
      failed: sum([statuses.FAILED, statuses.TIMED_OUT, startedIn(range, stalled.executions).length]),
      median: medianDuration(executions),
      partial: !!(page.statusesPartial || stalled.next),
      sampled: !!page.statusesPartial || executions.length < Number(statuses.COMPLETED ?? 0),
    })
  }
  return result
}

/** Divides a period into intervals that are aligned to the local time. The last interval contains the present. */
function rangesOf(period: string) {
  const [length, count] = intervals[period]
  const now = new Date()
  const last = +now - ((+now - now.getTimezoneOffset() * minute) % length)
  return Array.from({ length: count }, (_, i) => last - (count - 1 - i) * length).map((from) => ({
    from,
    to: from + length,
  }))
}

const startedIn = ({ from, to }: { from: number; to: number }, executions: Execution[] = []) =>
  executions.filter(({ created }) => millis(created) >= from && millis(created) < to)

const medianDuration = (executions: Execution[]) =>
  percentile(
    executions.map(({ created, ended }) => millis(ended) - millis(created)).sort((a, b) => a - b),
    50,
  )

/** Reports whether a retention rule can have deleted executions of a function that are younger than age milliseconds. */
export function retentionCanDelete(rules: RetentionRule[], name: string, age: number): boolean {
  const find = (definition?: string, status?: string) =>
    rules.find((rule) => rule.definition === definition && rule.status === status)
  return ['COMPLETED', 'FAILED', 'TIMED_OUT', 'TERMINATED'].some((status) => {
    // Only the most specific rule applies.
    const rule = find(name, status) ?? find(name) ?? find(undefined, status) ?? find()
    return !!rule && !!(rule.number || rule.bytes || 1000 * Number(rule.ageSeconds ?? Infinity) < age)
  })
}
