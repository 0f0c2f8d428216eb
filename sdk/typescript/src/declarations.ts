import {
  type Callable,
  checkNoOnError,
  checkNotInline,
  type ChildOptions,
  type StepCallOptions,
  withOptions,
} from './call-options.js'
import { invoke } from './calls.js'
import { type Client, defaultClient, type StartOptions } from './client/client.js'
import type { Execution } from './client/execution.js'
import {
  encodeSettings,
  type FunctionSettings,
  refuseClassicOptions,
  refuseSettings,
  settingNames,
} from './function-settings.js'
import { CallKind } from './gen/function_pb.js'
import { decode, encode, type Schema } from './payload.js'
import { currentBranch, type Future } from './replay/branch.js'
import { installClock } from './replay/global-clock.js'
import type { CallOptions } from './rpc/connection.js'
import { type Declaration, isForwardOnly, register, ruleVersions, type Spec, spec } from './spec.js'
import { callerOf } from './stack.js'
import { encodeDefaults, type StepDefaults } from './step-defaults.js'
import { checkNestedCall } from './step-scope.js'
import { functionTool, type ToolOptions } from './tool.js'
import { checkTriggers, type Trigger } from './triggers.js'
import type { Frozen, InputOf, JsonObject, MustBeJson, OutputOf, Result } from './types.js'
import { checkChoice, checkKeys, validated } from './validation.js'

/** A step, function, workflow, method or addressed request that a client can start. */
export interface Startable<In, Out> extends Declaration {
  /**
   * Starts an execution, and resolves when the start is durable. A step runs as a job.
   *
   * @param input - The input, which must be JSON of at most 10 MiB.
   * @throws {@link PawlError} with the code `already_exists` if the key is in use, or `no_definition` if the target is
   * not registered.
   * @throws {@link PayloadError} if the input cannot be encoded, or does not fit the schema of a forward-only function.
   * @throws `TypeError` if an option is invalid, or inside a durable function.
   */
  start(input: In, options?: StartOptions & { client?: Client }): Promise<Execution<Out>>
  /**
   * Starts an execution and waits for its result. It is faster than start followed by result.
   *
   * @param input - The input, which must be JSON of at most 10 MiB.
   * @throws {@link PawlError} with the code `already_exists` if the key is in use, or `no_definition` if the target is
   * not registered.
   * @throws {@link PayloadError} if the input cannot be encoded, or does not fit the schema of a forward-only function.
   * @throws `TypeError` if an option is invalid, or inside a durable function.
   * @throws {@link ExecutionFailed} if the execution fails, times out or is terminated.
   */
  run(input: In, options?: StartOptions & { client?: Client }): Promise<Out>
  /** Returns a handle for an existing execution. It does not contact the cluster. */
  execution(id: string, options?: { client?: Client }): Execution<Out>
  /**
   * Returns a handle for the newest execution with an execution key, even if it has ended.
   *
   * @throws {@link PawlError} with the code `not_found` if there is none.
   */
  find(key: string, options?: CallOptions & { client?: Client }): Promise<Execution<Out>>
}

/** A named unit of work with effects. A call is durable inside a function, and a plain call anywhere else. */
export interface Step<In, Out> extends Startable<In, Out> {
  /**
   * Runs the step. The call starts immediately, even if it is not awaited.
   *
   * @throws {@link StepFailed} inside a function, if the step has no attempt left. In a forward-only function, the
   * call waits instead, unless the error is terminal or the call sets `onError`.
   * @throws {@link Canceled} if the execution is canceled.
   */
  (input: In): Future<Out>
  /**
   * Sets options for a call inside a function, as in `resize.options({ domain })(file)`.
   *
   * @throws `TypeError` if an option is invalid.
   */
  options(options: StepCallOptions): Callable<In, Out>
}

/** A task type. {@link task} returns it. */
export interface Task<In, Out> {
  /** Runs the task, and returns its output. */
  (input: In): Future<Out>
  /** Sets options for a call. */
  options(options: StepCallOptions): (input: In) => Future<Out>
}

/** A function, JSON workflow, method or addressed request. Calling it inside a function runs it as a child. */
export interface Fn<In, Out> extends Startable<In, Out> {
  /**
   * Runs a child execution, and returns its result.
   *
   * @throws {@link StepFailed} if the child does not complete. Without `onError`, a forward-only function gets only the
   * child's terminal error, cancellation or time limit.
   * @throws {@link Canceled} if the execution is canceled.
   * @throws `TypeError` outside a durable function.
   */
  (input: In): Future<Out>
  /** Inside a function, starts an execution that outlives the caller, and resolves with its id. */
  detach(input: In): Future<string>
  /**
   * Sets options for a call inside a function, as in `remind.options({ delay: '1h' }).detach(user)`. A client passes
   * its options to `start` or `run` instead.
   *
   * @throws `TypeError` if an option is invalid.
   */
  options(options: ChildOptions<In>): Callable<In, Out> & Pick<Fn<In, Out>, 'detach'>
}

/** Options of {@link step}. */
export interface StepOptions extends StepDefaults {
  /** Earlier names of a renamed step. Their records match, and the worker also serves their queues. */
  was?: readonly string[]
  /**
   * Stall a replay that passes other arguments than the recorded call, or that skips the recorded call and may repeat
   * its effect. The default is the `strict` option of the calling function.
   */
  strict?: boolean
  /**
   * The step that undoes this one if the function fails, times out or is canceled. It gets the same input. It runs
   * if any attempt was dispatched, so it must succeed if there is nothing to undo.
   */
  compensation?: Declaration
  /**
   * Lets any worker that serves the step run this program's calls of it. By default, they run only on workers that
   * serve the calling function, or that serve no function. It has no effect on an inline step or a remote step.
   */
  shared?: boolean
  /**
   * Declares that the step only reads. A forward-only function may then call it again after a failure or a lost race,
   * and a failed child with a key can run again although this step has completed. Never set it on a step with an
   * effect. It cannot be combined with a compensation. Classic executions ignore it.
   */
  readOnly?: boolean
}

/** Options of {@link fn}. */
export interface FunctionOptions<In = never> {
  /**
   * Stalls the function where Pawl would otherwise have to guess whether an effect is repeated. Its steps, tasks and
   * children are strict too, unless they set `strict: false`. The default is false.
   */
  strict?: boolean
  /**
   * The release whose rules apply to new executions. With `'0.3'`, a return cancels the open children, and every call
   * without a key is new work. A step result that cannot be stored fails its call, and an input without a schema
   * receives the whole object from a trigger. `'0.6'` selects the rules of {@link durableFn}. The default is `'0.4'`.
   */
  rules?: '0.3' | '0.4' | '0.6'
  /**
   * The winner of a race between signals or requests that have already arrived. With `'arrival'`, the default, the
   * oldest message wins. With `'code'`, the wait that the code made first wins, and a race between settled promises
   * follows the order of its arguments. An execution keeps its order until it is restarted.
   */
  messageOrder?: 'arrival' | 'code'
  /** The default is 1. Each version has its own definition and queue. */
  version?: number
  /** The names of calls that the function no longer makes, so that their records do not stall a replay. */
  dropped?: readonly string[]
  /**
   * Whether compensations stay registered after continueWith, or are deleted. By default they do not run, and an
   * execution that fails later lists them as not undone. A strict function with compensations stalls without it.
   */
  onContinue?: 'keep' | 'discard'
  /**
   * At most 20 results of {@link cron} and {@link event}. A starting worker registers the list of the highest version,
   * and deletes the triggers that it no longer contains. An operator's edit, pause or deletion stays in effect.
   */
  triggers?: readonly Trigger<In>[]
  /** Lets MCP clients call it as a tool. By default, it is not a tool. */
  tool?: ToolOptions
}

/** Options of {@link durableFn}. */
export interface DurableFunctionOptions<In = never>
  extends Omit<FunctionOptions<In>, 'strict' | 'rules' | 'onContinue'>, FunctionSettings {}

interface Kinds<In, Out> {
  step: Step<In, Out>
  function: Fn<In, Out>
}

type Body<In, Out> = (input: In) => Out
type Returns<S extends Schema> = InputOf<S> | PromiseLike<InputOf<S>>
interface Schemas<I, O> {
  /** Validates and converts the input before the body gets it. */
  input?: I
  /** Validates and converts the result before the caller gets it. */
  output?: O
}

/** A declaration whose type has no call signature, as in a variable of the type StepOptions. Its input is unknown. */
type UntypedDeclaration = Declaration & { call?: undefined }

/** Requires a compensation that accepts the step's input, or has no input. */
export interface UndoneWith<In> {
  compensation?: ((input: NoInfer<In>) => unknown) | ((input: void) => unknown) | UntypedDeclaration
}

/** The options whose types depend on the input. */
interface ForInput<In> {
  step: UndoneWith<In>
  function: Pick<FunctionOptions<NoInfer<Frozen<In>>>, 'triggers'>
}

/** The signatures of step and fn. A side without a schema takes its type from the body. */
export interface Declare<Kind extends keyof Kinds<never, never>, Options> {
  /**
   * Infers the types from the body.
   *
   * @param name - The name under which calls are recorded. It must be unique among the declarations of a worker.
   * @param body - Takes one JSON input, and returns a JSON result or a promise of one.
   * @throws `TypeError` if the declaration is invalid. The message includes its file and line.
   */
  <In = void, Out = void>(
    name: string,
    body: Body<In, Out> & MustBeJson<In> & MustBeJson<Awaited<Out>>,
  ): Kinds<In, Result<Awaited<Out>>>[Kind]
  /** Takes options, and infers the types from the `input` and `output` schemas. */
  <I extends Schema, O extends Schema>(
    name: string,
    options: Options & Required<Schemas<I, O>> & ForInput<InputOf<I>>[Kind],
    body: Body<OutputOf<I>, Returns<O>>,
  ): Kinds<InputOf<I>, OutputOf<O>>[Kind]
  /** Takes options, and infers the input type from the `input` schema. */
  <I extends Schema, Out = void>(
    name: string,
    options: Options & Schemas<I, undefined> & { input: I } & ForInput<InputOf<I>>[Kind],
    body: Body<OutputOf<I>, Out> & MustBeJson<Awaited<Out>>,
  ): Kinds<InputOf<I>, Result<Awaited<Out>>>[Kind]
  /** Takes options, and infers the result type from the `output` schema. */
  <O extends Schema, In = void>(
    name: string,
    options: Options & Schemas<undefined, O> & { output: O } & ForInput<In>[Kind],
    body: Body<In, Returns<O>> & MustBeJson<In>,
  ): Kinds<In, OutputOf<O>>[Kind]
  /** Takes options, and infers the types from the body. */
  <In = void, Out = void>(
    name: string,
    options: Options & Schemas<undefined, undefined> & ForInput<In>[Kind],
    body: Body<In, Out> & MustBeJson<In> & MustBeJson<Awaited<Out>>,
  ): Kinds<In, Result<Awaited<Out>>>[Kind]
}

type AnyOptions = StepOptions & FunctionOptions & FunctionSettings & Schemas<Schema, Schema>

export const optionNames: Record<'step' | 'function', (keyof AnyOptions)[]> = {
  step: [
    'input',
    'output',
    'was',
    'strict',
    'compensation',
    'retries',
    'timeout',
    'totalTimeout',
    'progressTimeout',
    'park',
    'shared',
    'readOnly',
  ],
  function: [
    'input',
    'output',
    'version',
    'dropped',
    'onContinue',
    'triggers',
    'tool',
    'strict',
    'rules',
    'messageOrder',
  ],
}

/**
 * Declares a step. Its body runs at least once for each call, and is retried if it throws. Its name is a task type.
 * {@link Declare} lists the signatures, and {@link StepOptions} the options.
 *
 * @example
 * ```ts
 * const charge = pawl.step('charge', { timeout: '30s' }, (order: Order) => payments.charge(order))
 * ```
 */
export const step = declarer('step') as Declare<'step', StepOptions>

/**
 * Declares a forward-only function. Its body may run again from the first line at any time, and finished calls then
 * return their recorded results. Effects and random numbers therefore belong in steps. `Date` returns recorded time.
 *
 * A failing step is retried, and then waits for a fix or an operator. The function receives the error only if it is
 * {@link Terminal}, or if the call sets `onError`. A bug in the function stalls the execution, and undoes nothing.
 * {@link Declare} lists the signatures, and {@link DurableFunctionOptions} the options.
 *
 * @example
 * ```ts
 * const checkout = pawl.durableFn('checkout', { input: Order, timeLimit: '30 days' }, async (order) => {
 *   await charge(order)
 *   return ship(order)
 * })
 * ```
 */
export const durableFn = declarer('function', true) as Declare<'function', Omit<DurableFunctionOptions, 'triggers'>>

/**
 * Declares a classic durable function, which fails when a step has no attempt left. Prefer {@link durableFn}.
 * Its body may run again from the first line at any time, and calls that have
 * ended then return their recorded results. Effects, clocks and random numbers therefore belong in steps.
 * {@link Declare} lists the signatures, and {@link FunctionOptions} the options.
 */
export const fn = declarer('function') as Declare<'function', Omit<FunctionOptions, 'triggers'>>

/** Options for a step, function, workflow or task that another program serves. */
export interface RemoteOptions<Out> {
  /** Validates and converts the result. */
  output?: Schema<unknown, Out>
}

/**
 * Refers to a step that another program serves. Repeat the `compensation` that the other program declares, as a remote
 * or an own step, because Pawl runs only the caller's.
 *
 * @param name - The name of the step in that program.
 * @throws `TypeError` if the name or an option is invalid.
 */
export function remoteStep<In = unknown, Out = unknown>(
  name: string,
  options?: RemoteOptions<Out> & Omit<StepOptions, keyof StepDefaults>,
): Step<In, Out> {
  return register(create(describeRemote('step', name, options))) as Step<In, Out>
}

/**
 * Refers to a function that another program serves. The default version is the highest.
 *
 * @param name - The name of the function in that program.
 * @throws `TypeError` if the name or an option is invalid.
 */
export function remoteFn<In = unknown, Out = unknown>(
  name: string,
  options?: RemoteOptions<Out> & { version?: number },
): Fn<In, Out> {
  return create(describeRemote('function', name, options)) as Fn<In, Out>
}

/**
 * Refers to a JSON workflow. The default version is the highest.
 *
 * @param name - The name of the registered definition.
 * @throws `TypeError` if the name or an option is invalid.
 */
export function workflow<In = object | void, Out = JsonObject>(
  name: string,
  options?: RemoteOptions<Out> & { version?: number },
): Fn<In, Out> {
  return create(describeRemote('workflow', name, options)) as Fn<In, Out>
}

/**
 * Refers to the task type of any worker, or to a built-in type such as HTTP. Only a function can call it.
 *
 * @param name - The task type.
 * @throws `TypeError` if the name or an option is invalid.
 */
export function task<In = object | void, Out = JsonObject>(
  name: string,
  options?: RemoteOptions<Out> & Pick<StepOptions, 'readOnly'>,
): Task<In, Out> {
  const target = describeRemote('task', name, options)
  const bind = (bound: Spec) => (input: In) => invoke<Out>(bound, CallKind.TASK, input)
  return Object.assign(bind(target), { options: (options: StepCallOptions) => bind(withOptions(target, options)) })
}

function declarer(kind: 'step' | 'function', forwardOnly = false): unknown {
  const declare = (name: string, ...rest: [Spec['body']] | [AnyOptions, Spec['body']]): Declaration =>
    validated(declare, `${kind} ${typeof name === 'string' ? name : 'declaration'}`, () => {
      const [options, body] = rest.length === 1 ? [{}, rest[0]] : rest
      if (forwardOnly) refuseClassicOptions({ ...options })
      const rules = forwardOnly ? { rules: '0.6' as const } : {}
      const target = describe(kind, name, { version: kind === 'function' ? 1 : 0, ...options, ...rules })
      if (typeof body !== 'function') throw new TypeError('the last argument must be the body')
      if (isForwardOnly(target)) checkForwardOnlyKeys({ ...options })
      else checkDeclarationKeys(kind, name, { ...options })
      const tool = functionTool({ ...options }, body.length > 0)
      const location = callerOf(declare)
      if (isForwardOnly(target)) installClock(location)
      return register(create({ ...target, body, tool, location }))
    })
  return declare
}

function checkForwardOnlyKeys(options: AnyOptions): void {
  const implied = { strict: undefined, rules: undefined, onContinue: undefined }
  checkKeys({ ...options, ...implied }, [...optionNames.function.filter((name) => !(name in implied)), ...settingNames])
}

/** Matches the unknown properties that release 0.5.0 rejected. Never extend it, because programs may use any other name. */
const misspelledOption = /inpu|outp|was|stri|comp|retr|time|tota|prog|park|vers|drop|onco|trig|tool|rule/i

/**
 * Rejects an unknown option that resembles a known one. Other properties cause only a warning unless the declaration
 * is strict, because release 0.3 accepted an object that also holds the application's own settings.
 */
function checkDeclarationKeys(kind: 'step' | 'function', name: string, options: AnyOptions): void {
  const known: string[] = optionNames[kind]
  for (const [key, value] of Object.entries(options)) {
    if (value === undefined || known.includes(key)) continue
    if (options.strict || misspelledOption.test(key)) {
      if (kind === 'function') refuseSettings({ [key]: value })
      checkKeys({ [key]: value }, known)
    }
    const risk = key === 'maskedFields' ? ' and masks nothing, because that needs a forward-only function' : ''
    process.emitWarning(`pawl: ${kind} ${name} ignores ${key}${risk}; the options are ${known.join(', ')}`)
  }
}

function describeRemote(kind: Spec['kind'], name: string, options?: AnyOptions): Spec {
  return validated(describeRemote, `${kind} ${name}`, () => {
    const target = describe(kind, name, options)
    if (target.defaults || target.triggers)
      throw new TypeError('declare retries, timeouts and triggers in the program that serves it')
    if (options?.tool) throw new TypeError('declare the tool in the program that serves it')
    return target
  })
}

/** Validates the options of a declaration, and returns its description. */
export function describe(kind: Spec['kind'], name: string, options: AnyOptions = {}): Spec {
  if (typeof name !== 'string' || !name) throw new TypeError(`the first argument must be the name of the ${kind}`)
  const {
    version = 0,
    was = [],
    dropped = [],
    input,
    output,
    strict,
    rules,
    messageOrder,
    onContinue,
    triggers,
  } = options
  if (kind === 'function') checkChoice('strict', strict, [true, false])
  checkChoice('rules', rules, Object.keys(ruleVersions))
  checkChoice('messageOrder', messageOrder, ['arrival', 'code'])
  const compensation = options.compensation?.[spec]
  if (options.compensation !== undefined && (kind !== 'step' || compensation?.kind !== 'step')) {
    throw new TypeError('compensation must be a step, and only a step can have one')
  }
  const readOnly = options.readOnly === true && (kind === 'step' || kind === 'task')
  if (compensation && readOnly) {
    throw new TypeError('a readOnly step has no effect to undo, so it cannot have a compensation')
  }
  if (compensation) checkNotInline(compensation)
  if (compensation) checkNoOnError(compensation)
  if (compensation?.key) throw new TypeError('a compensation cannot have a key; remove options')
  if (compensation?.domain)
    throw new TypeError('a declared compensation runs in the domain of its step; remove options')
  if (onContinue !== undefined && onContinue !== 'keep' && onContinue !== 'discard') {
    throw new TypeError(`onContinue is ${String(onContinue)}, but must be 'keep' or 'discard'`)
  }
  if (!Number.isInteger(version) || version < 0) throw new TypeError('version must be an integer from 1')
  for (const schema of [input, output]) {
    if (schema && !('~standard' in schema)) throw new TypeError('input and output must be Standard Schemas')
  }
  if (triggers !== undefined) checkTriggers(triggers)
  const defaults = encodeDefaults(options)
  const foreign = kind === 'task' || kind === 'workflow'
  const formats = { input: { schema: input }, output: { foreign, schema: output } }
  const specific =
    kind === 'function' ? functionRules(options) : { strictCall: strict, shared: options.shared === true, readOnly }
  return { kind, name, version, was, dropped, compensation, onContinue, defaults, triggers, ...specific, ...formats }
}

function functionRules(options: AnyOptions): Pick<Spec, 'strict' | 'rules' | 'messageOrder' | 'settings'> {
  const { strict, rules, messageOrder } = options
  if (!isForwardOnly(options)) return { strict, rules, messageOrder }
  refuseClassicOptions(options)
  return { strict: true, rules, messageOrder, settings: encodeSettings(options) }
}

/** Returns the calls that a function can make on a target. */
function callable(target: Spec): Declaration {
  const call = (input: unknown) => {
    if (target.kind !== 'step') return invoke(target, CallKind.CHILD, input)
    if (currentBranch()) return invoke(target, CallKind.STEP, input)
    return Object.assign(callBody(target, input), { cancel() {} })
  }
  return Object.assign(Object.defineProperty(call, 'name', { value: target.name }), {
    [spec]: target,
    detach: (input: unknown) => invoke(target, CallKind.START, input),
  })
}

/** Returns the public object for a target. */
export function create(target: Spec): Declaration {
  type Options = StartOptions & { client?: Client }
  const declaration = Object.assign(callable(target), {
    options: (options: object) => callable(withOptions(target, options)),
    find: async (key: string, options?: Options) => (options?.client ?? defaultClient()).find(self, key, options),
    start: async (input: unknown, options?: Options) =>
      (options?.client ?? defaultClient()).start(self, input, options),
    run: async (input: unknown, options?: Options) => (options?.client ?? defaultClient()).run(self, input, options),
    execution: (id: string, options?: Options) => (options?.client ?? defaultClient()).execution(id, self),
  })
  const self: Startable<unknown, unknown> = declaration
  return self
}

/** Calls a step outside a function. Its schemas still apply, because they may convert the values. */
export async function callBody({ name, body, input, output }: Spec, value: unknown): Promise<unknown> {
  checkNestedCall(`the step ${name}`)
  if (!body) throw new TypeError(`the remote step ${name} can only be called by a function, or started as a job`)
  const result = await body(input.schema ? await decode(encode(value), input) : value)
  return output.schema ? decode(encode(result), output) : (result ?? null)
}
