// Inline steps: steps whose body is a closure in the code of a function.
import { type StepCallOptions, withOptions } from './call-options.js'
import { invoke } from './calls.js'
import { callBody, describe, optionNames, type StepOptions } from './declarations.js'
import { CallKind } from './gen/function_pb.js'
import type { Schema } from './payload.js'
import { type Closure, currentBranch, type Future } from './replay/branch.js'
import { type Declaration, register, type Spec, spec } from './spec.js'
import { callerOf } from './stack.js'
import type { InputOf, MustBeJson, OutputOf, Result } from './types.js'
import { checkKeys, validated } from './validation.js'

/** A step whose body is passed with each call. The closure returns `Returned`, and the caller gets `Out`. */
export interface InlineStep<Returned, Out = Result<Returned>> extends Declaration {
  /**
   * Runs a closure as a step. Outside a function, this is a plain call.
   *
   * @param closure - It may read the function's variables, but must not change them, because a replay skips it.
   * @param input - JSON that identifies the call for replays, policies and a declared compensation. The closure does
   * not receive it. Calls with equal inputs are matched by their order.
   * @throws {@link StepFailed} inside a function, if the step has no attempt left.
   * @throws {@link Canceled} if the execution is canceled.
   */
  (closure: () => Returned | PromiseLike<Returned>, input?: unknown): Future<Out>
  /**
   * Sets options for a call inside a function.
   *
   * @throws `TypeError` if an option is invalid.
   */
  options(options: StepCallOptions): (closure: () => Returned | PromiseLike<Returned>, input?: unknown) => Future<Out>
}

/**
 * Declares an inline step. Pawl stores its result, but not the variables that its closure reads. A worker finds the
 * closure of a queued attempt by replaying the function, so it must serve both the step and the function.
 *
 * @param name - The name under which calls are recorded. It is also the task type.
 * @throws `TypeError` if the declaration is invalid, or inside a durable function.
 * @example
 * ```ts
 * const ask = pawl.inlineStep<Answer>('ask')
 * const answer = await ask(() => llm.complete(history), { turn })
 * ```
 */
export function inlineStep<Out = unknown>(
  name: string & MustBeJson<Out>,
  options?: StepOptions & { output?: undefined },
): InlineStep<Out>
/** Infers the result type from the `output` schema, which validates and converts the result. */
export function inlineStep<O extends Schema>(
  name: string,
  options: StepOptions & { output: O },
): InlineStep<InputOf<O>, OutputOf<O>>
export function inlineStep(name: string, options: StepOptions & { output?: Schema } = {}): Declaration {
  return validated(inlineStep, `inline step ${name}`, () => {
    if (currentBranch()) throw new TypeError('declare it outside the function, before the worker starts')
    if (typeof options !== 'object') throw new TypeError('pass the closure to each call, and not to the declaration')
    checkKeys(
      options,
      optionNames.step.filter((option) => option !== 'input'),
    )
    const body = () => {
      throw new TypeError(`the inline step ${name} has no body; only a function can call it, with a closure`)
    }
    const target = { ...describe('step', name, options), inline: true, body, location: callerOf(inlineStep) }
    return register(Object.assign(bind(target), { options: (options: object) => bind(withOptions(target, options)) }))
  })
}

function bind(target: Spec): Declaration {
  const call = (closure: Closure, input: unknown = {}) => {
    if (typeof closure !== 'function') {
      throw new TypeError(`the inline step ${target.name} needs a closure, such as () => llm.complete(history)`)
    }
    if (currentBranch()) return invoke(target, CallKind.STEP, input, closure)
    return Object.assign(callBody({ ...target, body: () => closure() }, input), { cancel() {} })
  }
  return Object.assign(Object.defineProperty(call, 'name', { value: target.name }), { [spec]: target })
}
