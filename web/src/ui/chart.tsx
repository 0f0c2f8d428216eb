import { useState } from 'preact/hooks'
import { duration, relative } from '../format'
import type { Tone } from './status'

export interface Series {
  name: string
  tone: Tone
  /** One for each time. */
  values: number[]
  /** The list behind the number. */
  href: string
}

/** Lines differ in their pattern as well as in their colour. */
const dashes = ['none', '6 3', '2 3']

/** Lines over time. The legend has their newest values, or those under the pointer. */
export function Chart({ times, series, format }: { times: number[]; series: Series[]; format: (n: number) => string }) {
  const [pointed, setPointed] = useState<number>()
  const last = times.at(-1) ?? 0
  const span = Math.max(last - (times[0] ?? 0), 30_000)
  const top = roundUp(Math.max(1, ...series.flatMap(({ values }) => values)))
  const x = (i: number) => 100 - (100 * (last - times[i])) / span
  const line = (values: number[]) => values.map((value, i) => `${x(i)},${100 - (100 * value) / top}`).join(' ')
  function point(event: PointerEvent) {
    const box = (event.currentTarget as Element).getBoundingClientRect()
    const i = times.findIndex((_, i) => x(i) >= (100 * (event.clientX - box.left)) / box.width)
    setPointed(i < 0 ? undefined : i)
  }
  return (
    <div class="chart">
      <div class="legend">
        {series.map(({ name, tone, values, href }, i) => (
          <a class={tone} href={href}>
            <span>
              <svg width="16" height="8" aria-hidden="true">
                <polyline points="0,4 16,4" stroke-dasharray={dashes[i]} />
              </svg>{' '}
              {name}
            </span>
            <strong>{format(values.at(pointed ?? -1) ?? 0)}</strong>
          </a>
        ))}
      </div>
      <small>{format(top)}</small>
      <svg
        class="plot"
        viewBox="0 0 100 100"
        preserveAspectRatio="none"
        aria-hidden="true"
        onPointerMove={point}
        onPointerLeave={() => setPointed(undefined)}
      >
        <path d={'M0 0H100M0 50H100M0 100H100' + (pointed === undefined ? '' : `M${x(pointed)} 0V100`)} />
        {times.length > 0 && (
          <polygon class={series[0].tone} points={`${x(0)},100 ${line(series[0].values)} 100,100`} />
        )}
        {series.map(({ tone, values }, i) => (
          <polyline class={tone} points={line(values)} stroke-dasharray={dashes[i]} />
        ))}
      </svg>
      <div class="ends">
        <small>{duration(Math.round(span / 1000) * 1000)} ago</small>
        <small>{pointed === undefined ? 'now' : relative(times[pointed])}</small>
      </div>
    </div>
  )
}

function roundUp(n: number): number {
  const power = 10 ** Math.floor(Math.log10(n))
  return Math.ceil(n / power) * power
}
