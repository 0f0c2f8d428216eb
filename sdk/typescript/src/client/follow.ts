// Server streams that continue across failovers.
import type { GoElsewhere } from '../gen/common_pb.js'
import type { ExecutionChange, WatchExecutionResponse } from '../gen/execution_pb.js'
import { parse } from '../json.js'
import { Backoff, pause } from '../rpc/backoff.js'
import type { CallOptions } from '../rpc/connection.js'
import { PawlError } from '../rpc/error.js'
import type { Client } from './client.js'
import { type Status, statusName, type TaskStatus, taskStatusName, toDate } from './info.js'

/** One value in the stream of an execution. */
export interface Chunk<T = unknown> {
  /** The position in the stream, from 1. Pass it as after to continue with the next chunk. */
  cursor: number
  /** The id of the task that emitted the chunk. */
  taskId: string
  /** The reference name of that task. */
  ref: string
  /** The attempt that emitted the chunk. */
  attempt: number
  /** The first chunk of one run of a step. Earlier chunks with the same ref come from a run that failed. */
  first: boolean
  /** The number of chunks just before this one that were deleted before they were read. */
  missed: number
  /** The time at which the chunk was stored. */
  time: Date | undefined
  /** The emitted value. */
  data: T
}

/** One event in a watched execution. */
export interface Change {
  /** A stable name such as task_completed, or "state" for the state at the start and after missed changes. */
  kind: string
  /** The time of the change. */
  time?: Date | undefined
  /** The execution's status, if it changed. */
  status?: Status | undefined
  /** The task that changed, if any. */
  task?: { id: string; ref: string; status: TaskStatus; attempt: number } | undefined
  /** The recorded reason, or an empty string. */
  reason: string
}

export async function* chunks<T>(client: Client, executionId: string, after: number, options: CallOptions) {
  const open = () => client.api.executions.stream({ executionId, after: BigInt(after) }, options)
  for await (const message of reconnecting(client, open, options)) {
    for (const { cursor, taskId, ref, attempt, first, missed, time, data } of message.chunks) {
      after = Number(cursor)
      const position = { cursor: after, missed: Number(missed), time: toDate(time) }
      yield { ...position, taskId, ref, attempt, first, data: parse(data) as T } satisfies Chunk<T>
    }
    if (message.status === 'DELETED') throw new PawlError('not_found', `execution ${executionId} was deleted`)
  }
}

export async function* changes(client: Client, executionId: string, atLeast: string, options: CallOptions) {
  const open = () => client.api.executions.watch({ executionId, atLeast }, options)
  const seen = new Map<string, number>()
  for await (const message of reconnecting(client, open, options)) {
    atLeast = message.position || atLeast
    yield* news(message, seen)
  }
}

/** Yields the execution now, and whenever its state may have changed. A watch does not carry the values. */
export async function* stateVersions(client: Client, executionId: string, atLeast: string, options: CallOptions) {
  const read = async () => {
    for (const backoff = new Backoff(); ; await pause(backoff.next(), options.signal)) {
      const response = await client.api.executions.get({ executionId }, options).catch(ignoreTemporary)
      if (response?.execution) return response.execution
    }
  }
  const first = await read()
  yield first
  // The steps of a function are skipped, so that a large batch does not cause a read for each result.
  const mayChangeState = ({ taskId, kind, ref }: ExecutionChange) =>
    !taskId || (kind === 'task_completed' && (!first.function || ref.startsWith('state')))
  const open = () => client.api.executions.watch({ executionId, atLeast }, options)
  for (;;) {
    for await (const { ended, execution, changes } of reconnecting(client, open, options)) {
      if (ended || execution || changes.some(mayChangeState)) yield await read()
    }
    // The caller is still waiting, so a repair has reopened the execution after the end of the watch.
  }
}

/** Throws an error again, unless the same request may succeed later. */
export function ignoreTemporary(error: unknown): undefined {
  if (!(error instanceof PawlError && error.temporary)) throw error
}

/** Yields the changes in a message. seen holds the last status of each task, and of the execution under "". */
function* news(message: WatchExecutionResponse, seen: Map<string, number>): Generator<Change> {
  const { execution, tasks, changes, ended } = message
  const differs = (id: string, status: number) => seen.get(id) !== status && seen.set(id, status)
  if (execution && changes.length === 0 && differs('', execution.status)) {
    yield { kind: 'state', status: statusName(execution.status), reason: execution.reason }
  }
  for (const { id, ref, status, retry, reason } of tasks) {
    if (!differs(id, status)) continue
    yield { kind: 'state', task: { id, ref, status: taskStatusName(status), attempt: retry + 1 }, reason }
  }
  for (const { kind, time, status, taskId: id, ref, taskStatus, retry, reason } of changes) {
    if (status) seen.set('', status)
    if (id) seen.set(id, taskStatus)
    const task = id ? { id, ref, status: taskStatusName(taskStatus), attempt: retry + 1 } : undefined
    yield { kind, time: toDate(time), status: status ? statusName(status) : undefined, task, reason }
  }
  if (ended && !execution && changes.length === 0) yield { kind: 'execution_deleted', reason: '' }
}

/** Opens streams until one has a final message, or an error that a retry cannot fix. */
async function* reconnecting<M extends { ended: boolean; goElsewhere?: GoElsewhere | undefined }>(
  { connection }: Client,
  open: () => AsyncIterable<M>,
  { signal }: CallOptions,
): AsyncGenerator<M> {
  const backoff = new Backoff()
  for (let heardAt = performance.now(); ; await pause(backoff.next(), signal)) {
    const authorization = connection.credentials.authorization()
    try {
      for await (const message of open()) {
        backoff.reset()
        heardAt = performance.now()
        yield message
        if (message.ended) return
        if (message.goElsewhere) break
      }
    } catch (error) {
      if (!(error instanceof PawlError)) throw error
      if (error.temporary) connection.noteOutage(heardAt, error)
      else if (error.code !== 'unauthenticated' || !connection.renewed(authorization)) throw error
    }
  }
}
