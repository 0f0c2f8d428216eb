// Compares a payload of a forward-only function with the history of its type, so that the code neither misreads a
// renamed field nor drops a field of newer code. docs/internals/renamed-fields.md specifies the comparison.
import { isDeepStrictEqual } from 'node:util'
import { type Declaration, decodeInput, describeRename, fieldOf, listNames, renameAdvice } from './declared-fields.js'
import { parse, stringify } from './json.js'
import { decode, encode, type Format, isObject } from './payload.js'
import { fieldsOf, type PayloadType, payloadTypeOf } from './payload-type.js'

/** The limit for each cache of parsed histories. A full cache is cleared. */
const maxCached = 256

interface EncodedHistory {
  earlier?: number
  changes?: { add?: string[]; remove?: string[] }[]
  defaults?: Record<string, unknown>
  acceptsLoss?: boolean
  unrelated?: string[]
}

/** A step must not run with its stored arguments. */
export class UnfitArguments extends Error {
  constructor(
    message: string,
    /** The step would drop an argument of newer code. Otherwise a field was renamed. */
    readonly outdated = false,
  ) {
    super(message)
  }
}

/** Returns the history in LeasedTask.field_origins as JSON, or an empty string. */
export function historyIn(origins: string | undefined): string {
  if (!origins?.includes('"history"')) return ''
  return cached(extracted, origins, () => {
    const { history } = parse(origins) as { history?: object }
    return history ? stringify(history) : ''
  })
}

/**
 * Describes the renamed fields of a result or a message. owns means that the format has a version of the type that
 * the history describes, and not the partial schema of another program.
 */
export function renamedFields(text: string, format: Format, history: string, owns: boolean): string | undefined {
  return compare(text, format, history, owns, decode)?.rename
}

/** Explains why the input of a function was written for other fields. It warns of fields that the function may drop. */
export function renamedInput(
  text: string,
  format: Format,
  history: string,
  warn: (problem: string) => void,
): string | undefined {
  const found = compare(text, format, history, true, decodeInput)
  if (found?.rename) return `the input was written for other code: ${found.rename}`
  if (found?.history.acceptsLoss && found.newer.size > 0) {
    warn(`this code ignores the field ${listNames(found.newer)}, which another version reads`)
  }
  return found && describeLoss(found)
}

/** Describes the fields of newer code that the reader must not drop. */
function describeLoss({ newer, history }: Comparison): string | undefined {
  if (newer.size === 0 || history.acceptsLoss) return undefined
  return `newer code has written the argument ${listNames(newer)}, which this worker would drop; deploy the newer code`
}

/** Returns the input of a step without the fields of newer code. It throws UnfitArguments if the step must not run. */
export function stepInput(text: string, format: Format, history: string): string {
  const found = compare(text, format, history, true, decode)
  if (!found) return text
  if (found.rename) throw new UnfitArguments(`the arguments were written for other code: ${found.rename}`)
  const loss = describeLoss(found)
  if (loss) throw new UnfitArguments(loss, true)
  return found.stripped ? encode(found.data) : text
}

const extracted = new Map<string, string>()
const parsed = new WeakMap<PayloadType, Map<string, FieldHistory>>()

function cached<T>(cache: Map<string, T>, key: string, create: () => T): T {
  let value = cache.get(key)
  if (value !== undefined) return value
  if (cache.size >= maxCached) cache.clear()
  cache.set(key, (value = create()))
  return value
}

/** Returns undefined without decoding the payload if it cannot have a field of other code. */
function compare(text: string, format: Format, encoded: string, owns: boolean, read: typeof decode) {
  if (!encoded) return undefined
  const type = payloadTypeOf(format.schema)
  if (typeof type.tree !== 'object') return undefined
  let histories = parsed.get(type)
  if (!histories) parsed.set(type, (histories = new Map()))
  const history = cached(histories, owns ? encoded : ` ${encoded}`, () => new FieldHistory(encoded, type.paths, owns))
  if (!history.mayApplyTo(text)) return undefined
  return new Comparison(read(text, { ...format, schema: undefined }), type.tree, history)
}

/** A parsed history, as the reader with one set of fields sees it. */
class FieldHistory {
  readonly defaults: ReadonlyMap<string, unknown>
  readonly acceptsLoss: boolean
  /** The paths that the reader lacks, and those of them that a set after the reader's own has. */
  readonly undeclared: ReadonlySet<string>
  readonly later: ReadonlySet<string>
  /** Oldest first. */
  private readonly sets: ReadonlySet<string>[] = []
  /** The number of sets that precede the payload. */
  private readonly earlier: number
  /** The last name of each undeclared path, with its closing quote. */
  private readonly keyEndings: string[]

  constructor(encoded: string, own: ReadonlySet<string>, owns: boolean) {
    const history = parse(encoded) as EncodedHistory
    const { earlier = 0, changes = [], defaults = {}, acceptsLoss = false, unrelated = [] } = history
    for (const { add = [], remove = [] } of changes) {
      const set = new Set(this.sets.at(-1))
      for (const path of remove) set.delete(path)
      for (const path of add) set.add(path)
      this.sets.push(set)
    }
    const undeclaredIn = (sets: ReadonlySet<string>[]) =>
      new Set(sets.flatMap((set) => [...set].filter((path) => !own.has(path) && !unrelated.includes(path))))
    const position = this.sets.findIndex((set) => set.size === own.size && [...set].every((path) => own.has(path)))
    this.undeclared = undeclaredIn(this.sets)
    this.later = undeclaredIn(position < 0 ? [] : this.sets.slice(position + 1))
    if (owns && position < 0) this.sets.push(own)
    this.keyEndings = [...this.undeclared].map((path) => `${path.slice(path.lastIndexOf('.') + 1)}"`)
    this.earlier = earlier
    this.defaults = new Map(Object.entries(defaults))
    this.acceptsLoss = acceptsLoss
  }

  /** Reports whether a payload may have an undeclared field. An escape sequence can hide a name. */
  mayApplyTo(text: string): boolean {
    return this.keyEndings.length > 0 && (text.includes('\\') || this.keyEndings.some((key) => text.includes(key)))
  }

  /**
   * Reports whether each of two fields has been declared without the other. They are unrelated if code with neither
   * field was deployed in between, before the payload was stored.
   */
  replaces(a: string, b: string): boolean {
    let onlyA = false
    let onlyB = false
    for (const [i, set] of this.sets.entries()) {
      if (!set.has(a) && !set.has(b) && i < this.earlier) onlyA = onlyB = false
      onlyA ||= set.has(a) && !set.has(b)
      onlyB ||= set.has(b) && !set.has(a)
      if (onlyA && onlyB) return true
    }
    return false
  }
}

/** Finds the fields that a reader would misread or drop. It deletes the fields of newer code from the data. */
class Comparison {
  /** The paths of the deleted fields that did not hold their defaults. */
  readonly newer = new Set<string>()
  stripped = false
  private readonly unknown = new Set<string>()
  private readonly missing = new Set<string>()

  constructor(
    readonly data: unknown,
    declaration: Declaration | undefined,
    readonly history: FieldHistory,
  ) {
    this.visit(data, declaration, '')
  }

  /** Describes the renamed fields, if there are any. */
  get rename(): string | undefined {
    return this.unknown.size > 0 ? `${describeRename(this.unknown, this.missing)}; ${renameAdvice}` : undefined
  }

  private visit(data: unknown, declaration: Declaration | undefined, prefix: string): void {
    if (typeof data !== 'object' || data === null || typeof declaration !== 'object') return
    if (Array.isArray(declaration)) {
      for (const item of Object.values(data)) this.visit(item, declaration[0], prefix)
    } else if (isObject(data)) {
      for (const [name, member] of Object.entries(data)) {
        const field = fieldOf(declaration, name)
        if (field !== undefined) this.visit(member, field, `${prefix}${name}.`)
        else if (!('*' in declaration)) this.visitUndeclared(data, declaration, prefix, name)
      }
    }
  }

  private visitUndeclared(
    data: Record<string, unknown>,
    declaration: Record<string, Declaration>,
    prefix: string,
    name: string,
  ): void {
    const { history } = this
    const path = prefix + name
    if (!history.undeclared.has(path)) return
    for (const [other] of fieldsOf(declaration)) {
      if (Object.hasOwn(data, other) || !history.replaces(path, prefix + other)) continue
      this.unknown.add(path)
      this.missing.add(prefix + other)
    }
    if (!history.later.has(path)) return
    if (!isDeepStrictEqual(data[name], history.defaults.get(path))) this.newer.add(path)
    delete data[name]
    this.stripped = true
  }
}
