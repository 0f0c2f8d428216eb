// The options that a function sets on one call.
import { inspect } from 'node:util'
import { type Duration, toMillis } from './duration.js'
import { NewCall_KeyConflict as KeyConflict } from './gen/function_pb.js'
import type { Future } from './replay/branch.js'
import { type Declaration, type Spec, spec } from './spec.js'
import { checkChoice, checkKeys } from './validation.js'

/** A step, task, function, method or addressed request that a function can call. */
export interface Callable<In, Out> extends Declaration {
  /** Makes the call, and returns its result. */
  (input: In): Future<Out>
}

/** Options for every call that has an effect. */
export interface EffectOptions {
  /**
   * With `'raise'`, the call throws {@link StepFailed} when it has no attempt left, by default after five retries.
   * Otherwise a forward-only function waits for a fix or an operator, unless the error is {@link Terminal}.
   * A recorded call keeps its choice. Classic functions ignore the option.
   */
  onError?: 'raise'
}

/** Options for a call of a step or a task. */
export interface StepCallOptions extends EffectOptions {
  /** Only workers with this `stepDomain` or `domain` run the call, its retries and its declared compensation. */
  domain?: string
  /**
   * Identifies the work among the calls of this step in one execution. Calls with the same key share an idempotency
   * key and a compensation, and need equal arguments. If one has completed, the next gets its result without running.
   */
  key?: string
  /** Overrides the `strict` option of the step and of the calling function. */
  strict?: boolean
}

/** Options for a call of a function, a workflow, a method or a request. */
export interface ChildOptions<In> extends EffectOptions {
  /** An execution key. By default, the call joins an execution that has this key, and never cancels it. */
  key?: string
  /**
   * The behaviour if the key is in use. `'return-existing'`, the default, joins that execution. `'fail'` throws
   * {@link StepFailed} with the type `AlreadyExists`. `'fail-if-running'` starts a new execution if that one has ended.
   */
  ifExists?: 'return-existing' | 'fail' | 'fail-if-running'
  /**
   * Stalls the caller if the arguments differ from those of the recorded call, or of the execution that it would join.
   * The default is the `strict` option of the calling function.
   */
  strict?: boolean
  /** Creates the execution now, and begins it after this delay. */
  delay?: Duration
  /**
   * The function, or the method of the same entity, that undoes the call. It gets the same input. It runs if the call
   * has completed and the caller fails, times out or is canceled. Requests, detached calls and calls with a `key`
   * cannot have one.
   */
  compensation?: Callable<In, unknown> | Callable<void, unknown>
}

const conflicts = {
  'return-existing': KeyConflict.JOIN,
  fail: KeyConflict.FAIL,
  'fail-if-running': KeyConflict.FAIL_IF_RUNNING,
}

/** Validates the options of a call, and returns a copy of the target that has them. */
export function withOptions(target: Spec, options: StepCallOptions & ChildOptions<never>): Spec {
  const isStep = target.kind === 'step' || target.kind === 'task'
  const specific = isStep ? ['domain', 'key'] : ['key', 'delay', 'compensation', 'ifExists']
  checkKeys(options, [...specific, 'strict', 'onError'])
  if (raisesErrors(target.name, options)) target = { ...target, raiseErrors: true }
  const { domain, key, delay, compensation, ifExists, strict: strictCall = target.strictCall } = options
  checkChoice(`${target.name}: strict`, options.strict, [true, false])
  checkChoice(`${target.name}: ifExists`, ifExists, Object.keys(conflicts))
  if (ifExists && !key) throw new TypeError(`${target.name}: ifExists needs a key`)
  for (const [name, value] of Object.entries({ domain, key })) {
    if (value === undefined || (typeof value === 'string' && value)) continue
    const advice = name === 'domain' ? "; check the worker's stepDomain option" : ''
    throw new TypeError(`${target.name}: ${name} is ${inspect(value)}, but must be a non-empty string${advice}`)
  }
  if (isStep) return { ...target, domain, key, strictCall }
  if (key && compensation) {
    throw new TypeError(
      `${target.name}: key cannot be combined with a compensation, because another call with this key would get the ` +
        'result of work that was undone; give the key to the calling function instead',
    )
  }
  if (compensation !== undefined) checkCompensation(target, compensation?.[spec])
  const conflict = ifExists && conflicts[ifExists]
  return { ...target, key, conflict, strictCall, delayMillis: toMillis(delay ?? 0), compensation: compensation?.[spec] }
}

/** Validates the option onError, and reports whether it is set. */
export function raisesErrors(name: string, { onError }: EffectOptions): boolean {
  checkChoice(`${name}: onError`, onError, ['raise'])
  return onError === 'raise'
}

/** Throws if a compensation has the option onError. */
export function checkNoOnError({ name, raiseErrors }: Spec): void {
  if (raiseErrors)
    throw new TypeError(`${name} is used as a compensation, so no code can catch its error; remove onError`)
}

function checkCompensation({ name, entity, address, requestTo }: Spec, undo: Spec | undefined): void {
  const refuse = (problem: string) => new TypeError(`${name}: ${problem}; use pawl.compensate for other cases`)
  if (requestTo) throw refuse('a request cannot declare a compensation')
  const isChild = (undo?.kind === 'function' || undo?.kind === 'workflow') && !undo.methods
  if (!isChild || undo.entity?.type !== entity?.type || undo.address?.scope !== address?.scope) {
    throw refuse(`compensation must be ${entity ? 'a method of the same entity and key' : 'a function or a workflow'}`)
  }
  checkNoChildOptions(undo)
}

/** Throws if a compensation is an inline step. */
export function checkNotInline({ name, inline }: Spec): void {
  if (!inline) return
  throw new TypeError(
    `the inline step ${name} cannot be a compensation, which runs without the function's code; use pawl.step`,
  )
}

/** Throws if a compensation has options that the server would not apply. */
export function checkNoChildOptions(target: Spec): void {
  const { kind, name, key, delayMillis, compensation } = target
  checkNoOnError(target)
  if (key || delayMillis || (compensation && kind !== 'step')) {
    throw new TypeError(`${name} is used as a compensation, so it cannot have the options key, delay or compensation`)
  }
}
