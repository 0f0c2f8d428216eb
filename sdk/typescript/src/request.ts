// Requests: messages to a running function, which answers each with a reply or a rejection.
import type { Activation } from './activation.js'
import { activation, convert, newCall, newWait, type WaitOptions } from './calls.js'
import { create, describe, type Fn } from './declarations.js'
import { describeError, Failure, type FailureOptions, messageOf } from './errors.js'
import { CallKind } from './gen/function_pb.js'
import { parse } from './json.js'
import { chain, encode, encodeChecked, type Schema } from './payload.js'
import type { Future } from './replay/branch.js'
import type { CallRecord } from './replay/journal.js'
import { Mismatch } from './replay/conversion-errors.js'
import { replyDigest, replyPrefix } from './replay/records.js'
import { type Address, registerRequest } from './spec.js'
import { callerOf } from './stack.js'
import { requestTool, type ToolOptions } from './tool.js'
import type { InputOf, OutputOf } from './types.js'
import { checkKeys, checkShortName, validated } from './validation.js'

/** Options of {@link request}. */
export interface RequestOptions<In = unknown, Out = unknown> {
  /** Lets a caller start the function if no execution with the key is open. The default is false. */
  starts?: boolean
  /** Validates and converts the payload. A request that does not match fails with the type `BadRequest`. */
  input?: Schema<unknown, In>
  /** Validates and converts the reply before the caller gets it. */
  output?: Schema<unknown, Out>
  /** If false, the SDK replies with null when the function reads the request. The default is true. */
  reply?: boolean
  /** Lets MCP clients send the request as a tool call. By default, it is not a tool. */
  tool?: ToolOptions
}

/** Selects the execution that receives a request. */
export type RequestTarget<Start = unknown> =
  | {
      /** The execution id. */
      id: string
      key?: undefined
      start?: undefined
    }
  | {
      /** The execution key of an open execution. */
      key: string
      /** The input with which the function starts if no execution with the key is open. Pass null for no input. */
      start?: Start
      id?: undefined
    }

/** A request that a function has received. If the function ends without answering, it fails with `Unanswered`. */
export interface ReceivedRequest<In, Out> {
  /** The payload. */
  readonly value: In
  /** Completes the request. A second answer, or a result that is not JSON, stalls the function. */
  reply(result: Out): void
  /**
   * Fails the request. A client gets {@link ExecutionFailed}, and a function gets {@link StepFailed}.
   *
   * @param options - The default `type` is `Rejected`.
   */
  reject(message: string, options?: Pick<FailureOptions, 'type' | 'data'>): void
}

/** A declared request. The caller sends `In` and gets `Out`. */
export interface Request<In, Out, Start = unknown, Received = ReceivedRequest<In, Out>> {
  /** The name of its definition, `FUNCTION.NAME`, which the CLI and HTTP callers use. */
  readonly name: string
  /**
   * Returns the oldest unread request with this name.
   *
   * @throws {@link TimedOut} if the timeout passes first. By default, the wait has no limit.
   * @throws {@link Canceled} if the execution is canceled.
   * @throws `TypeError` outside the function that the request was declared for.
   */
  wait(options?: Pick<WaitOptions<never>, 'timeout'>): Future<Received>
  /**
   * Addresses the request. A client then calls `run` or `start`, and a function calls the result or its `detach`.
   * The request fails with the type `NotRunning` if the target is not open.
   *
   * @throws `TypeError` unless the target has either an id or a key.
   */
  to(target: RequestTarget<Start>): Fn<In, Out>
}

type Common = Pick<RequestOptions, 'starts' | 'tool'>

/**
 * Declares a request, and infers its types from the `input` and `output` schemas. Every worker that serves the
 * function registers the request, so declare it before the worker starts.
 *
 * @param fn - The name of the function that receives the request.
 * @param name - 1 to 64 letters, digits, underscores and hyphens.
 * @throws `TypeError` if the declaration is invalid. The message includes its file and line.
 * @example
 * ```ts
 * const addItem = pawl.request('cart', 'add_item', { input: Item, output: z.number(), starts: true })
 * const count = await addItem.to({ key: 'c-7', start: { customer: 'ada' } }).run(item)
 * ```
 */
export function request<I extends Schema, O extends Schema>(
  fn: string,
  name: string,
  options: Common & { input: I; output: O; reply?: true },
): Request<InputOf<I>, OutputOf<O>, unknown, ReceivedRequest<OutputOf<I>, InputOf<O>>>
/** Declares a request that the SDK answers with null, and infers its type from the `input` schema. */
export function request<I extends Schema>(
  fn: string,
  name: string,
  options: Common & { input: I; reply: false },
): Request<InputOf<I>, null, unknown, { readonly value: OutputOf<I> }>
/** Infers the payload type from the `input` schema. The reply has the type unknown. */
export function request<I extends Schema>(
  fn: string,
  name: string,
  options: Common & { input: I; reply?: true },
): Request<InputOf<I>, unknown, unknown, ReceivedRequest<OutputOf<I>, unknown>>
/** Declares a request with a JSON payload of type `In`, which the SDK answers with null. */
export function request<In = void>(
  fn: string,
  name: string,
  options: Omit<RequestOptions<In>, 'output'> & { reply: false },
): Request<In, null, unknown, { readonly value: In }>
/** Declares a request with explicit JSON types for the payload, the reply and the function's input. */
export function request<In, Out, Start = unknown>(
  fn: string,
  name: string,
  options?: RequestOptions<In, Out> & { reply?: true },
): Request<In, Out, Start>
export function request(
  fn: string,
  name: string,
  options: RequestOptions = {},
): Request<never, unknown, unknown, unknown> {
  const target = validated(request, `request ${name}`, () => {
    if (typeof fn !== 'string' || !fn) throw new TypeError('the first argument must be the name of the function')
    checkShortName('request', name)
    checkKeys(options, ['starts', 'input', 'output', 'reply', 'tool'])
    const { starts = false, reply = true, input, output } = options
    if (typeof starts !== 'boolean' || typeof reply !== 'boolean')
      throw new TypeError('starts and reply must be booleans')
    if (!reply && output) throw new TypeError('a request with reply: false has no result; remove output')
    return { ...describe('function', `${fn}.${name}`, { input, output }), requestTo: fn, tool: requestTool(options) }
  })
  const { starts = false, input, output } = options
  registerRequest(fn, { name, starts, input, output, tool: target.tool, location: callerOf(request) })
  return {
    name: target.name,
    to: (to) => create({ ...target, address: addressOf(target.name, to) }) as Fn<unknown, unknown>,
    wait({ timeout } = {}) {
      const run = activation(`${target.name}.wait`)
      if (run.target.name === fn) return receive(run, name, options, timeout)
      throw new TypeError(`${run.target.name} cannot wait for ${target.name}, which is a request of the function ${fn}`)
    },
  }
}

function addressOf(name: string, target: RequestTarget): Address {
  const { id, key, start } = target ?? {}
  const scope = id ?? key
  if (typeof scope !== 'string' || (id !== undefined && (key !== undefined || start !== undefined))) {
    throw new TypeError(`${name}.to needs { id }, { key } or { key, start }, where id and key are strings`)
  }
  checkKeys(target, ['id', 'key', 'start'])
  const input = () => (start === undefined ? undefined : parse(encode(start)))
  return { scope, encode: (payload = null) => encode({ id, key, start: input(), payload }) }
}

type Received = ReceivedRequest<unknown, unknown>

function receive(run: Activation, name: string, options: RequestOptions, timeout: WaitOptions<never>['timeout']) {
  const { input: schema, output, reply = true } = options
  let unread: Received | undefined
  const toRequest = (record: CallRecord) =>
    chain(
      convert(run, record, { schema, envelope: 'request' }, (error) => new Mismatch(record.ref, error)),
      (value) => (unread = received(run, record, value, output)),
    )
  const onRead = () => {
    if (!reply) unread?.reply(null)
    unread = undefined
  }
  return run.call<Received>(newWait(CallKind.REQUEST, name, timeout), {
    convert: toRequest,
    onRead,
    unchecked: !schema,
  })
}

function received(run: Activation, { ref, name, request = '' }: CallRecord, value: unknown, output?: Schema): Received {
  let answered = false
  const answer = (rejects: boolean, toInput: () => string) => {
    if (answered) return run.stall(`the request ${ref} has already been answered; call reply or reject only once`)
    answered = true
    run.acceptance.noteAnswer(ref)
    try {
      const call = newCall(CallKind.REPLY, replyPrefix + name, toInput(), replyDigest(request, rejects))
      void run.call({ ...call, request, rejects }, { exact: true })
    } catch (error) {
      run.stall(`reply to ${ref}: ${messageOf(error)}`, 'bug', error)
    }
  }
  return {
    value,
    reply: (result) => answer(false, () => encodeChecked(result, output)),
    reject: (message, { type = 'Rejected', data } = {}) =>
      answer(true, () => describeError(new Failure(message, { type, data }), false)),
  }
}
