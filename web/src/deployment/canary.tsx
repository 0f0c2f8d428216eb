// Compares the executions of a canary with those of the current build over the same period.
import { href } from '../address'
import type { Build, BuildOutcomes } from '../api/types'
import { count, duration, millis, sum, words } from '../format'
import { query } from '../search/links'
import { Time } from '../ui/text'
import { parkedExecutions, stalledExecutions } from './builds'

/** In a smaller sample, one failure changes the rate by more than three percentage points. */
const smallSample = 30

/** Returns the denominator of the failure rate, which excludes terminated executions. */
export const sampleSize = ({ completed, failed }: BuildOutcomes = {}): number => sum([completed, failed])

/** Formats a share. It never rounds a rare problem to 0%. */
function percentage(part: number, whole: number): string {
  if (!whole) return '–'
  const percent = (100 * part) / whole
  return percent > 0 && percent < 0.1 ? '< 0.1%' : `${count(percent)}%`
}

export const failureRate = (outcomes: BuildOutcomes = {}): string =>
  percentage(Number(outcomes.failed ?? 0), sampleSize(outcomes))

/** Returns the denominator of the stall rate, which includes open executions. */
const startedCount = (outcomes: BuildOutcomes = {}): number => sampleSize(outcomes) + Number(outcomes.open ?? 0)

export function CanaryComparison({ current, canary }: { current: Build; canary: Build }) {
  return (
    <>
      <div class="halves">
        <Outcomes build={canary} />
        <Outcomes build={current} />
      </div>
      <small>
        The canary started <Time of={canary.recentSince} />. Older executions are excluded, and the failure rate covers
        only finished ones.
        {[current, canary].some(({ recent }) => startedCount(recent) < smallSample) &&
          ` A sample has fewer than ${smallSample} executions, so a difference may be random.`}
      </small>
    </>
  )
}

function Outcomes({ build }: { build: Build }) {
  const { name, status, percent, recent = {}, recentSince, unhealthy } = build
  const tone = unhealthy ? 'bad' : status === 'CANARY' ? 'active' : 'good'
  const failures = `${query({ build: name })} AND status IN (FAILED, TIMED_OUT) AND endTime >= ${millis(recentSince)}`
  return (
    <div class={`outcomes ${tone}`} role="group" aria-label={words(status)}>
      <p>
        <span>
          <b>{words(status)}</b> <span class="mono">{name}</span>
        </span>
        <small>{percent}% of new executions</small>
      </p>
      <div>
        <small>Failure rate</small>
        <strong>{failureRate(recent)}</strong>
        <small>
          <a href={href(['executions'], { query: failures })}>{count(recent.failed)} failed</a> of{' '}
          {count(sampleSize(recent))}
          {recent.terminated && `; ${count(recent.terminated)} more terminated`}
        </small>
      </div>
      <div>
        <small>Stalled or parked</small>
        <strong>{percentage(sum([recent.stalled, recent.parked]), startedCount(recent))}</strong>
        <small>
          <a href={stalledExecutions(name)}>{count(recent.stalled)} stalled</a>,{' '}
          <a href={parkedExecutions(name)}>{count(recent.parked)} parked</a> of {count(startedCount(recent))}
        </small>
      </div>
      <div>
        <small>Mean duration</small>
        <strong>{recent.completed ? duration(Number(recent.meanDurationMillis ?? 0)) : '–'}</strong>
        <small>{count(recent.completed)} completed</small>
      </div>
    </div>
  )
}
