// The time axis of the waterfall. Long stretches in which nothing runs are folded: beside a wait of
// three days, steps of milliseconds would not be seen.

export type Span = [from: number, to: number]

export interface Scale {
  /** Where a time is, from 0 to 1. */
  at(time: number): number
  /** The reverse of at. */
  time(place: number): number
  folds: Span[]
}

/** No shorter stretch is folded. */
const shortestFold = 3000
/** What one fold takes of the width, and what all take at most. */
const foldShare = 0.1
const foldsShare = 0.4

/** The stretches of whole that no busy span touches, and that are long beside all work. */
export function idleSpans([from, to]: Span, busy: Span[]): Span[] {
  const idle: Span[] = []
  let reached = from
  for (const [start, end] of [...busy.toSorted((a, b) => a[0] - b[0]), [to, to]]) {
    if (start > reached) idle.push([reached, start])
    reached = Math.max(reached, end)
  }
  const work = to - from - length(idle)
  return idle.filter((span) => length([span]) > Math.max(shortestFold, work))
}

const length = (spans: Span[]): number => spans.reduce((total, [from, to]) => total + to - from, 0)

/** The scale on which shown fills the width. */
export function scaleOf([from, to]: Span, idle: Span[]): Scale {
  let folds = idle
    .map(([start, end]): Span => [Math.max(start, from), Math.min(end, to)])
    .filter(([start, end]) => start < end)
  if (length(folds) >= to - from) folds = []
  const each = Math.min(foldShare, foldsShare / folds.length)
  const perMilli = (1 - each * folds.length) / (to - from - length(folds) || 1)
  const times = [from, ...folds.flat(), to]
  const places = [0]
  for (let i = 1; i < times.length; i++)
    places.push(places[i - 1] + (i % 2 ? (times[i] - times[i - 1]) * perMilli : each))
  return { folds, at: (time) => interpolate(times, places, time), time: (place) => interpolate(places, times, place) }
}

function interpolate(xs: number[], ys: number[], x: number): number {
  const i = xs.findIndex((known) => known >= x)
  if (i <= 0) return ys.at(i)!
  return ys[i - 1] + ((ys[i] - ys[i - 1]) * (x - xs[i - 1])) / (xs[i] - xs[i - 1])
}
