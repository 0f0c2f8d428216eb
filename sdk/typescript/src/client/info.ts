// Descriptions of executions and tasks with parsed payloads, dates and named statuses.
import { type Timestamp, timestampDate } from '@bufbuild/protobuf/wkt'
import { type Execution, Execution_Status } from '../gen/execution_pb.js'
import { type Task, Task_Status } from '../gen/task_pb.js'
import { parse } from '../json.js'
import type { JsonObject } from '../types.js'

export type Status = Exclude<keyof typeof Execution_Status, 'STATUS_UNSPECIFIED'>
export type TaskStatus = Exclude<keyof typeof Task_Status, 'STATUS_UNSPECIFIED'>

export interface ExecutionInfo {
  id: string
  definition: string
  version: number
  status: Status
  /** Why the execution failed or was terminated. */
  reason: string
  key: string
  correlation: string
  /** The code of the function, or of one of its steps, cannot continue until it is fixed. */
  stalled: boolean
  stallReason: string
  /** The number of compensations that have failed permanently or did not run. */
  failedCompensations: number
  /** The reference names of the first 100 calls whose result a replay has used for other arguments. */
  changedArguments: string[]
  created: Date | undefined
  ended: Date | undefined
  /** The stored objects. They are empty in search results. */
  input: JsonObject
  output: JsonObject
  variables: JsonObject
}

/** One attempt of a call or of a workflow's step. */
export interface TaskInfo {
  id: string
  ref: string
  name: string
  kind: string
  status: TaskStatus
  /** The number of the attempt, from 1. */
  attempt: number
  reason: string
  worker: string
  input: JsonObject
  output: JsonObject
}

export const statusName = (status: Execution_Status) => Execution_Status[status] as Status
export const taskStatusName = (status: Task_Status) => Task_Status[status] as TaskStatus
export const toDate = (time: Timestamp | undefined) => time && timestampDate(time)
const toObject = (text: string) => parse(text || '{}') as JsonObject

export function executionInfo(e: Execution): ExecutionInfo {
  const { id, definition, version, reason, key, correlation } = e
  const { stalled, stallReason, failedCompensations, changedArguments } = e
  const health = { stalled, stallReason, failedCompensations, changedArguments }
  const payloads = { input: toObject(e.input), output: toObject(e.output), variables: toObject(e.variables) }
  const times = { created: toDate(e.created), ended: toDate(e.ended) }
  return {
    id,
    definition,
    version,
    status: statusName(e.status),
    reason,
    key,
    correlation,
    ...health,
    ...times,
    ...payloads,
  }
}

export function taskInfo(t: Task): TaskInfo {
  const { id, ref, name, kind, reason, worker } = t
  const payloads = { input: toObject(t.input), output: toObject(t.output) }
  return { id, ref, name, kind, status: taskStatusName(t.status), attempt: t.retry + 1, reason, worker, ...payloads }
}
