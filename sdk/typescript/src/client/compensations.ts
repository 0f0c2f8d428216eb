/** A compensation that has failed or did not run. */
export interface RemainingCompensation {
  /** Identifies it in {@link Execution.compensate}. No other compensation of the execution ever gets this number. */
  number: number
  /** The step or the definition that it runs. */
  name: string
  /** Its input as JSON, or empty if that exceeds 4 KiB. */
  input: string
  /** Why it has failed or did not run. */
  reason: string
  /** The key of its failed attempts, or empty if it has not started. */
  idempotencyKey: string
  /** The idempotency key of the step that it undoes, or empty if the code has registered it. */
  compensatedKey: string
  /** Whether the function has received new input since it was recorded. */
  earlierRound: boolean
  /** Whether a restart or a rerun may have repeated its work, which may be a duplicate or still valid. */
  inDoubt: boolean
}

/** Returns the public fields of a protobuf message. */
export function remainingCompensation(message: RemainingCompensation): RemainingCompensation {
  const { number, name, input, reason, idempotencyKey, compensatedKey, earlierRound, inDoubt } = message
  return { number, name, input, reason, idempotencyKey, compensatedKey, earlierRound, inDoubt }
}

/**
 * Returns the compensations that the options select, or undefined if they have neither `run` nor `dismiss`. A property
 * whose value is undefined counts as an empty list, so that a missing value never runs all compensations.
 */
export function selectionOf(options: {
  run?: readonly number[]
  dismiss?: readonly number[]
  discardEarlierRounds?: boolean
}): { run: number[]; dismiss: number[] } | undefined {
  if (!('run' in options || 'dismiss' in options)) return undefined
  if (options.discardEarlierRounds) throw new TypeError('discardEarlierRounds: cannot be combined with run or dismiss')
  const [run, dismiss] = [numbers('run', options.run), numbers('dismiss', options.dismiss)]
  if (run.length + dismiss.length === 0)
    throw new TypeError('run and dismiss are both empty; name at least one compensation by its number')
  return { run, dismiss }
}

function numbers(field: string, value: unknown = []): number[] {
  if (Array.isArray(value) && value.every(isNumberOfCompensation)) return [...value]
  throw new TypeError(`${field}: must be an array of the numbers that compensations() returns`)
}

const isNumberOfCompensation = (n: unknown): n is number =>
  typeof n === 'number' && Number.isInteger(n) && n > 0 && n < 2 ** 32
