// Chooses the labels of the waterfall's time axis.
import { duration } from '../format'
import type { Scale } from './scale'

/** The maximum average width of a label's characters, and the minimum gap between two labels, in pixels. */
const characterWidth = 7
const gap = 12

export interface Tick {
  /** The position on the axis, from 0 to 1. */
  place: number
  label: string
  /** The share of the label that is to the left of place. The labels at the ends stay within the axis. */
  shift: number
}

/** Returns the labels that fit on an axis of a width in pixels, without repeated labels. The ends take precedence. */
export function ticksOf(scale: Scale, start: number, width: number): Tick[] {
  if (scale.time(1) === start) return [{ place: 0, label: 'All steps took less than 1 ms', shift: 0 }]
  const left = ({ place, label, shift }: Tick) => place * width - shift * label.length * characterWidth
  const right = (tick: Tick) => left(tick) + tick.label.length * characterWidth + gap
  const ticks: Tick[] = []
  for (const place of [0, 1, 0.5, 0.25, 0.75]) {
    const tick = { place, label: duration(scale.time(place) - start), shift: place % 1 ? 0.5 : place }
    const collides = (other: Tick) =>
      other.label === tick.label || (left(tick) < right(other) && left(other) < right(tick))
    if (!ticks.some(collides)) ticks.push(tick)
  }
  return ticks.sort((a, b) => a.place - b.place)
}
