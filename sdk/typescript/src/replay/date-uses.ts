// Reads the source around a use of the global Date, to decide between the native constructor and the one that returns
// recorded time. docs/internals/sdk-checks.md lists the cases.
import { readSource } from './bundles.js'
import { type Callable, stackAbove } from './nondeterminism.js'

/** Match the text before and after a Date that is compared, or that serves as a type or as the key of a collection. */
const beforeIdentity =
  /(?:[=!]==?|\bcase|\btype:|\[[\w\s,]*|\.(?:add|get|has|includes|indexOf|is|set)\()\s*(?:globalThis\.)?$/
const afterIdentity = /^\s*[=!]=/
const beforeConstruction = /\bnew\s+(?:globalThis\.)?$/
const afterCall = /^\s*(?:\(|\.(?:apply|bind|call)\b)/
/** The number of characters that are read around a position. A minified file has very long lines. */
const contextChars = 200
const maxSites = 10_000
const subclass = /^(?:export )?(?:default )?class \w+ extends Date\b/
const alias = /^(?:export )?(?:const|let|var) (\w+)(?:: [^=]+)? = (?:globalThis\.)?Date\s*(?:;|$|\/\/)/

/** A position in a source file. The line and the column start at 1. */
export interface Position {
  file: string
  line: number
  column: number
}

/** The answers of usesIdentity, by the position in the running code. */
const sites = new Map<string, boolean>()
/** The file that was read last, because consecutive uses are often in one large bundle. */
let lastFile: { file: string; lines: WeakRef<string[]> } | undefined

/** Reports whether the caller of a getter needs the identity of Date. It returns false if the source is unknown. */
export function usesIdentity(getter: Callable): boolean {
  let [frame] = stackAbove(getter, 1)
  if (isJest(frame?.getFileName())) frame = stackAbove(getter, 2)[1]
  const file = frame?.getFileName()
  if (!frame || !file) return false
  const site = `${file}:${frame.getPosition()}`
  let answer = sites.get(site)
  if (answer === undefined) {
    const compiled = { file, line: frame.getLineNumber() ?? 0, column: frame.getColumnNumber() ?? 0 }
    answer = isIdentityAt(callerPosition(getter)) ?? isIdentityAt(compiled) ?? false
    if (sites.size >= maxSites) sites.clear()
    sites.set(site, answer)
  }
  return answer
}

/** Returns the position of a getter's caller. A formatted stack trace honours the source maps of Vitest, Jest and tsx. */
export function callerPosition(getter: Callable): Position {
  const holder: { stack?: unknown } = {}
  Error.captureStackTrace(holder, getter)
  const frames = String(holder.stack).split('\n')
  const frame = frames.find((text) => /^\s+at /.test(text) && !isJest(text)) ?? ''
  return positionOf(/\((.*)\)$/.exec(frame)?.[1] ?? frame.replace(/^\s*at (async )?/, ''))
}

/** Parses FILE:LINE:COLUMN. The file is empty if the location has another form. */
export function positionOf(location: string): Position {
  const [, file = '', line = 0, column = 0] = /^(?:file:\/\/)?(.*):(\d+):(\d+)$/.exec(location) ?? []
  return { file, line: Number(line), column: Number(column) }
}

/** Returns the later lines of a file that declare a top-level subclass of Date, or an alias that is used as a clock. */
export function clockAliasesAfter({ file, line }: Position): number[] {
  const lines = linesOf(file)
  const readsClock = (name: string | undefined) => {
    const use = name && new RegExp(`\\bnew ${name}\\b(?!\\s*[(.])|\\b${name}\\(\\s*\\)|\\bextends ${name}\\b`)
    return use && lines.some((text) => use.test(text))
  }
  return lines.flatMap((text, i) =>
    i >= line && (subclass.test(text) || readsClock(alias.exec(text)?.[1])) ? i + 1 : [],
  )
}

/** Examines the first Date at or after a position. It returns undefined if the file is unreadable. */
function isIdentityAt({ file, line, column }: Position): boolean | undefined {
  const text = linesOf(file)[line - 1]
  if (text === undefined) return undefined
  const offset = text.slice(column - 1, column + contextChars).search(/\bDate\b/)
  if (offset < 0) return false
  const start = column - 1 + offset
  const before = text.slice(Math.max(start - contextChars, 0), start)
  const after = text.slice(start + 'Date'.length, start + contextChars)
  if (beforeConstruction.test(before) || afterCall.test(after)) return false
  return beforeIdentity.test(before) || afterIdentity.test(after)
}

/** The file name may be URL-encoded. */
function linesOf(file: string): string[] {
  const cached = lastFile?.file === file ? lastFile.lines.deref() : undefined
  if (cached) return cached
  const text = file && (readSource(file) || readSource(`file://${file}`))
  const lines = text ? text.split('\n') : []
  lastFile = { file, lines: new WeakRef(lines) }
  return lines
}

/** Jest wraps the accessors of its global object. */
function isJest(text: string | null | undefined): boolean {
  return text?.includes('jest-environment-') ?? false
}
