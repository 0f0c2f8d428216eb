import { Execution_Status, type WaitExecutionResponse } from '../gen/execution_pb.js'
import { decode, encode, encodeObject, type Format } from '../payload.js'
import { Backoff, pause } from '../rpc/backoff.js'
import type { CallOptions } from '../rpc/connection.js'
import { PawlError } from '../rpc/error.js'
import type { JsonObject } from '../types.js'
import type { Client } from './client.js'
import { type Change, changes, type Chunk, chunks } from './follow.js'
import { type ExecutionInfo, executionInfo, type Status, statusName, type TaskInfo, taskInfo } from './info.js'

/** The duration of one long poll. Proxies close a connection that is silent for a minute. */
const waitMillis = 30_000

/** An execution has ended without completing. */
export class ExecutionFailed extends Error {
  override name = 'ExecutionFailed'

  constructor(
    readonly executionId: string,
    readonly status: Status,
    readonly reason: string,
  ) {
    super(`execution ${executionId}: ${status}: ${reason}`)
  }
}

export interface OperationOptions extends CallOptions {
  /** Recorded in the execution's interventions. */
  reason?: string
}

/** Returns the result of an execution that has ended, or throws ExecutionFailed. */
export function resultOf(
  id: string,
  end: { status: Execution_Status; reason: string; output: string },
  format: Format,
) {
  if (end.status !== Execution_Status.COMPLETED) throw new ExecutionFailed(id, statusName(end.status), end.reason)
  return decode(end.output, format)
}

const optional = (value: object | undefined) => (value === undefined ? '' : encodeObject(value))

/** A handle for one execution. All methods continue across failovers, and no write is applied twice. */
export class Execution<Out = JsonObject> {
  /** @internal */
  constructor(
    private readonly client: Client,
    readonly id: string,
    private readonly format: Format,
    /** The position of the latest start. A node that is behind it would report an earlier end. */
    private position = '',
    /** The start returned an existing execution with the same key. */
    readonly existing = false,
  ) {}

  /** Waits for the end, and returns the result. It throws ExecutionFailed unless the execution has completed. */
  async result(options: CallOptions = {}): Promise<Out> {
    const { execution } = await this.wait([], options)
    return resultOf(this.id, present(execution), this.format) as Out
  }

  /** Waits until the task with this reference name has ended. It returns undefined if the execution ends first. */
  async waitForTask(ref: string, options: CallOptions = {}): Promise<TaskInfo | undefined> {
    const { reached } = await this.wait([ref], options)
    return reached && taskInfo(reached)
  }

  /** Sends a signal, which a function keeps until it waits for it. In a JSON workflow, name is a WAIT task. */
  async signal(name: string, payload?: unknown, options?: CallOptions): Promise<void> {
    const output = payload === undefined ? '{}' : encode(payload, this.format.foreign)
    await this.api.signal({ executionId: this.id, ref: name, output }, options)
  }

  /** Sends a message to the PULL_WORKFLOW_MESSAGES tasks of a JSON workflow, and returns the message id. */
  async message(body: object, options?: CallOptions): Promise<string> {
    return (await this.api.pushMessage({ executionId: this.id, body: encodeObject(body) }, options)).messageId
  }

  async get(options?: CallOptions): Promise<ExecutionInfo> {
    return executionInfo(present((await this.api.get({ executionId: this.id }, options)).execution))
  }

  /** Returns the variables, which a function writes with setState. */
  async state<State = JsonObject>(options?: CallOptions): Promise<State> {
    return (await this.get(options)).variables as State
  }

  /** Iterates over all attempts of all tasks, oldest first. */
  async *tasks(options?: CallOptions): AsyncIterable<TaskInfo> {
    for (let firstSerial = 1; firstSerial > 0;) {
      const page = await this.api.get({ executionId: this.id, tasks: true, pageBySize: true, firstSerial }, options)
      yield* page.tasks.map(taskInfo)
      firstSerial = page.nextSerial
    }
  }

  /** Returns the reasons why the execution is waiting. */
  async why(options?: CallOptions): Promise<{ kind: string; ref: string; text: string }[]> {
    const { reasons } = await this.api.explain({ id: this.id }, options)
    return reasons.map(({ kind, ref, text }) => ({ kind, ref, text }))
  }

  /** Iterates over the current state, and then over each change until the execution ends. */
  watch(options: CallOptions = {}): AsyncIterable<Change> {
    return changes(this.client, this.id, this.position, options)
  }

  /** Iterates over the chunks that the steps emit, without a gap or a duplicate, until the execution ends. */
  stream<T = unknown>(options: CallOptions & { after?: number } = {}): AsyncIterable<Chunk<T>> {
    return chunks<T>(this.client, this.id, options.after ?? 0, options)
  }

  /**
   * Interrupts a function, which runs its compensations and ends as TERMINATED. force also ends a function that is
   * stalled or ignores the request.
   */
  async cancel(options: OperationOptions & { force?: boolean } = {}): Promise<void> {
    await this.api.cancel({ ...this.request(options), force: options.force }, options)
  }

  /** Runs the failed and remaining compensations of a finished execution again, and returns their number. */
  async compensate(options: OperationOptions = {}): Promise<number> {
    const { position, compensations } = await this.api.compensate(this.request(options), options)
    this.position = position
    return compensations
  }

  /** Ends the execution immediately, without compensation. */
  async terminate(options: OperationOptions & { triggerFailureWorkflow?: boolean } = {}): Promise<void> {
    await this.api.terminate(
      { ...this.request(options), triggerFailureWorkflow: options.triggerFailureWorkflow },
      options,
    )
  }

  async pause(options: OperationOptions = {}): Promise<void> {
    await this.api.pause(this.request(options), options)
  }

  async resume(options: OperationOptions = {}): Promise<void> {
    await this.api.resume(this.request(options), options)
  }

  /** Gives the failed steps of a finished execution another attempt. */
  async retry(options: OperationOptions & { resumeSubworkflows?: boolean } = {}): Promise<void> {
    this.position = (
      await this.api.retry({ ...this.request(options), resumeSubworkflows: options.resumeSubworkflows }, options)
    ).position
  }

  /** Runs a finished execution again from the start. latest selects the newest version of its definition. */
  async restart(options: OperationOptions & { latest?: boolean } = {}): Promise<void> {
    this.position = (await this.api.restart({ ...this.request(options), latest: options.latest }, options)).position
  }

  /** Runs a finished execution again from the task with the reference name in from, or else from the start. */
  async rerun(options: OperationOptions & { from?: string; taskInput?: object; input?: object } = {}): Promise<void> {
    let taskId = ''
    if (options.from !== undefined) {
      for await (const task of this.tasks(options)) if (task.ref === options.from) taskId = task.id
      if (!taskId) throw new PawlError('not_found', `execution ${this.id} has no task ${options.from}`)
    }
    const inputs = { taskInput: optional(options.taskInput), workflowInput: optional(options.input) }
    this.position = (await this.api.rerun({ ...this.request(options), taskId, ...inputs }, options)).position
  }

  /** Moves an unfinished execution to another version. The default is the highest. */
  async upgrade(options: OperationOptions & { version?: number; input?: object; output?: object } = {}): Promise<void> {
    const payloads = { input: optional(options.input), output: optional(options.output) }
    await this.api.upgrade({ ...this.request(options), version: options.version, ...payloads }, options)
  }

  /** Marks a later step of a JSON workflow as skipped. */
  async skip(ref: string, options: OperationOptions & { input?: object; output?: object } = {}): Promise<void> {
    const payloads = { input: optional(options.input), output: optional(options.output) }
    await this.api.skip({ ...this.request(options), ref, ...payloads }, options)
  }

  /** Continues a JSON workflow at a later step. */
  async jump(ref: string, options: OperationOptions & { input?: object } = {}): Promise<void> {
    await this.api.jump({ ...this.request(options), ref, input: optional(options.input) }, options)
  }

  async setVariables(variables: object, options: OperationOptions & { append?: boolean } = {}): Promise<void> {
    const request = { ...this.request(options), variables: encodeObject(variables), append: options.append }
    await this.api.setVariables(request, options)
  }

  /** Ends the delay of a stalled function, and of tasks that wait for a callback time. */
  async resetCallbacks(options: OperationOptions = {}): Promise<void> {
    await this.api.resetCallbacks(this.request(options), options)
  }

  /** Ends the retry delays of steps, and of a stalled function. Other delays continue. */
  async retryNow(options: OperationOptions = {}): Promise<void> {
    await this.api.resetCallbacks({ ...this.request(options), retriesOnly: true }, options)
  }

  /** Deletes a finished execution. force terminates it first, and tree also deletes its descendants. */
  async delete(options: CallOptions & { force?: boolean; tree?: boolean } = {}): Promise<void> {
    await this.api[options.tree ? 'deleteTree' : 'delete']({ executionId: this.id, force: options.force }, options)
  }

  private get api() {
    return this.client.api.executions
  }

  private request({ reason }: OperationOptions) {
    return { executionId: this.id, reason }
  }

  private async wait(untilRefs: string[], options: CallOptions): Promise<WaitExecutionResponse> {
    const request = { executionId: this.id, atLeast: this.position, timeoutMillis: waitMillis, untilRefs }
    for (const backoff = new Backoff(5, 1000); ; await pause(backoff.next(), options.signal)) {
      try {
        const response = await this.api.wait(request, options)
        if (response.ended || response.reached) return response
      } catch (error) {
        if (!(error instanceof PawlError && error.temporary)) throw error
      }
    }
  }
}

function present<T>(execution: T | undefined): T {
  if (!execution) throw new PawlError('not_found', 'the execution was deleted')
  return execution
}
