const unitMillis = {
  ms: 1,
  millisecond: 1,
  s: 1000,
  second: 1000,
  m: 60_000,
  minute: 60_000,
  h: 3_600_000,
  hour: 3_600_000,
  d: 86_400_000,
  day: 86_400_000,
  week: 604_800_000,
}

type Unit = keyof typeof unitMillis | `${'millisecond' | 'second' | 'minute' | 'hour' | 'day' | 'week'}s`

/** A number of milliseconds, or a text such as `'90s'` or `'3 days'`. */
export type Duration = number | `${number}${Unit}` | `${number} ${Unit}`

/** Converts a duration to whole milliseconds. It rounds up, and returns 0 for a negative duration. */
export function toMillis(duration: Duration): number {
  let millis: unknown = duration
  if (typeof duration === 'string') {
    const [, count, unit] = /^(-?[\d.]+) ?(ms|[smhd]|[a-z]{3,}?)(?:(?<=[a-z]{3})s)?$/.exec(duration) ?? []
    // The first rounding removes the binary error of a product such as 1.1 * 1000.
    millis = Math.round(Number(count) * unitMillis[unit as keyof typeof unitMillis] * 1000) / 1000
  }
  if (typeof millis !== 'number' || !Number.isSafeInteger(Math.ceil(millis))) {
    throw new TypeError(`invalid duration ${String(duration)}: use milliseconds, or a text such as '90s' or '3 days'`)
  }
  return Math.max(Math.ceil(millis), 0)
}
