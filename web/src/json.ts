// Payloads are handled as text: as numbers of JavaScript, large ids and amounts would lose digits.

export const token = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g

/** Indents JSON without changing any value. Stops once the result is longer than limit. */
export function pretty(json: string, limit = Infinity): string {
  let out = ''
  let depth = 0
  const newline = () => '\n' + '  '.repeat(Math.max(depth, 0))
  for (const [part] of json.matchAll(token)) {
    if (out.length > limit) break
    if (part === '{' || part === '[') {
      depth++
      out += part + newline()
    } else if (part === '}' || part === ']') {
      depth--
      out += newline() + part
    } else out += part + (part === ',' ? newline() : part === ':' ? ' ' : '')
  }
  return out
}

/** The members of a valid JSON object or list, each as its name or index and its text. */
export function members(json: string): [string, string][] {
  const out: [string, string][] = []
  let depth = 0
  let name: string | undefined
  let text = ''
  for (const [part] of json.matchAll(token)) {
    const outermost = depth === 1
    if (outermost && part === ':') [name, text] = [JSON.parse(text), '']
    else if (outermost && ',}]'.includes(part)) {
      out.push([name ?? String(out.length), text])
      text = ''
    } else if (depth > 0) text += part
    if (part === '{' || part === '[') depth++
    if (part === '}' || part === ']') depth--
  }
  return out
}

/** The JSON object of members, each given as its name and its text. */
export const objectOf = (entries: [string, string][]): string =>
  `{${entries.map(([name, text]) => `${JSON.stringify(name)}:${text}`).join(',')}}`

/** Wraps a JSON value that is not an object in the member "result", as the SDKs do. */
export const wrapped = (json: string): string => (/^\s*(\{|$)/.test(json) ? json : objectOf([['result', json.trim()]]))

export type Fields = Record<string, unknown>

/** A number that keeps its JSON text, because a JavaScript number would change its digits. */
export class ExactNumber {
  constructor(readonly text: string) {}

  toString(): string {
    return this.text
  }
}

/** Like JSON.parse, but returns an ExactNumber for each number that would not survive a round trip. */
export function parse(json: string): unknown {
  JSON.parse(json) // rejects invalid input, which the code below does not check
  const tokens = json.matchAll(token)
  const next = () => tokens.next().value![0]
  function value(part: string): unknown {
    if (part === '[') {
      const items: unknown[] = []
      do items.push(value(next()))
      while (next() === ',')
      return items
    }
    if (part === '{') {
      const entries: [string, unknown][] = []
      do {
        const name = JSON.parse(next())
        next() // the colon
        entries.push([name, value(next())])
      } while (next() === ',')
      return Object.fromEntries(entries)
    }
    const plain = JSON.parse(part)
    return typeof plain === 'number' && String(plain) !== part ? new ExactNumber(part) : plain
  }
  return value(next())
}

/** The inverse of parse. */
export function stringify(value: unknown): string {
  if (value instanceof ExactNumber) return value.text
  if (Array.isArray(value)) return `[${value.map(stringify).join(',')}]`
  const children = childrenOf(value)
  return children ? objectOf(children.map(([name, child]) => [name, stringify(child)])) : JSON.stringify(value ?? null)
}

const isContainer = (value: unknown): value is object =>
  !!value && typeof value === 'object' && !(value instanceof ExactNumber)

/** Returns the members of an object or array, and undefined for other values. */
export const childrenOf = (value: unknown): [string, unknown][] | undefined =>
  isContainer(value) ? Object.entries(value) : undefined

/** Returns the paths and values of up to limit members whose key or value contains term, ignoring case. */
export function searchValue(root: unknown, term: string, limit: number): [string, unknown][] {
  const found: [string, unknown][] = []
  const matches = (text: string) => text.toLowerCase().includes(term.toLowerCase())
  function visit(parent: unknown, prefix: string) {
    const inList = Array.isArray(parent)
    for (const [name, value] of childrenOf(parent) ?? []) {
      if (found.length === limit) return
      const path = inList ? `${prefix}[${name}]` : prefix ? `${prefix}.${name}` : name
      if ((!inList && matches(name)) || (!isContainer(value) && matches(String(value)))) found.push([path, value])
      visit(value, path)
    }
  }
  visit(root, '')
  return found
}

// What people wrote may have any shape. These give what is expected, or an empty one.
export const asObject = (value: unknown): Fields =>
  isContainer(value) && !Array.isArray(value) ? (value as Fields) : {}
export const asList = (value: unknown): unknown[] => (Array.isArray(value) ? value : [])
export const asText = (value: unknown): string =>
  value === undefined || value === null || isContainer(value) ? '' : String(value)

/** The fields of a document; none if it is no JSON object. */
export function fieldsOf(json = ''): Fields {
  try {
    return asObject(parse(json))
  } catch {
    return {}
  }
}

/** Gives text back if it is JSON, and otherwise throws an error that names the field. */
export function checked(field: string, text: string): string {
  try {
    JSON.parse(text)
    return text
  } catch (error) {
    throw new Error(`${field}: invalid JSON: ${(error as Error).message}`, { cause: error })
  }
}
