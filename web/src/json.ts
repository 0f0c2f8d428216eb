// Payloads are handled as text: as numbers of JavaScript, large ids and amounts would lose digits.

export const token = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g

/** Indents JSON and changes no value. */
export function pretty(json: string): string {
  let out = ''
  let depth = 0
  const newline = () => '\n' + '  '.repeat(Math.max(depth, 0))
  for (const [part] of json.matchAll(token)) {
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

export type Fields = Record<string, unknown>

// What people wrote may have any shape. These give what is expected, or an empty one.
export const asObject = (value: unknown): Fields =>
  value && typeof value === 'object' && !Array.isArray(value) ? (value as Fields) : {}
export const asList = (value: unknown): unknown[] => (Array.isArray(value) ? value : [])
export const asText = (value: unknown): string =>
  value === undefined || typeof value === 'object' ? '' : String(value)

/** The fields of a document; none if it is no JSON object. */
export function fieldsOf(json = ''): Fields {
  try {
    return asObject(JSON.parse(json))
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
    throw new Error(`${field}: not JSON: ${(error as Error).message}`)
  }
}
