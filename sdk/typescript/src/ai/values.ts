// Stores dates, bytes and similar values as strings. The member "types" lists their paths, so the JSON stays readable.

/** Deeper values are left to the payload encoder, which rejects them. */
export const maxDepth = 128

const parsers = {
  date: (text: string) => new Date(text),
  url: (text: string) => new URL(text),
  buffer: (text: string) => Buffer.from(text, 'base64'),
  bytes: (text: string) => new Uint8Array(Buffer.from(text, 'base64')),
  bigint: BigInt,
  number: Number,
}

type Type = keyof typeof parsers
type Hint = [type: Type, ...path: string[]]

export function isPlainObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && [Object.prototype, null].includes(Object.getPrototypeOf(value))
}

/** Reports whether a value is an object whose type marshal preserves. */
export function isTypedValue(value: unknown): boolean {
  return [Date, URL, Uint8Array].some((type) => value instanceof type)
}

/** Returns a copy of a record that JSON preserves. */
export function marshal(record: object): Record<string, unknown> {
  const types: Hint[] = []
  const parents = new Set<unknown>()
  const visit = (value: unknown, path: string[]): unknown => {
    const typed = toText(value)
    if (typed) {
      types.push([typed[0], ...path])
      return typed[1]
    }
    if (!(Array.isArray(value) || isPlainObject(value)) || parents.has(value) || path.length > maxDepth) return value
    parents.add(value)
    const copy = Array.isArray(value)
      ? value.map((item, i) => visit(item, [...path, String(i)]))
      : Object.fromEntries(Object.entries(value).map(([key, member]) => [key, visit(member, [...path, key])]))
    parents.delete(value)
    return copy
  }
  return { ...(visit(record, []) as object), types: types.length > 0 ? types : undefined }
}

/** Reverses marshal. It skips the values that a recording has masked. */
export function unmarshal<T>(stored: unknown): T {
  const { types = [], ...record } = Object(stored) as { types?: Hint[] }
  const member = (holder: unknown, key: string): unknown => Object.getOwnPropertyDescriptor(holder ?? {}, key)?.value
  for (const [type, ...path] of types) {
    const key = path.pop() ?? ''
    const holder = path.reduce(member, record)
    const text = member(holder, key)
    if (typeof text === 'string' && text !== '***') Reflect.set(Object(holder), key, parsers[type](text))
  }
  return record as T
}

function toText(value: unknown): [Type, string] | undefined {
  if (value instanceof Date) return ['date', value.toJSON() ?? 'invalid']
  if (value instanceof URL) return ['url', value.href]
  if (value instanceof Uint8Array)
    return [Buffer.isBuffer(value) ? 'buffer' : 'bytes', Buffer.from(value).toString('base64')]
  if (typeof value === 'bigint') return ['bigint', String(value)]
  if (typeof value === 'number' && !(Math.abs(value) <= Number.MAX_SAFE_INTEGER)) return ['number', String(value)]
  return undefined
}
