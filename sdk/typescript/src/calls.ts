// The calls that the code of a function can make.
import { createHash, randomBytes } from 'node:crypto'
import { Activation, checkOutcome } from './activation.js'
import { type Callable, checkNoChildOptions, checkNotInline } from './call-options.js'
import { decodeRecorded } from './defaults.js'
import { type Duration, toMillis } from './duration.js'
import { BadSignal, Dropped, messageOf } from './errors.js'
import { renamedFields } from './field-history.js'
import { CallKind } from './gen/function_pb.js'
import { checkInput } from './input-check.js'
import { systemTime } from './replay/recorded-clock.js'
import type { NewCall } from './work-stream/messages.js'
import { decode, digest, encode, encodeInput, encodeObject, type Format, type Schema } from './payload.js'
import { envelopeFields, payloadTypeOf } from './payload-type.js'
import { Batch } from './replay/batch.js'
import { BlockScope, type Branch, Call, type Closure, currentBranch, currentOrigin } from './replay/branch.js'
import { type Future, scope, Slot } from './replay/branch.js'
import { type CallRecord, isWait, startsExecution } from './replay/journal.js'
import { Mismatch, RenamedField } from './replay/conversion-errors.js'
import { declaredFunction, type Spec, spec } from './spec.js'
import { Continuation } from './terminal-errors.js'

/**
 * Waits on a durable timer, without holding a worker.
 *
 * @param duration - Milliseconds, or a string such as `'3 days'`. A negative duration counts as 0.
 * @throws {@link Canceled} if the execution is canceled.
 * @throws `TypeError` if the duration is invalid, or outside a durable function.
 */
export function sleep(duration: Duration): Future<void> {
  const millis = toMillis(duration)
  const call = { ...newCall(CallKind.SLEEP, 'sleep', '', digest(String(millis))), millis: BigInt(millis) }
  return activation('pawl.sleep').call(call, { convert: checkOutcome })
}

/**
 * Waits until a time on the cluster's clock, without holding a worker.
 *
 * @param time - The end of the wait. Compute it from {@link now} or from the input. Only a forward-only
 * function may use `Date.now()`.
 * @throws {@link Canceled} if the execution is canceled.
 * @throws `TypeError` if the date is invalid, or outside a durable function.
 */
export function sleepUntil(time: Date): Future<void> {
  const until = timestamp(time)
  const call = { ...newCall(CallKind.SLEEP, 'sleep', '', digest(`@${time.getTime()}`)), until }
  return activation('pawl.sleepUntil').call(call, { convert: checkOutcome })
}

/** Options of {@link waitFor}. */
export interface WaitOptions<T> {
  /** The wait throws TimedOut after this duration, or at this time. By default, the wait has no limit. */
  timeout?: Duration | Date
  /** Validates the payload. The wait throws BadSignal if it does not fit. */
  schema?: Schema<unknown, T>
}

/**
 * Returns the payload of the oldest unread signal with this name, including one that arrived before the call.
 *
 * @param name - The name that the sender passes to {@link Execution.signal}.
 * @throws {@link TimedOut} if the timeout passes first.
 * @throws {@link BadSignal} if the payload does not match the schema.
 * @throws {@link Canceled} if the execution is canceled.
 * @throws `TypeError` outside a durable function.
 */
export function waitFor<T = unknown>(name: string, { timeout, schema }: WaitOptions<T> = {}): Future<T> {
  const call = newWait(CallKind.SIGNAL, name, timeout)
  const run = activation('pawl.waitFor')
  declareFields(run, call, schema)
  const payload = (record: CallRecord) =>
    convert(run, record, { schema }, (error) => new BadSignal(name, decode(record.output, {}), error))
  return run.call(call, { convert: payload })
}

/**
 * Returns the worker's current time, and records it for replays. In the test kit, it includes skipped time.
 *
 * @throws `TypeError` outside a durable function.
 */
export function now(): Date {
  const clock = activation('pawl.now').config.now ?? systemTime
  return new Date(recorded('now', clock()))
}

/**
 * Returns a random version 4 UUID, and records it for replays.
 *
 * @throws `TypeError` outside a durable function.
 */
export function uuid(): string {
  return recordedUuid('uuid')
}

/** Returns a UUID that is recorded as a value with this name. */
export function recordedUuid(name: string): string {
  const bytes = entropy(name)
  bytes[6] = (bytes.readUInt8(6) & 0x0f) | 0x40
  bytes[8] = (bytes.readUInt8(8) & 0x3f) | 0x80
  return recorded(name, bytes.toString('hex', 0, 16).replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-'))
}

/**
 * Returns a random number in [0, 1), and records it for replays. Do not use it for secrets.
 *
 * @throws `TypeError` outside a durable function.
 */
export function random(): number {
  return recorded('random', Number(entropy('random').readBigUInt64BE() >> 11n) / 2 ** 53)
}

/**
 * Guards a code change, so that open executions can keep the old behaviour.
 *
 * @param tag - A name for the change. All calls with the same tag in one execution return the same value.
 * @returns False if the execution had passed this point before the change, and true otherwise.
 * @throws `TypeError` outside a durable function.
 */
export function since(tag: string): boolean {
  const { guards, matcher } = activation('pawl.since')
  const answer = guards.get(tag) ?? recorded(`since.${tag}`, !matcher.past)
  guards.set(tag, answer)
  return answer
}

/**
 * Merges an object into the execution's variables, which clients read with Execution.state.
 *
 * @param state - The top-level fields to set. A value that is not a JSON object stalls the function.
 * @throws `TypeError` outside a durable function.
 */
export function setState(state: object): void {
  const run = activation('pawl.setState')
  try {
    const input = encodeObject(state)
    void run.call(newCall(CallKind.STATE, 'state', input, digest(input)))
  } catch (error) {
    run.stall(`argument of setState: ${messageOf(error)}`, 'bug', error)
  }
}

/**
 * Registers a call that runs if the function fails, times out or is canceled. Compensations run newest first.
 *
 * @param step - The step, function, method or addressed request that undoes earlier work. Pass it without calling it.
 * @param input - The input of that call.
 * @throws `TypeError` if `step` is none of these, or outside a durable function.
 */
export function compensate<In>(step: Callable<In, unknown>, input: NoInfer<In>): void {
  const target = step?.[spec] as Spec | undefined
  if (!target || target.kind === 'task' || target.methods) {
    const others = 'a function, a method or an addressed request is also allowed'
    throw new TypeError(`pawl.compensate needs a step and its input, without calling the step; ${others}`)
  }
  checkNotInline(target)
  checkNoChildOptions(target)
  const run = activation('pawl.compensate')
  const call = encodeCall(run, target, CallKind.COMPENSATION, input)
  if (call && target.kind !== 'step') call.child = true
  const declaration = () => argumentFields(target)
  if (call) run.compensations.register(call, { was: target.was, strict: target.strictCall, declaration })
}

/**
 * Reports whether the execution has been canceled. It stays true after the function has caught Canceled.
 *
 * @throws `TypeError` outside a durable function.
 */
export function canceled(): boolean {
  const { cancellation } = activation('pawl.canceled')
  cancellation.noteTest()
  return cancellation.requested
}

/**
 * Returns a signal that is aborted when the execution is canceled. Its reason is a Canceled error.
 *
 * @throws `TypeError` outside a durable function.
 */
export function cancelSignal(): AbortSignal {
  return activation('pawl.cancelSignal').cancellation.signal
}

/**
 * Runs clean-up code, also after a final cancellation. Only a forced cancellation or a time limit interrupts the calls that body makes.
 *
 * @param body - The code to protect from cancellation.
 * @returns The result of `body`.
 * @throws `TypeError` outside a durable function.
 */
export async function shield<T>(body: () => T): Promise<Awaited<T>> {
  activation('pawl.shield')
  const block = { running: true }
  try {
    return await scope.run(
      new BlockScope(currentBranch() as Branch, block, currentOrigin()),
      checkBody('pawl.shield', body),
    )
  } finally {
    block.running = false
  }
}

/**
 * Starts the function again with new input and no records. The id, the state and unread signals remain. It works by
 * throwing, so call it outside of try blocks.
 *
 * @param input - The input of the next run. The default is null.
 * @throws `TypeError` outside a durable function.
 */
export function continueWith(input?: unknown): never {
  activation('pawl.continueWith').continues = true
  throw new Continuation(input)
}

/**
 * Runs a parallel branch that can be canceled as a whole. It starts when the current code waits.
 *
 * @param body - The code of the branch.
 * @returns The result of `body`, as a future that can be canceled.
 * @throws `TypeError` outside a durable function.
 */
export function spawn<T>(body: () => T): Future<Awaited<T>> {
  return activation('pawl.spawn').spawn(checkBody('pawl.spawn', body)) as Future<Awaited<T>>
}

/**
 * Calls body for each item in parallel, and returns the results in the order of the items. After an error, it starts no
 * more items, waits for those that are running, and throws the first error. If that error fails the function, one
 * retry of the execution continues all failed items, and keeps the completed calls.
 *
 * @param items - The items, which must have the same order in every replay.
 * @param body - Receives an item and its index.
 * @throws `TypeError` if the limit is below 1, or outside a durable function.
 */
export function each<In, Out>(
  items: Iterable<In>,
  body: (item: In, index: number) => Out,
  options: { /** The number of items that run at once. The default is no limit. */ limit?: number } = {},
): Promise<Awaited<Out>[]> {
  try {
    const run = activation('pawl.each')
    const { limit = Infinity } = options
    if (!(limit >= 1)) throw new TypeError(`pawl.each: limit is ${limit}, but must be at least 1`)
    const list = [...items]
    // An async wrapper would add microtasks, which can change the order of calls in open executions.
    return new Batch(run, list.length, limit, (i) => body(list[i] as In, i)).run() as Promise<Awaited<Out>[]>
  } catch (error) {
    return Promise.reject(error)
  }
}

/**
 * Runs branches in parallel, and returns the result of the first one that ends. Unlike Promise.race, it cancels the
 * calls that the others have made, and waits for their finally blocks.
 *
 * @param bodies - One function for each branch, such as `() => pawl.sleep('1m')`.
 * @throws `TypeError` if there is no branch, or outside a durable function.
 */
export async function race<Bodies extends [() => unknown, ...(() => unknown)[]] | (() => unknown)[]>(
  ...bodies: Bodies
): Promise<Awaited<ReturnType<Bodies[number]>>> {
  const run = activation('pawl.race')
  if (bodies.length === 0) throw new TypeError('pawl.race needs at least one branch')
  const branches = bodies
    .map((body) => checkBody('pawl.race', body))
    .map((body) => run.spawn(body, { alternative: true }))
  const winner = (await run.wait(branches, true)) as number
  run.arrivals.compareNames(branches)
  for (const branch of branches.toReversed()) branch.cancel()
  for (const branch of branches) await run.wait([branch], true)
  return branches[winner] as Future<Awaited<ReturnType<Bodies[number]>>>
}

/**
 * Returns the id of the function's execution.
 *
 * @throws `TypeError` outside a durable function.
 */
export function executionId(): string {
  return activation('pawl.executionId').executionId
}

/** Reports whether the running code of a function has run before. Use it only for logs and metrics. */
export function replaying(): boolean {
  return currentBranch()?.machine.replaying ?? false
}

/** Calls a step, a task or a child, or starts a detached execution. */
export function invoke<Out>(target: Spec, kind: CallKind, input: unknown, closure?: Closure): Future<Out> {
  const advice = target.kind === 'task' ? '' : `; elsewhere, use ${target.name}.start or ${target.name}.run`
  const run = activation(target.name, advice)
  const { was, compensation, key, conflict, delayMillis, refTag } = target
  const strict = target.strictCall ?? run.config.strict
  if (kind === CallKind.START && target.kind === 'step' && run.reportsForwardOnly) {
    const remedy = 'call it from a new pawl.durableFn, and detach that function'
    throw new TypeError(`${target.name} cannot be detached, because it is a step; ${remedy}`)
  }
  if (compensation && kind === CallKind.START && target.kind !== 'step') {
    throw new TypeError(`${target.name}: a detached call cannot declare a compensation; use pawl.compensate`)
  }
  const call = encodeCall(run, target, kind, input)
  if (!call) return new Slot(run)
  const result = (record: CallRecord) => {
    run.warnOfEarlierError(record)
    if (kind === CallKind.START) return targetId(record)
    return convert(run, record, target.output, (error) => new Mismatch(record.ref, error), target)
  }
  if (compensation && kind !== CallKind.START) call.compensatedBy = compensation.name
  if (key) call.key = key
  if (key && startsExecution(kind)) call.digest = digest(`${call.input}\n${key}`)
  if (conflict) call.conflict = conflict
  if (strict) call.strict = true
  if (delayMillis) call.millis = BigInt(delayMillis)
  if (closure) call.inline = true
  if (target.raiseErrors && run.reportsForwardOnly) call.raiseErrors = true
  if (target.readOnly && run.reportsForwardOnly) call.readOnly = true
  const slot = run.call<Out>(call, {
    convert: result,
    closure,
    refTag,
    workDigest: target.workDigest,
    was,
    strict,
    compensationWas: compensation?.was,
    declaration: run.records.loaded.length > 0 ? () => argumentFields(target) : undefined,
  })
  if (call.raiseErrors && slot instanceof Call) run.raisingCalls.add(slot.record.ref)
  if (run.forwardOnly && startsExecution(kind) && slot instanceof Call) checkArguments(run, target, slot)
  return slot
}

/** Returns the declaration of the encoded input of a call, with its defaults. */
function argumentFields({ input, requestTo }: Spec): unknown {
  if (!requestTo) return payloadTypeOf(input.schema).withDefaults
  return envelopeFields(input.schema, declaredFunction(requestTo)?.input.schema)
}

/** Stalls before a new call is sent if its target would reject the input. A recorded call may have an older schema. */
function checkArguments(run: Activation, target: Spec, { call, record }: Call): void {
  if (!record.unsent || call.interrupted) return
  const stall = (error: unknown) => run.stall(`arguments of ${target.name}: ${messageOf(error)}`, 'bug', error)
  // A replay skips the check, so the schema must not run as function code.
  scope.run(undefined, () => {
    try {
      const checked = checkInput(target, call.input)
      if (checked instanceof Promise) run.pauseUntil(checked.catch(stall))
    } catch (error) {
      stall(error)
    }
  })
}

/** Returns the id of the execution that a call has started or signaled. */
export function targetId(record: CallRecord): string {
  checkOutcome(record)
  return (JSON.parse(record.output) as { workflowId: string }).workflowId
}

/** Encodes a call. Arguments that cannot be stored are a bug, so they stall the function. */
function encodeCall(run: Activation, target: Spec, kind: CallKind, value: unknown): NewCall | undefined {
  const { name, body } = target
  if (target.kind === 'step' && body) {
    if ((run.stepBodies.get(name) ?? body) !== body) {
      run.stall(`the step ${name} is declared twice, and the function calls both; give each step its own name`)
    }
    run.stepBodies.set(name, body)
  }
  try {
    const input = target.address?.encode(value) ?? encodeInput(value, target.output.foreign)
    const call = newCall(kind, target.name, input, digest(input))
    if (target.version) call.version = target.version
    if (target.domain) call.domain = target.domain
    return call
  } catch (error) {
    run.stall(`arguments of ${target.name}: ${messageOf(error)}`, 'bug', error)
    return undefined
  }
}

/**
 * Decodes the result of a call, or throws its error. mismatch wraps the error of a result that does not fit.
 * A wait has no target.
 */
export function convert(
  run: Activation,
  record: CallRecord,
  format: Format,
  mismatch: (error: unknown) => Error,
  target?: Spec,
): unknown {
  checkOutcome(record)
  if (record.resultHistory) checkFields(record, record.resultHistory, format, target)
  try {
    const value = decodeRecorded(run, record.ref, record.output, format)
    return value instanceof Promise ? value.catch((error: unknown) => Promise.reject(mismatch(error))) : value
  } catch (error) {
    throw mismatch(error)
  }
}

/** Throws RenamedField if the code would misread a result or a message. */
function checkFields({ ref, kind, output }: CallRecord, history: string, format: Format, target?: Spec): void {
  // The program of a function also owns the replies of its requests.
  const owns = !target || Boolean(target.requestTo ? declaredFunction(target.requestTo) : target.body)
  const problem = renamedFields(output, format, history, owns)
  if (!problem) return
  throw new RenamedField(`the ${isWait(kind) ? 'payload' : 'result'} of ${ref} was written for other code: ${problem}`)
}

function recorded<T>(name: string, fresh: T): T {
  const slot = activation(`pawl.${name}`).call(newCall(CallKind.VALUE, name, encode(fresh), 0n))
  if (!(slot instanceof Call)) throw new Dropped() // The branch or the whole run is over.
  return decode(slot.record.output, {}) as T
}

/** Returns the bytes for the next new value with this name. They are the same after a restore from a backup. */
function entropy(name: string): Buffer {
  const { valueSeed, records } = activation(`pawl.${name}`)
  return valueSeed
    ? createHash('sha256').update(valueSeed, 'hex').update(records.nextRef(name)).digest()
    : randomBytes(16)
}

/** Returns a wait for a signal, a request or a callback. */
export function newWait(kind: CallKind, name: string, timeout: Duration | Date | undefined): NewCall {
  const call = newCall(kind, name, '', 0n)
  if (timeout instanceof Date) call.until = timestamp(timeout)
  else if (timeout !== undefined) call.millis = BigInt(Math.max(toMillis(timeout), 1))
  return call
}

/** Adds the fields of its payload to a forward-only function's wait for a signal or a callback. */
export function declareFields(run: Activation, call: NewCall, schema: Schema | undefined): void {
  if (!schema || !run.forwardOnly) return
  const { paths, text } = payloadTypeOf(schema)
  if (paths.size > 0) call.fields = text
}

export function newCall(kind: CallKind, name: string, input: string, digest: bigint): NewCall {
  return { ref: '', kind, name, digest, input }
}

function timestamp(time: Date): NonNullable<NewCall['until']> {
  const millis = Math.max(time instanceof Date ? time.getTime() : NaN, 1)
  if (Number.isNaN(millis)) throw new TypeError(`${String(time)} is not a valid Date`)
  return { seconds: BigInt(Math.floor(millis / 1000)), nanos: (millis % 1000) * 1e6 }
}

function checkBody<T>(caller: string, body: () => T): () => T {
  if (Array.isArray(body)) throw new TypeError(`${caller} needs functions as separate arguments, not an array`)
  if (typeof body !== 'function') throw new TypeError(`${caller} needs functions, such as () => pawl.sleep('1m')`)
  return body
}

/** A step or ordinary code has made a call that only a function can make. */
export class OutsideFunction extends TypeError {}

/** Returns the running function, or throws a TypeError that names callee. */
export function activation(callee: string, advice = ''): Activation {
  const machine = currentBranch()?.machine
  if (machine instanceof Activation) return machine
  throw new OutsideFunction(`${callee} can only be called inside a durable function, and not inside a step${advice}`)
}
