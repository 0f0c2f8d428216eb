// Numbers, times and names as people read them. The API leaves zero values out, so all take undefined.

/** Without Intl, whose first use loads the data of a locale and holds up the first page. */
export const count = (n: number | string = 0): string =>
  String(Number(Number(n).toFixed(1))).replace(/\B(?=(\d{3})+\b)/g, ',')

export const plural = (n: number, noun: string): string => `${count(n)} ${noun}${n === 1 ? '' : 's'}`

export const sum = (values: (number | string | undefined)[]): number =>
  values.reduce<number>((total, value) => total + Number(value ?? 0), 0)

/** Milliseconds since 1970; 0 for no time. */
export const millis = (time?: string): number => (time ? Date.parse(time) : 0)

export function duration(ms = 0): string {
  const two = (n: number, per: number, large: string, small: string) =>
    `${Math.floor(n / per)} ${large}` + (n % per ? ` ${n % per} ${small}` : '')
  if (ms < 10) return `${count(Math.max(ms, 0))} ms`
  if (ms < 999.5) return `${Math.round(ms)} ms`
  if (ms < 60_000) return `${count(ms / 1000)} s`
  if (ms < 3_600_000) return two(Math.floor(ms / 1000), 60, 'min', 's')
  if (ms < 86_400_000) return two(Math.floor(ms / 60_000), 60, 'h', 'min')
  return two(Math.floor(ms / 3_600_000), 24, 'd', 'h')
}

/** How far a time is from now: "3 min ago", "in 2 h 10 min". */
export function relative(time: number): string {
  const away = Math.abs(Date.now() - time)
  if (away < 1000) return 'now'
  const text = duration(away - (away % (away < 60_000 ? 1000 : 60_000)))
  return time < Date.now() ? `${text} ago` : `in ${text}`
}

export function bytes(size: number | string = 0): string {
  const power = Math.min(4, Math.floor(Math.log2(Number(size) || 1) / 10))
  return `${count(Number(size) / 1024 ** power)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`
}

/** A constant of the API in words: TIMED_OUT is "Timed out". */
export const words = (name = ''): string =>
  name.slice(0, 1).toUpperCase() + name.slice(1).toLowerCase().replace(/[_-]/g, ' ')

/** The part of an id that tells executions apart. */
export function shortId(id = ''): string {
  // A seeded id has no leading zeros to drop: show the ends of its counter and of its ordinal.
  if (id && !id.startsWith('0000')) return `${id.slice(6, 13)}-${id.slice(24, 27)}`
  const [entry, within] = [id.slice(0, 13), id.slice(14, 28)]
  return entry.replace(/^[0-]{1,9}/, '') + within.replace(/^(8000-)*0*/, '…').replace(/…$/, '')
}

/** The index of the log that a position stands for. */
export const indexOf = (position: string): number => parseInt(position.slice(-12), 16)

/** Matches the text that the server puts before the reason of a child. The group is the child's definition. */
export const childPrefix = /^Sub workflow (.+?)\.\d+\/[0-9a-f-]{36} failure reason: /

/** Returns a failure reason without Conductor's wrappers for tasks and children. It keeps the children's names. */
export function cause(reason = ''): string {
  // A truncated reason has no closing quote.
  const inner = /^Task \S+ failed with status: \w+ and reason: '(?!'$)(.+?)'?$/s.exec(reason)?.[1] ?? reason
  const child = childPrefix.exec(inner)
  return child ? `${child[1]}: ${cause(inner.slice(child[0].length))}` : inner
}

/** The IANA name of the browser's time zone, in which the console shows and reads times. */
export const ownZone = (): string => Intl.DateTimeFormat().resolvedOptions().timeZone

/** Matches the characters that control a terminal or the direction of text. Tabs and newlines are safe in quotes. */
const unprintable = /(?![\t\n])[\p{Cc}\p{Bidi_Control}\u2028\u2029]/u

/** Returns one word of a shell. Like the server, it uses the escapes of $'…' for text that a reader could not copy. */
export function shellWord(word: string): string {
  // zsh expands a word that starts with an equals sign.
  if (/^(?!=)[\w@%+=:,./-]+$/.test(word)) return word
  if (!unprintable.test(word)) return `'${word.replaceAll("'", `'\\''`)}'`
  const escape = (char: string) => encodeURIComponent(char).replace("'", '%27').replaceAll('%', '\\x')
  return `$'${[...word].map((char) => (unprintable.test(char) || /['\\`]/.test(char) ? escape(char) : char)).join('')}'`
}
