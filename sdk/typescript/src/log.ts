/** The destination of log lines. console, pino and winston all fit. */
export interface Logger {
  debug(message: unknown, ...details: unknown[]): void
  info(message: unknown, ...details: unknown[]): void
  warn(message: unknown, ...details: unknown[]): void
  error(message: unknown, ...details: unknown[]): void
}

const ignore = () => {}

/** Discards all lines. */
export const silent: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore }

/** Limits the SDK's warnings, so that a failing step cannot flood the log. */
const warningsPerSecond = 20

/** The number of texts that warnOnce stores for each logger. Beyond it, the oldest warning can be logged again. */
const maxLoggedWarnings = 1024
/** The texts belong to the logger, because a serverless handler starts a worker for each invocation. */
const loggedWarnings = new WeakMap<Logger, Set<string>>()

/** Logs a warning of the SDK, unless the logger has already received the same text. */
export function warnOnce(logger: Logger, message: string): void {
  const logged = loggedWarnings.get(logger) ?? new Set()
  if (logged.has(message)) return
  loggedWarnings.set(logger, logged.add(message))
  const [oldest = ''] = logged
  if (logged.size > maxLoggedWarnings) logged.delete(oldest)
  logger.warn(`pawl: ${message}`)
}

/** Returns a function that logs a warning of the SDK. */
export function warner(logger: Logger): (message: string) => void {
  let second = 0
  let count = 0
  return (message) => {
    const now = Math.floor(performance.now() / 1000)
    const omitted = now === second ? 0 : count - warningsPerSecond
    count = now === second ? count + 1 : 1
    second = now
    if (omitted > 0) logger.warn(`pawl: ${omitted} warnings were omitted`)
    if (count <= warningsPerSecond) logger.warn(`pawl: ${message}`)
  }
}

/** Reports a start or a signal that has repeated a key with another input. */
export function warnOfIgnoredInput(logger: Logger, executionId: string): void {
  logger.warn(
    `pawl: execution ${executionId}: the input was ignored, because its key was first used with another input`,
  )
}
