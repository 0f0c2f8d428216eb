// Reduces V8 stack traces to the frames of the application.

/** The limit for one reported stack trace, because every failed attempt stores it. */
const maxStackBytes = 8 << 10

/** The directory of the SDK's modules. It is undefined in a bundle, where SDK frames cannot be recognized. */
const sdkDirectory = /([^\s(]*[\\/]dist[\\/](?:esm|cjs)[\\/])stack\.js/.exec(String(new Error().stack))?.[1]

/** Returns the source location of the application code that has called callee. */
export function callerOf(callee: (...args: never[]) => unknown): string {
  const holder: { stack?: string } = {}
  Error.captureStackTrace(holder, callee)
  const [frame = 'at unknown location'] = applicationFrames(holder.stack)
  return (/\((.*)\)$/.exec(frame)?.[1] ?? frame.replace(/^\s*at (async )?/, '')).replace(/^file:\/\//, '')
}

/** Returns the application's innermost line as FILE:LINE, or an empty string if it is unknown. */
export function callingLine(): string {
  if (sdkDirectory === undefined) return ''
  const frame = applicationFrames(new Error().stack).find((line) => !line.includes('node_modules'))
  return /([^\\/]+:\d+):\d+\)?$/.exec(frame ?? '')?.[1] ?? ''
}

/** Returns a heading followed by an error's frames. To fit the limit, it drops library frames and then outer frames. */
export function formatStack(heading: string, error: Error): string {
  const frames = applicationFrames(String(error.stack).replace(error.message, ''))
  const text = () => [heading, ...frames].join('\n')
  while (frames.length > 0 && Buffer.byteLength(text()) > maxStackBytes) {
    const library = frames.findLastIndex((frame) => frame.includes('node_modules'))
    frames.splice(library >= 0 ? library : frames.length - 1, 1)
  }
  return text()
}

function applicationFrames(stack: unknown): string[] {
  const isInternal = (frame: string) =>
    /[ (]node:|\((<anonymous>|index \d+)\)$/.test(frame) || (sdkDirectory !== undefined && frame.includes(sdkDirectory))
  return String(stack)
    .split('\n')
    .filter((line) => /^\s+at /.test(line) && !isInternal(line))
}
