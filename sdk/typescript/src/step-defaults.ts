import { inspect } from 'node:util'
import type { Duration } from './duration.js'
import { type StepDefaults as Message, StepDefaults_Backoff as Backoff } from './gen/function_pb.js'
import { checkChoice, checkKeys, maxInt32, wholeSeconds } from './validation.js'

/** The retry policy of a step. Durations must be whole seconds. */
export interface Retries {
  /**
   * The number of attempts after the first. Without a count, a forward-only function retries the step for 23 hours.
   * Otherwise the default is 5, or 150 for a compensation.
   */
  count?: number
  /** The delay before the first retry. The default is 1 second. */
  delay?: Duration
  /** The maximum delay between attempts. The default is 60 seconds. */
  maxDelay?: Duration
  /** The growth of the delay. The default is `'exponential'`. */
  backoff?: 'exponential' | 'linear' | 'fixed'
}

/**
 * The retries and timeouts of a step. Durations must be whole seconds. A worker registers these defaults when it
 * starts. A task type that was applied as a document, such as an operator's edit, overrides all of them.
 */
export interface StepDefaults {
  /**
   * The number of attempts after the first, or a retry policy. 0 disables retries. The default is 5. A forward-only
   * function retries for about a day by default, unless the call sets `onError`.
   */
  retries?: number | Retries
  /** The time limit of one attempt. An attempt that times out is retried. The default is no limit. */
  timeout?: Duration
  /** The time limit of all attempts and their delays. The default is no limit. */
  totalTimeout?: Duration
  /** An attempt times out if it does not call `checkpoint` for this long. The default is no limit. */
  progressTimeout?: Duration
  /**
   * Parks a function's call that has no attempt left, instead of failing it. The call waits for
   * `Client.resumeParked`. A terminal error still fails the call. The default is false. Forward-only functions
   * ignore this option.
   */
  park?: boolean
}

export type EncodedDefaults = Partial<Omit<Message, '$typeName' | '$unknown' | 'name'>>

const backoffs = { exponential: Backoff.EXPONENTIAL, linear: Backoff.LINEAR, fixed: Backoff.FIXED }

/** Validates the options and returns their request fields, or undefined if no option is set. */
export function encodeDefaults(options: StepDefaults): EncodedDefaults | undefined {
  const retries = options.retries && typeof options.retries === 'object' ? options.retries : { count: options.retries }
  checkKeys(retries, ['count', 'delay', 'maxDelay', 'backoff'])
  const { count, delay, maxDelay, backoff } = retries
  if (count !== undefined && !(Number.isInteger(count) && count >= 0 && count <= maxInt32)) {
    throw new TypeError(`retries is ${inspect(count)}, but must be an integer from 0`)
  }
  if (backoff !== undefined && !Object.hasOwn(backoffs, backoff)) {
    throw new TypeError(`retries.backoff is ${backoff}, but must be one of ${Object.keys(backoffs).join(', ')}`)
  }
  checkChoice('park', options.park, [true, false])
  const fields = {
    park: options.park,
    retries: count,
    retryDelaySeconds: wholeSeconds('retries.delay', delay, 0),
    maxRetryDelaySeconds: wholeSeconds('retries.maxDelay', maxDelay, 1),
    backoff: backoff && backoffs[backoff],
    timeoutSeconds: wholeSeconds('timeout', options.timeout, 1),
    totalTimeoutSeconds: wholeSeconds('totalTimeout', options.totalTimeout, 1),
    progressTimeoutSeconds: wholeSeconds('progressTimeout', options.progressTimeout, 1),
  }
  if ((fields.retryDelaySeconds ?? 0) > (fields.maxRetryDelaySeconds ?? Infinity)) {
    throw new TypeError(`retries.maxDelay is ${maxDelay}, but must be at least the delay of ${delay}`)
  }
  return Object.values(fields).some((value) => value !== undefined) ? fields : undefined
}
