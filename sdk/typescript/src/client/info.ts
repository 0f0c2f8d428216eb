// Descriptions of executions and tasks with parsed payloads, dates and named statuses.
import { type Timestamp, timestampDate } from '@bufbuild/protobuf/wkt'
import { UncertainCall_Kind } from '../gen/call_pb.js'
import { type Execution, Execution_Status } from '../gen/execution_pb.js'
import { type Task, Task_Status } from '../gen/task_pb.js'
import { parse } from '../json.js'
import type { JsonObject } from '../types.js'

/** The status of an execution, such as `'RUNNING'` or `'COMPLETED'`. */
export type Status = Exclude<keyof typeof Execution_Status, 'STATUS_UNSPECIFIED'>
/** The status of one attempt of a task. */
export type TaskStatus = Exclude<keyof typeof Task_Status, 'STATUS_UNSPECIFIED'>

/** Describes an execution at one point in time. */
export interface ExecutionInfo {
  /** The execution id. */
  id: string
  /** The name of the function or workflow. */
  definition: string
  /** The version of the function or workflow. */
  version: number
  /** The current status. */
  status: Status
  /** Why the execution failed or was terminated. */
  reason: string
  /** The execution key of the start, or an empty string. */
  key: string
  /** The correlation id of the start, or an empty string. */
  correlation: string
  /** The build that the execution is pinned to, if it has one. */
  build?: string
  /** The named application that runs the function. It is absent until one of its workers has received the function. */
  application?: string
  /**
   * Up to 100 remote calls that are not undone, although the owner of the step declares a compensation. It is absent if
   * there are none, and until the execution is canceled, compensates or has ended without success.
   */
  missingCompensations?: MissingCompensation[]
  /** True for a forward-only execution, and otherwise absent. */
  forwardOnly?: boolean
  /** True if a cancellation has ended the execution, and no compensation has failed or remains. Otherwise absent. */
  canceled?: boolean
  /**
   * The number of cancellations after which a forward-only function has made an unshielded call, returned or continued.
   * It is absent if there are none.
   */
  caughtCancellations?: number
  /** The code of the function, or of one of its steps, cannot continue until it is fixed. */
  stalled: boolean
  /** The error that stalls the execution, or an empty string. */
  stallReason: string
  /** The number of compensations that have failed permanently or did not run. */
  failedCompensations: number
  /** The reference names of the first 100 calls whose result a replay has used for other arguments. */
  changedArguments: string[]
  /** The number of parked calls. An execution with such a call is also stalled. */
  parkedCalls: number
  /** The number of calls that may have had their effect, although the function has received no result. */
  unknownOutcomes: number
  /** The number of calls without a key that got the idempotency key of an earlier, equal call. */
  assumedRetries: number
  /** The number of calls that have joined an execution with another input. */
  differentInputs: number
  /** The newest 100 uncertain calls of all kinds. The list is empty in search results. */
  uncertainCalls: UncertainCall[]
  /** The request context. It is empty in search results. */
  context: Record<string, string>
  /** The start time. */
  created: Date | undefined
  /** The end time. It is undefined while the execution is open. */
  ended: Date | undefined
  /** The stored input. It is empty in search results. */
  input: JsonObject
  /** The stored output. It is empty in search results. */
  output: JsonObject
  /** The variables, which a function writes with `setState`. They are empty in search results. */
  variables: JsonObject
}

/** A remote call that has no compensation, although the owner of its step declares one. */
export interface MissingCompensation {
  /** The reference name of the call. */
  ref: string
  /** The name of the remote step. */
  step: string
  /** The name of the owner's compensation, which Pawl does not run for this call. */
  compensation: string
}

/** A call whose effect a person should check. */
export interface UncertainCall {
  /** The reason, such as `UNKNOWN_OUTCOME` or `IGNORED_REPEAT`. See the counts in {@link ExecutionInfo}. */
  kind: Exclude<keyof typeof UncertainCall_Kind, 'KIND_UNSPECIFIED'>
  /** The reference name of the call. */
  ref: string
  /** The name of the step, task type or child. */
  name: string
  /** The id of the call's task. The task no longer exists after a restart or `continueWith`. */
  taskId: string
  /** The idempotency key that the call has used. */
  idempotencyKey: string
}

/** One attempt of a call or of a workflow's step. */
export interface TaskInfo {
  /** The task id. Each attempt has its own. */
  id: string
  /** The reference name, such as `charge__2`. All attempts of a call share it. */
  ref: string
  /** The name of the step or task type. */
  name: string
  /** The task kind, such as SIMPLE or WAIT. */
  kind: string
  /** The current status. */
  status: TaskStatus
  /** The number of the attempt, from 1. */
  attempt: number
  /** The failure reason, or an empty string. */
  reason: string
  /** The call waits for {@link Client.resumeParked}. */
  parked: boolean
  /** For a possible repeat, the reference name of the earlier call. See {@link Client.resumeAsNewWork}. */
  mayRepeat: string
  /** The name of the worker that received the task. */
  worker: string
  /** The stored input. */
  input: JsonObject
  /** The stored output. For a failed step, `error` has the type, message, data and stack trace. */
  output: JsonObject
}

export const statusName = (status: Execution_Status) => Execution_Status[status] as Status
export const taskStatusName = (status: Task_Status) => Task_Status[status] as TaskStatus
export const toDate = (time: Timestamp | undefined) => time && timestampDate(time)
const toObject = (text: string) => parse(text || '{}') as JsonObject

export function executionInfo(e: Execution): ExecutionInfo {
  const { id, definition, version, reason, key, correlation } = e
  const { stalled, stallReason, failedCompensations, changedArguments, parkedCalls } = e
  const health = { stalled, stallReason, failedCompensations, changedArguments, parkedCalls }
  const payloads = { input: toObject(e.input), output: toObject(e.output), variables: toObject(e.variables) }
  const { unknownOutcomes, assumedRetries, differentInputs } = e
  const uncertainCalls = e.uncertainCalls.map(({ kind, ref, name, taskId, idempotencyKey }) => {
    return { kind: UncertainCall_Kind[kind] as UncertainCall['kind'], ref, name, taskId, idempotencyKey }
  })
  const missingCompensations = e.missingCompensations.map(({ ref, step, compensation }) => ({
    ref,
    step,
    compensation,
  }))
  const times = { created: toDate(e.created), ended: toDate(e.ended) }
  return {
    id,
    definition,
    version,
    status: statusName(e.status),
    reason,
    key,
    correlation,
    ...(e.build && { build: e.build }),
    ...(e.application && { application: e.application }),
    ...(missingCompensations.length > 0 && { missingCompensations }),
    ...(e.forwardOnly && { forwardOnly: true }),
    ...(e.canceled && { canceled: true }),
    ...(e.caughtCancellations > 0 && { caughtCancellations: e.caughtCancellations }),
    context: e.context,
    ...health,
    ...{ unknownOutcomes, assumedRetries, differentInputs, uncertainCalls },
    ...times,
    ...payloads,
  }
}

export function taskInfo(t: Task): TaskInfo {
  const { id, ref, name, kind, reason, worker, parked, mayRepeat } = t
  const payloads = { input: toObject(t.input), output: toObject(t.output) }
  return {
    id,
    ref,
    name,
    kind,
    status: taskStatusName(t.status),
    attempt: t.retry + 1,
    reason,
    worker,
    parked,
    mayRepeat,
    ...payloads,
  }
}
