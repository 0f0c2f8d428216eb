// Describes the stalls of forward-only executions, and the decisions that resolve them.
import { inspect } from 'node:util'
import { type Advice, adviceOf } from '../advice.js'
import { ResolveCallRequest_Action as Action, type WaitReason } from '../gen/execution_pb.js'
import { parse } from '../json.js'
import { encode, isObject } from '../payload.js'
import type { JsonObject } from '../types.js'

/**
 * A decision about one call, for {@link Execution.resolve}.
 *
 * - `{ result }` completes a waiting call without running it.
 * - `{ error }` fails a waiting call with this message, or with its last error if the message is empty.
 * - `'again'` runs a waiting call again, with its idempotency key.
 * - `'happened'` and `'not-happened'` record the outcome of a call that the function no longer waits for.
 * - `'not-happened'` also parks a failing step, and lets the function correct its arguments.
 * - `'new-work'` runs a call although an equal call before `continueWith` has had its effect.
 * - `'abandon'` ends a running attempt as if its worker were lost. A retry has the same idempotency key.
 */
export type Resolution =
  { result: unknown } | { error: string } | 'again' | 'happened' | 'not-happened' | 'new-work' | 'abandon'

/** A stall or an unknown outcome in a forward-only execution, with the operations that apply to it. */
export interface Remedy {
  /** The execution that has made the call. It may be a descendant of the requested one. */
  executionId: string
  /**
   * The reference name of a stalled call, or the id of a call with an unknown outcome. It is empty if the function's
   * own code is stalled.
   */
  call: string
  /**
   * The first argument for {@link Execution.resolve}. Unlike a reference name, it never selects the call of a later
   * round. It equals `call` if the server is too old to report it.
   */
  callId: string
  /** The name of the step or child. */
  name: string
  /** A human-readable explanation. */
  text: string
  /** The CLI commands that the text recommends, if there are any. */
  advice?: Advice[]
  /** Whether {@link Execution.retry} continues this work. */
  retry: boolean
  /** The kinds of {@link Resolution} that the call accepts. */
  actions: ('result' | 'error' | 'again' | 'happened' | 'not-happened' | 'new-work' | 'abandon')[]
  /** The idempotency key of a step. */
  idempotencyKey: string
  /** The last error, with its `type`, `message` and `stack` if they are known. */
  error: JsonObject
}

const actions = new Map<Remedy['actions'][number], Action>([
  ['result', Action.RESULT],
  ['error', Action.ERROR],
  ['again', Action.AGAIN],
  ['happened', Action.HAPPENED],
  ['not-happened', Action.NOT_HAPPENED],
  ['new-work', Action.NEW_WORK],
  ['abandon', Action.ABANDON],
])

export function remedyOf(reason: WaitReason): Remedy | undefined {
  const { remedy, text } = reason
  if (!remedy) return undefined
  const { executionId, call, name, retry, idempotencyKey } = remedy
  const allowed = [...actions].flatMap(([key, action]) => (remedy.actions.includes(action) ? key : []))
  const error = parse(remedy.error || '{}') as JsonObject
  const callId = remedy.callId || call
  return { executionId, call, callId, name, text, ...adviceIn(reason), retry, actions: allowed, idempotencyKey, error }
}

/** Returns the member `advice` for a wait reason, or no member if the reason recommends no command. */
export function adviceIn({ advice }: WaitReason): { advice?: Advice[] } {
  return advice.length > 0 ? { advice: advice.map(adviceOf) } : {}
}

/** Validates a resolution, and returns its request fields. */
export function encodeResolution(resolution: Resolution): { action: Action; result?: string; error?: string } {
  if (typeof resolution === 'string') {
    const action = actions.get(resolution)
    if (action && action !== Action.RESULT && action !== Action.ERROR) return { action }
  } else if (isObject(resolution) && Object.keys(resolution).length === 1) {
    if ('result' in resolution) return { action: Action.RESULT, result: encode(resolution.result) }
    if (typeof resolution.error === 'string') return { action: Action.ERROR, error: resolution.error }
  }
  throw new TypeError(
    `the resolution is ${inspect(resolution, { depth: -1 })}, but must be { result }, { error } with a message, ` +
      "'again', 'happened', 'not-happened', 'new-work' or 'abandon'",
  )
}
