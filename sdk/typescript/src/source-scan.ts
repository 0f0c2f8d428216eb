// Searches the source text of a function for the system clock, so that a worker can warn without replacing a global.
import type { Logger } from './log.js'
import { readSource } from './replay/bundles.js'
import { earlierLibraries, installedAt } from './replay/global-clock.js'
import { isUnchecked, problemAt } from './replay/nondeterminism.js'
import { isForwardOnly, type Spec } from './spec.js'

const clock = [
  /Date\.now\(/,
  /new Date\b(?:\(\s*\)|(?!\s*[(.]))/,
  /Date\(\s*\)/,
  /performance\.now\(/,
  /process\.hrtime(?:\.bigint)?\(/,
  /Temporal\.Now\.(?!timeZoneId)/,
]
const sourceUse = new RegExp([...clock, /Math\.random\(/].map(({ source }) => source).join('|'), 'y')
/** Matches white space, a comment, a string, a word, an arrow or any other character. */
const token = /\s+|\/\/.*|\/\*[^]*?\*\/|"(?:\\[^]|[^"\\])*"|'(?:\\[^]|[^'\\])*'|[\w$]+|=>|[^]/y
const regExpLiteral = /\/(?![/*])(?:\\.|\[(?:\\.|[^\]\\\n])*\]|[^/\\\n[])+\//y
/** Matches the text of a template up to its end or its next substitution. */
const templateText = /[`}](?:\\[^]|\$(?!\{)|[^`\\$])*(?:`|\$\{)/y
const beforeRegExp = /^(?:[(,=:[!&|?{};]|=>|return)$/
/** These keywords precede parentheses and a block that is not the body of a function. */
const controlKeyword = /^(?:if|for|await|while|switch|catch)$/
/** These tokens end the expression of an arrow function. */
const expressionEnd = /^(?:[,;]|const|let|var|return|if|for|while|throw|try)$/
/** Matches a top-level declaration that keeps a reference to Date or Date.now. */
const dateAlias =
  /^(?:export )?(?:(?:const|let|var) (?!.*=>).*(?:\bDate\.now\b(?!\s*\()|= Date\s*(?:;|$))|class \w+ extends Date\b)/
const maxUses = 20

/** The code between a pair of brackets. */
interface Group {
  /** The opening bracket, or a backtick for a substitution in a template. */
  opener: string
  /** The token before the opening bracket. */
  after: string
  inClosure: boolean
  /** The current position is in the expression of an arrow function. */
  inArrow: boolean
}

/** The warnings that each logger has received. A serverless handler starts a worker for each invocation. */
const logged = new WeakMap<Logger, Set<string>>()

/** Logs the problems in the source of each function, except those that the logger has already received. */
export function warnOfSources(functions: readonly Spec[], logger: Logger): void {
  const seen = logged.get(logger) ?? new Set()
  logged.set(logger, seen)
  for (const target of functions) {
    for (const problem of [...sourceProblems(target, !target.strict), ...aliasProblems(target)]) {
      if (!seen.has(problem)) logger.warn(`pawl: ${target.name}: ${problem}`)
      seen.add(problem)
    }
  }
}

/** Describes the reads of the clock in a function's own body, and optionally its calls of Math.random. */
export function sourceProblems(target: Spec, includeRandom: boolean): string[] {
  const { body, methodBody, location = '' } = target
  const forwardOnly = isForwardOnly(target)
  const source = String(methodBody ?? body)
  const [, file = '', line = '1'] = /^(.*):(\d+):\d+$/.exec(location) ?? []
  const uses = findUses(source)
    .filter((offset) => includeRandom || !source.startsWith('Math', offset))
    .filter((offset) => !forwardOnly || !/^(?:new )?Date/.test(source.slice(offset)))
  if (uses.length === 0 || isUnchecked(file)) return []
  const text = readSource(file) || readSource(`file://${file}`)
  return uses.slice(0, maxUses).map((offset) => {
    const found = findLine(text, Number(line), source, offset)
    const place = found ? `${file}:${found}` : `a line of the code that is declared at ${file}:${line}`
    return problemAt(source.startsWith('Math', offset) ? 'random' : forwardOnly ? 'unrecorded clock' : 'clock', place)
  })
}

/**
 * Describes the references to Date that precede the first forward-only declaration of the process. It finds the aliases
 * in the same file, and some libraries.
 */
export function aliasProblems({ location = '' }: Spec): string[] {
  const [, file, line] = /^(.*):(\d+):\d+$/.exec(location) ?? []
  if (!file || location !== installedAt || isUnchecked(file)) return []
  const lines = (readSource(file) || readSource(`file://${file}`)).split('\n', Number(line) - 1)
  const describe = (number: number) =>
    `the alias or subclass of Date at ${file}:${number} reads the system clock, because it precedes the first ` +
    'forward-only function; if a function uses it, move it below that declaration, or call Date.now() directly'
  const aliases = lines.flatMap((text, index) => (dateAlias.test(text) ? describe(index + 1) : []))
  return [...aliases.slice(0, maxUses), ...earlierLibraries.map(describeLibrary)]
}

function describeLibrary(name: string): string {
  return (
    `${name} may no longer recognize dates, because it was loaded before the first forward-only function replaced ` +
    "the global Date; make import '@pawlhq/sdk/clock' the first import of the program"
  )
}

/** Returns the offsets of the uses outside nested functions. A nested function may be the closure of an inline step. */
function findUses(source: string): number[] {
  const uses: number[] = []
  const outer: Group[] = []
  let group: Group = { opener: '', after: '', inClosure: false, inArrow: false }
  let [previous, closed, inBody] = ['', group, false]
  for (let offset = 0, text: string; offset < source.length; offset += text.length) {
    const inTemplate = source[offset] === '`' || (source[offset] === '}' && group.opener === '`')
    const literal = inTemplate ? templateText : beforeRegExp.test(previous) ? regExpLiteral : undefined
    text = (literal && matchAt(literal, source, offset)) ?? matchAt(token, source, offset) ?? ' '
    if (/^(?:\s|\/[/*])/.test(text)) continue
    if (previous !== '.' && expressionEnd.test(text)) group.inArrow = false
    const isNested = group.inClosure || group.inArrow
    if (!isNested && previous !== '.' && matchAt(sourceUse, source, offset)) uses.push(offset)
    if (text === '=>') [group.inArrow, inBody] = [inBody || outer.length > 0, inBody || outer.length === 0]
    if (/^[)\]}]/.test(text)) [closed, group] = [group, outer.pop() ?? group]
    if (/^[([{]$/.test(text) || (inTemplate && text.endsWith('${'))) {
      const isMethod = text === '{' && previous === ')' && outer.length > 0 && !controlKeyword.test(closed.after)
      const inClosure = group.inClosure || group.inArrow || isMethod
      if (text === '{' && previous === '=>') group.inArrow = false
      outer.push(group)
      group = { opener: inTemplate ? '`' : text, after: previous, inClosure, inArrow: false }
    }
    previous = text
  }
  return uses
}

function matchAt(pattern: RegExp, text: string, offset: number): string | undefined {
  pattern.lastIndex = offset
  return pattern.exec(text)?.[0]
}

/** Returns the line of the file that contains an offset of the source, or 0 if there is none. */
function findLine(file: string, declaredAt: number, source: string, offset: number): number {
  const lines = file.split('\n')
  const declaration = lines.slice(0, declaredAt - 1).join('\n').length
  const start = [file.indexOf(source, declaration), file.indexOf(source)].find((index) => index >= 0)
  if (start !== undefined) return file.slice(0, start + offset).split('\n').length
  // With source maps, the file is TypeScript. The compiler leaves most lines unchanged, apart from their punctuation.
  const compact = (line = '') => line.replace(/[\s;'"]/g, '')
  const wanted = compact(source.split('\n')[source.slice(0, offset).split('\n').length - 1])
  return lines.findIndex((line, index) => index >= declaredAt - 1 && compact(line) === wanted) + 1
}
