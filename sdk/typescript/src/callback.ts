// Callbacks: waits that an external system or a person completes with an HTTP POST.
import { activation, convert, declareFields, newWait, recordedUuid, type WaitOptions } from './calls.js'
import { CallKind } from './gen/function_pb.js'
import type { Schema } from './payload.js'
import { Call, type Future } from './replay/branch.js'
import type { CallRecord } from './replay/journal.js'
import { Mismatch } from './replay/conversion-errors.js'
import { requireStep } from './step-scope.js'
import { classicTerminal } from './terminal-errors.js'
import { checkKeys, checkSchema } from './validation.js'

/** Identifies a callback within its execution. It is JSON and contains no secret, so a step can take it as input. */
export type CallbackHandle = {
  /** The reference name of the wait, such as `callback__2`. */
  readonly ref: string
  /** Distinguishes the wait from those of other executions. */
  readonly id: string
}

/** The body of the first valid POST to a callback URL. */
export interface Callback<T> extends Future<T> {
  /** Pass it to the step that calls {@link callbackUrl}. */
  readonly handle: CallbackHandle
}

/** Options of {@link callback}. */
export interface CallbackOptions<T> extends Pick<WaitOptions<T>, 'timeout'> {
  /** Validates and converts the body. A POST that does not match gets status 400, and the URL stays valid. */
  schema?: Schema<unknown, T>
}

/**
 * Opens a wait that a POST completes. Create it before the step that sends its URL, and await it afterwards.
 *
 * @throws {@link TimedOut} if the timeout passes first.
 * @throws {@link Canceled} if the execution is canceled.
 * @throws `TypeError` if an option is invalid, or outside a durable function.
 * @example
 * ```ts
 * const done = pawl.callback({ schema: Encoded, timeout: '1 day' })
 * await submit({ video, done: done.handle })
 * return await done
 * ```
 */
export function callback<T = unknown>(options: CallbackOptions<T> = {}): Callback<T> {
  const { schema, timeout } = options
  const run = activation('pawl.callback')
  checkKeys(options, ['schema', 'timeout'])
  checkSchema('schema', schema)
  const call = newWait(CallKind.CALLBACK, 'callback', timeout)
  declareFields(run, call, schema)
  const id = recordedUuid('callback.id')
  const body = (record: CallRecord) => convert(run, record, { schema }, (error) => new Mismatch(record.ref, error))
  const slot = run.call<T>({ ...call, key: id, validated: Boolean(schema) }, { convert: body })
  return Object.assign(slot, { handle: { ref: slot instanceof Call ? slot.record.ref : '', id } })
}

/**
 * Returns a URL that completes a callback of the step's execution. Anyone who has the URL can use it, so Pawl masks
 * it in the step's result. Each attempt gets the same URL.
 *
 * @throws {@link Terminal} if the handle is invalid or belongs to another execution.
 * @throws {@link PawlError} with the code `conflict` if the server has no `--public-url`.
 * @throws `TypeError` outside a step.
 */
export async function callbackUrl(handle: CallbackHandle): Promise<string> {
  const step = requireStep('pawl.callbackUrl')
  if (typeof handle?.ref !== 'string' || typeof handle.id !== 'string') {
    throw classicTerminal('retry', 'pawl.callbackUrl needs the handle property of a result of pawl.callback')
  }
  return step.callbackUrl(handle)
}
