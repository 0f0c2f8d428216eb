import { type EffectOptions, raisesErrors } from './call-options.js'
import { activation, newCall, targetId, waitFor, type WaitOptions } from './calls.js'
import { messageOf } from './errors.js'
import { CallKind } from './gen/function_pb.js'
import { digest, encodeChecked, type Schema } from './payload.js'
import { envelopeFields } from './payload-type.js'
import { type Future, Slot } from './replay/branch.js'
import type { Declaration } from './spec.js'
import type { InputOf, OutputOf } from './types.js'
import { checkKeys, validated } from './validation.js'

/** A method type, which keeps every signal assignable to `Signal<unknown>`. */
type Send<In> = { send(payload: In): Future<string> }['send']
type Sender<In> = Send<In> & { options(options: EffectOptions): Send<In> }

/** A signal with a name and a payload type. The sender passes `In`, and the function receives `Out`. */
export interface Signal<In, Out = In> {
  /** The name, which the CLI and other languages use to send the signal. */
  readonly name: string
  /** Validates the payload in the sender and in the function. */
  readonly schema: Schema<In, Out> | undefined
  /**
   * Returns the oldest unread payload. It makes the same recorded call as {@link waitFor}.
   *
   * @throws {@link TimedOut} if the timeout passes first. By default, the wait has no limit.
   * @throws {@link BadSignal} if the payload does not match the schema.
   * @throws {@link Canceled} if the execution is canceled.
   */
  wait(options?: Pick<WaitOptions<Out>, 'timeout'>): Future<Out>
  /**
   * Inside a function, addresses an execution by its id. Calling the result sends the signal exactly once, and returns
   * the id. That call throws {@link StepFailed} with the type `NotRunning` or `Exhausted` if the signal is refused.
   * A forward-only function waits instead, unless it calls `to(target).options({ onError: 'raise' })(payload)`.
   *
   * @throws `TypeError` if the target is invalid.
   */
  to(target: { id: string }): Sender<In>
  /** Addresses the open execution of a function or a workflow by its execution key. */
  to(fn: Declaration | string, target: { key: string }): Sender<In>
}

/**
 * Declares a typed signal whose types come from a Standard Schema. Send it with {@link Execution.signal}.
 *
 * @throws `TypeError` if the name is empty or the schema is not a Standard Schema.
 */
export function signal<S extends Schema>(name: string, options: { schema: S }): Signal<InputOf<S>, OutputOf<S>>
/** Declares a typed signal with a JSON payload of type `T`. Without a schema, only the compiler checks the payload. */
export function signal<T = void>(name: string, options?: { schema?: Schema<unknown, T> }): Signal<T>
export function signal(name: string, options: { schema?: Schema } = {}): Signal<unknown> {
  const { schema } = options
  validated(signal, `signal ${name}`, () => {
    if (typeof name !== 'string' || !name) throw new TypeError('the first argument must be the name of the signal')
    checkKeys(options, ['schema'])
    if (schema && !('~standard' in schema)) throw new TypeError('schema must be a Standard Schema')
  })
  return {
    name,
    schema,
    wait: (options) => waitFor(name, { timeout: options?.timeout, schema }),
    to(first: string | { id?: string; name?: string }, second?: { key: string }) {
      const { id, name: definition } = typeof first === 'string' ? { id: undefined, name: first } : (first ?? {})
      const target = second ? { definition, key: second.key } : { id }
      if (!Object.values(target).every((value) => typeof value === 'string')) {
        throw new TypeError(`signal ${name}: call to({ id }) or to(fn, { key }), where id and key are strings`)
      }
      const bind = (options: EffectOptions) => {
        checkKeys(options, ['onError'])
        const raiseErrors = raisesErrors(name, options)
        return (payload: unknown) => send(name, schema, target, payload, raiseErrors)
      }
      return Object.assign(bind({}), { options: bind })
    },
  }
}

function send(
  name: string,
  schema: Schema | undefined,
  target: object,
  payload: unknown,
  raiseErrors: boolean,
): Future<string> {
  const run = activation(`${name}.to`, '; elsewhere, use the signal method of an execution')
  try {
    const input = `${JSON.stringify(target).slice(0, -1)},"payload":${encodeChecked(payload, schema)}}`
    const call = newCall(CallKind.SEND, name, input, digest(input))
    if (raiseErrors && run.reportsForwardOnly) call.raiseErrors = true
    return run.call(call, { convert: targetId, declaration: () => envelopeFields(schema) })
  } catch (error) {
    run.stall(`payload of the signal ${name}: ${messageOf(error)}`, 'bug', error)
    return new Slot(run)
  }
}
