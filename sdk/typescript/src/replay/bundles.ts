// Finds the module that a stack frame came from, if a bundler has merged libraries and the application into one file.
import { readFileSync } from 'node:fs'
import nodeModule, { type SourceMapPayload } from 'node:module'
import { pathToFileURL } from 'node:url'

type Frame = NodeJS.CallSite

/** The layout of a file that contains libraries, or may contain them. */
interface Bundle {
  /** Returns the path of the original module, or undefined if the bundler has not recorded it. */
  moduleAt(line: number, column: number): string | undefined
  /** The text of a bundle that has no record of its modules. */
  opaqueText?: string
}

/** The comment with which esbuild, Rolldown or webpack starts each module. */
const moduleComment =
  /^\s*(?:;?\/\/ (?:CONCATENATED MODULE: )?|\/\/#region |\/\*\*\*\/ ")(\S+\.[cm]?[jt]sx?)(?:":?)?\r?$/
/** Only the output of webpack, ncc and Rollup contains these names. */
const bundlerRuntime = /\b(__webpack_require__|__nccwpck_require__|getDefaultExportFromCjs)\b/
/** A file whose lines are longer on average is minified. */
const maxMeanLineLength = 200
const maxFiles = 4096

/** The value is undefined for an ordinary file. */
const bundles = new Map<string, Bundle | undefined>()

/** Returns the path of the frame's module if that is a bundled library. */
export function bundledLibrary(frame: Frame): string | undefined {
  const path = bundleOf(frame)?.moduleAt(frame.getLineNumber() ?? 1, frame.getColumnNumber() ?? 1)
  const normalized = `/${path?.replaceAll('\\', '/')}`
  return normalized.includes('/node_modules/') ? normalized : undefined
}

/** Reports whether the frame may belong to a library, because it is outside the function's body in an opaque bundle. */
export function hasUnknownOwner(frame: Frame, body: unknown): boolean {
  const text = bundleOf(frame)?.opaqueText
  if (text === undefined) return false
  const source = String(body)
  const start = text.lastIndexOf(source, frame.getPosition())
  return start < 0 || frame.getPosition() >= start + source.length
}

/** Returns the text of a file that a stack trace names, or an empty string if it cannot be read. */
export function readSource(file: string): string {
  try {
    return readFileSync(urlOf(file), 'utf8')
  } catch {
    return ''
  }
}

function bundleOf(frame: Frame): Bundle | undefined {
  const file = frame.getFileName()
  if (!file) return undefined
  if (!bundles.has(file)) {
    if (bundles.size >= maxFiles) bundles.clear()
    bundles.set(file, readBundle(file))
  }
  return bundles.get(file)
}

function readBundle(file: string): Bundle | undefined {
  const text = readSource(file)
  const lines = text.split('\n')
  const starts = lines.flatMap((line, index) => {
    const path = moduleComment.exec(line)?.[1]
    return path ? { line: index + 1, path } : []
  })
  if (starts.some(({ path }) => path.includes('node_modules'))) {
    return { moduleAt: (line) => starts.findLast((start) => start.line <= line)?.path }
  }
  const payload = readSourceMap(file, text)
  if (payload)
    return payload.sources.some((path) => String(path).includes('node_modules')) ? mapped(payload) : undefined
  const isOpaque = text.length / lines.length > maxMeanLineLength || bundlerRuntime.test(text)
  return isOpaque ? { moduleAt: () => undefined, opaqueText: text } : undefined
}

function mapped(payload: SourceMapPayload): Bundle {
  const map = new nodeModule.SourceMap(payload)
  return {
    moduleAt(line, column) {
      const entry = map.findEntry(line - 1, column - 1)
      return 'originalSource' in entry ? entry.originalSource : undefined
    },
  }
}

/** Reads the map itself, because Node loads source maps only with --enable-source-maps. */
function readSourceMap(file: string, text: string): SourceMapPayload | undefined {
  const link = /\/\/# sourceMappingURL=(\S+)\s*$/.exec(text)?.[1]
  try {
    const json = link?.startsWith('data:')
      ? Buffer.from(link.slice(link.indexOf(',') + 1), 'base64').toString()
      : readSource(link ? new URL(link, urlOf(file)).href : `${file}.map`)
    const payload = JSON.parse(json) as SourceMapPayload
    return Array.isArray(payload.sources) && typeof payload.mappings === 'string' ? payload : undefined
  } catch {
    return undefined
  }
}

const urlOf = (file: string): URL => (file.startsWith('file:') ? new URL(file) : pathToFileURL(file))
