// Compares the executions of a canary with those of the current build over the same period.
import { href } from '../address'
import type { Build, BuildOutcomes } from '../api/types'
import { count, duration, millis, sum, words } from '../format'
import { query } from '../search/links'
import { Time } from '../ui/text'

/** In a smaller sample, one failure changes the rate by more than three percentage points. */
const smallSample = 30

/** Returns the denominator of the failure rate, which excludes terminated executions. */
export const sampleSize = ({ completed, failed }: BuildOutcomes = {}): number => sum([completed, failed])

/** Formats the failure rate. It never rounds a rare failure to 0%. */
export function failureRate(outcomes: BuildOutcomes = {}): string {
  const percent = 100 * (outcomes.failureRate ?? 0)
  if (!sampleSize(outcomes)) return '–'
  return percent > 0 && percent < 0.1 ? '< 0.1%' : `${count(percent)}%`
}

export function CanaryComparison({ current, canary }: { current: Build; canary: Build }) {
  return (
    <>
      <div class="halves">
        <Outcomes build={canary} />
        <Outcomes build={current} />
      </div>
      <small>
        The canary started <Time of={canary.recentSince} />. Older and open executions are excluded.
        {[current, canary].some(({ recent }) => sampleSize(recent) < smallSample) &&
          ` A sample has fewer than ${smallSample} executions, so a difference may be random.`}
      </small>
    </>
  )
}

function Outcomes({ build: { name, status, percent, recent = {}, recentSince } }: { build: Build }) {
  const failures = `${query({ build: name })} AND status IN (FAILED, TIMED_OUT) AND endTime >= ${millis(recentSince)}`
  return (
    <div class={`outcomes ${status === 'CANARY' ? 'active' : 'good'}`} role="group" aria-label={words(status)}>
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
        <small>Mean duration</small>
        <strong>{recent.completed ? duration(Number(recent.meanDurationMillis ?? 0)) : '–'}</strong>
        <small>{count(recent.completed)} completed</small>
      </div>
    </div>
  )
}
