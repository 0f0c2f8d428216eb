// The options of the operations that repair executions and resolve parked calls.
import type { ResolveParkedRequest_Action as Action } from '../gen/task_pb.js'
import { requireFeature } from '../rpc/features.js'
import { checkKeys } from '../validation.js'
import { refuseInFunction } from './api.js'
import type { Client } from './client.js'
import type { OperationOptions } from './execution.js'

/** Options of every repair. If a confirmation is missing, the {@link PawlError} has the code `conflict` and a `plan`. */
export interface RepairOptions extends OperationOptions {
  /** The digest of the plan that the caller accepts. The repair is rejected if the plan has changed. */
  confirm?: string
  /** Rejects every unconfirmed plan that needs confirmation. By default, some of them only log a warning. */
  requireConfirmation?: boolean
  /** Moves the execution to this build, without a replay check. An upgrade then keeps the version by default. */
  build?: string
}

/** Options of {@link Execution.retry}. */
export interface RetryOptions extends RepairOptions {
  /** Retries inside failed sub-workflows instead of starting new ones. */
  resumeSubworkflows?: boolean
  /** The reference names of at most 1,000 failed calls to retry, although the function has caught their errors. */
  calls?: readonly string[]
  /** Like `calls`, but selects all failed calls of at most 100 steps. */
  steps?: readonly string[]
}

/** Options of {@link Execution.restart}. */
export interface RestartOptions extends RepairOptions {
  /** Selects the newest version of the definition. */
  latest?: boolean
}

/** Options of {@link Execution.rerun}. */
export interface RerunOptions extends RepairOptions {
  /** The reference name of the first task to run again. The default is the start. */
  from?: string
  /** Replaces the input of that task. */
  taskInput?: object
  /** Replaces the input of the execution. */
  input?: object
  /** A function's call completes with this value instead of running. */
  result?: unknown
  /** Discards the signals and requests that the deleted calls have received, instead of delivering them again. */
  discardMessages?: boolean
  /** Repeats every call that a function made after the result of `from`, including those of other batch items. */
  allLater?: boolean
}

/** Options of {@link Execution.upgrade}. */
export interface UpgradeOptions extends RepairOptions {
  /** The default is the highest version. */
  version?: number
  /** The new input of the execution. */
  input?: object
  /** The outputs of the skipped steps, by reference name. */
  output?: object
}

/** Selects the parked calls that match all filters. Either `step` or `execution` is required. */
export interface ParkedCalls extends OperationOptions {
  /** The name of the step or task type. */
  step?: string
  /** The name of the calling function. */
  definition?: string
  /** The id of the calling execution. */
  execution?: string
  /** A reference name, which requires `execution`. To complete several calls of a `step` at once, pass `'*'`. */
  call?: string
  /** Only counts the calls. */
  dryRun?: boolean
}

/** Resolves parked calls, and returns their number. */
export async function resolveParked(
  client: Client,
  action: Action,
  calls: ParkedCalls,
  answer: { result?: string; newWork?: boolean; sameAs?: string } = {},
): Promise<number> {
  refuseInFunction({ name: 'ResolveParked' })
  // A misspelled filter would select more calls.
  checkKeys(calls, ['step', 'definition', 'execution', 'call', 'dryRun', 'reason', 'signal'])
  await requireFeature(client.connection, 'repairs', calls)
  const { step, definition, execution: executionId, call: ref, dryRun, reason } = calls
  const request = { action, step, definition, executionId, ref, dryRun, reason, ...answer }
  return (await client.api.tasks.resolveParked(request, calls)).count
}

/** Returns a copy of a list option. */
export function nameList(option: string, names: readonly string[] = []): string[] {
  if (Array.isArray(names) && names.every((name) => typeof name === 'string')) return [...names]
  throw new TypeError(`${option} must be an array of strings`)
}
