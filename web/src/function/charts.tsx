// The bar charts of a function's volume, failures and duration.
import { go, here, href, type Params } from '../address'
import { useCall, useLive } from '../api/live'
import { count, duration, ownZone, sum } from '../format'
import { periods } from '../search/filters'
import { Card, Empty, Loaded } from '../ui/page'
import { Notice, type Tone } from '../ui/status'
import { failedQuery, type Interval, readActivity, retentionCanDelete, sampleSize } from './activity'

/** The searches may scan the archive, so they are repeated rarely. */
const pollInterval = 30_000

export function ActivityCard({ name, period }: { name: string; period: string }) {
  const live = useLive(() => readActivity(name, period), [name, period], pollInterval)
  return (
    <Card
      title="Activity"
      actions={
        <select
          aria-label="Period"
          value={period}
          onChange={(event) => go(here({ period: event.currentTarget.value }))}
        >
          {[...periods].map(([value, text]) => (
            <option value={value}>Last {text}</option>
          ))}
        </select>
      }
    >
      <Loaded live={live}>
        {(intervals) => (
          <>
            <Gaps name={name} intervals={intervals} outdated={!!live.error} />
            {intervals.some(({ started, partial }) => started || partial) ? (
              <Charts name={name} intervals={intervals} />
            ) : (
              <Empty>No retained executions started in the last {periods.get(period)}.</Empty>
            )}
          </>
        )}
      </Loaded>
    </Card>
  )
}

/** Warns about each reason for which the charts may omit executions. */
function Gaps({ name, intervals, outdated }: { name: string; intervals: Interval[]; outdated: boolean }) {
  const retention = useCall('Retention.List', {}, pollInterval)
  const warnings = [
    outdated && 'The charts are out of date, because the last refresh has not succeeded.',
    retention.error && 'The retention rules could not be read, so expired executions may be missing.',
    retentionCanDelete(retention.data?.rules ?? [], name, Date.now() - intervals[0].from) &&
      'A retention rule may have deleted executions of this period, so the bars can be too low.',
    intervals.some(({ partial }) => partial) &&
      'The search reached its limit. The counts of the striped intervals are lower bounds.',
  ].filter(Boolean)
  return warnings.length ? (
    <div class="stack">
      <Notice tone="warn">{warnings.join(' ')}</Notice>
    </div>
  ) : null
}

function Charts({ name, intervals }: { name: string; intervals: Interval[] }) {
  const sampled = intervals.some(({ sampled }) => sampled)
  const common = { name, intervals }
  return (
    <>
      <div class="thirds">
        <Bars {...common} title="Started" tone="active" metric="started" />
        <Bars {...common} title="Failed or stalled" tone="bad" metric="failed" filter={{ query: failedQuery }} />
        <Bars
          {...common}
          title={sampled ? 'Median duration (sample)' : 'Median duration'}
          tone="quiet"
          metric="median"
          filter={{ status: 'COMPLETED' }}
        />
      </div>
      <footer class="muted note">
        The charts group the retained executions of all versions by start time, in intervals of{' '}
        {duration(intervals[0].to - intervals[0].from)}. The last interval is incomplete. Select a bar to list its
        executions. Failures include timeouts. Durations cover completed executions, and include their waits.{' '}
        {sampled && `Each median is based on a sample of up to ${sampleSize} executions, the newest of its interval. `}
        Times are in {ownZone()}.
      </footer>
    </>
  )
}

interface BarsProps {
  name: string
  intervals: Interval[]
  title: string
  tone: Tone
  metric: 'started' | 'failed' | 'median'
  /** Narrows the list that a bar opens. */
  filter?: Params
}

const timeText = (time: number) =>
  new Date(time).toLocaleString('en', {
    month: 'short',
    day: 'numeric',
    hour: '2-digit',
    minute: '2-digit',
    hourCycle: 'h23',
  })

function failureRate(intervals: Interval[]): string {
  const percent = (100 * sum(intervals.map(({ failed }) => failed))) / sum(intervals.map(({ started }) => started))
  return percent < 0.1 ? 'under 0.1%' : `${count(percent)}%`
}

function Bars({ name, intervals, title, tone, metric, filter }: BarsProps) {
  const isCount = metric !== 'median'
  const values = intervals.map((interval) => interval[metric] ?? 0)
  const highest = Math.max(...values)
  const anyPartial = intervals.some(({ partial }) => partial)
  const format = (value: number, partial: boolean) => (isCount ? (partial ? '≥ ' : '') + count(value) : duration(value))
  const hasValue = (interval: Interval) => (isCount ? interval[metric] > 0 : interval.median !== undefined)
  const latest = intervals.findLast(hasValue)
  return (
    <div class={`chart ${tone}`} role="group" aria-label={title}>
      <div class="muted">{title}</div>
      <p>
        <strong>{isCount ? format(sum(values), anyPartial) : latest ? duration(latest.median) : '–'}</strong>{' '}
        <small>
          {isCount ? 'in total' : latest && 'in the newest bar'}
          {metric === 'failed' && latest && !anyPartial && `, or ${failureRate(intervals)} of the executions`}
        </small>
      </p>
      <small>{latest ? `Highest bar: ${format(highest, false)}` : '\u00a0'}</small>
      <div class="bars">
        {intervals.map((interval, i) => {
          const { from, to, partial } = interval
          if (!hasValue(interval) && !partial) return <span key={from} />
          const value = isCount || hasValue(interval) ? format(values[i], partial) : 'unknown'
          const label = `${title}: ${value}, from ${timeText(from)} to ${timeText(to)}`
          const range = { from: new Date(from).toISOString(), to: new Date(to).toISOString() }
          return (
            <a
              key={from}
              class={partial ? 'partial' : undefined}
              href={href(['executions'], { definition: name, ...range, ...filter })}
              aria-label={label}
              title={label}
            >
              {hasValue(interval) && <span style={{ height: `${(100 * values[i]) / (highest || 1)}%` }} />}
            </a>
          )
        })}
      </div>
      <div class="ends">
        <small>{timeText(intervals[0].from)}</small>
        <small>now</small>
      </div>
    </div>
  )
}
