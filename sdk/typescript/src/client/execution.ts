import { writeFile } from 'node:fs/promises'
import type { Advice } from '../advice.js'
import { parseError } from '../errors.js'
import { Execution_Status, type RetryExecutionResponse, type WaitExecutionResponse } from '../gen/execution_pb.js'
import { warnOfIgnoredInput } from '../log.js'
import { decode, encode, encodeObject, type Format } from '../payload.js'
import { type RemainingEffect, remainingEffectsIn } from '../entity/remaining-effects.js'
import { type RepairPlan, repairPlan } from '../repair-plan.js'
import { Backoff, pause } from '../rpc/backoff.js'
import type { CallOptions } from '../rpc/connection.js'
import { PawlError } from '../rpc/error.js'
import { requireFeature } from '../rpc/features.js'
import { withNamespaceFlag } from '../rpc/namespace.js'
import type { Signal } from '../signal.js'
import type { JsonObject } from '../types.js'
import { checkKeys } from '../validation.js'
import { refuseInFunction } from './api.js'
import type { Client } from './client.js'
import { type RemainingCompensation, remainingCompensation, selectionOf } from './compensations.js'
import { type Change, changes, type Chunk, chunks, ignoreTemporary, stateVersions } from './follow.js'
import { type ExecutionInfo, executionInfo, type Status, statusName, type TaskInfo, taskInfo } from './info.js'
import { adviceIn, encodeResolution, type Remedy, remedyOf, type Resolution } from './remedies.js'
import { nameList, type RerunOptions, type RestartOptions, type RetryOptions, type UpgradeOptions } from './repairs.js'
import { withStall } from './stall.js'

/** The duration of one long poll. Proxies close a connection that is silent for a minute. */
const waitMillis = 30_000

/** An execution has ended without completing. */
export class ExecutionFailed extends Error {
  override name = 'ExecutionFailed'
  /** The type of the error or rejection, such as `BadRequest`. It is `Error` if the execution has recorded none. */
  readonly type: string
  /** The message of the error or rejection. It equals `reason` if the execution has recorded none. */
  readonly errorMessage: string
  /** The JSON details of the error or rejection, if it has any. */
  readonly data: unknown
  /** The effects of the unsuccessful entity methods among the execution and its descendants. */
  readonly remainingEffects: RemainingEffect[]

  constructor(
    /** The id of the execution. */
    readonly executionId: string,
    /** The final status: FAILED, TIMED_OUT or TERMINATED. */
    readonly status: Status,
    /** The recorded reason. */
    readonly reason: string,
    /** The stored output of the execution, as JSON. */
    output = '',
  ) {
    const effects = remainingEffectsIn(output)
    const refs = effects.map(({ ref }) => ref).join(', ')
    super(`execution ${executionId}: ${status}: ${reason}${refs && ` (remaining effects: ${refs})`}`)
    this.remainingEffects = effects
    const { type, message, data } = parseError(output, reason)
    this.type = type
    this.errorMessage = message
    this.data = data
  }
}

/** Options of {@link Execution.signal}. */
export interface SignalOptions extends CallOptions {
  /** A deduplication key. The execution ignores a signal with the same name and key. It remembers 1,000 keys. */
  key?: string
}

/** Options of an operation that changes an execution. */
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
  if (end.status !== Execution_Status.COMPLETED)
    throw new ExecutionFailed(id, statusName(end.status), end.reason, end.output)
  return decode(end.output, format)
}

type RepairResponse = Pick<RetryExecutionResponse, 'position' | 'warning' | 'plan'>

const optional = (value: object | undefined) => (value === undefined ? '' : encodeObject(value))

/**
 * A handle for one execution. All methods continue across failovers, and no write is applied twice. Methods throw
 * {@link PawlError} with the code `not_found` if the execution does not exist. All flags are false by default.
 */
export class Execution<Out = JsonObject> {
  /** @internal */
  constructor(
    private readonly client: Client,
    /** The execution id. */
    readonly id: string,
    private readonly format: Format,
    /** The position of the latest start. A node that is behind it would report an earlier end. */
    private position = '',
    /** The start returned an existing execution with the same key. */
    readonly existing = false,
  ) {}

  /**
   * Waits until the execution ends, and returns its result.
   *
   * @param options - By default, the wait has no limit. Pass `AbortSignal.timeout(ms)` as `signal` to set one.
   * @throws `DOMException` with the name `TimeoutError` after that timeout. If the execution is stalled, the message
   * gives the reason, and the error has the properties stallReason and executionId.
   * @throws {@link ExecutionFailed} if the execution fails, times out or is terminated.
   * @throws {@link PayloadError} if the result does not match the output schema.
   */
  async result(options: CallOptions = {}): Promise<Out> {
    const { execution } = await this.wait([], options)
    return resultOf(this.id, present(execution), this.format) as Out
  }

  /**
   * Waits until the task with this reference name has ended. It returns undefined if the execution ends first.
   *
   * @param ref - The reference name, such as `charge` or `charge__2`.
   */
  async waitForTask(ref: string, options: CallOptions = {}): Promise<TaskInfo | undefined> {
    const { reached } = await this.wait([ref], options)
    return reached && taskInfo(reached)
  }

  /**
   * Sends a signal. A function keeps it until it waits for it.
   *
   * @param name - The name of the signal, or the reference name of a WAIT task in a JSON workflow.
   * @param payload - Any JSON value. The default is an empty object.
   * @throws {@link PawlError} if the execution has ended, or with the code `exhausted` if it has too many unread
   * signals.
   */
  signal(name: string, payload?: unknown, options?: SignalOptions): Promise<void>
  /**
   * Sends a typed signal.
   *
   * @throws {@link PayloadError} if the payload does not match the signal's schema. Nothing is sent.
   */
  signal<In>(signal: Signal<In, unknown>, payload: NoInfer<In>, options?: SignalOptions): Promise<void>
  /** Sends a typed signal that has no payload. */
  signal(signal: Signal<void, unknown>): Promise<void>
  async signal(signal: string | Signal<unknown>, payload?: unknown, options?: SignalOptions): Promise<void> {
    refuseInFunction({ name: 'Signal' })
    const key = options?.key
    const typed = typeof signal !== 'string'
    const output = payload === undefined && !typed ? '{}' : encode(payload, !typed && this.format.foreign)
    if (typed && signal.schema) await decode(output, signal)
    if (key) await requireFeature(this.client.connection, 'interaction', options)
    const request = { executionId: this.id, ref: typed ? signal.name : signal, output, key }
    if ((await this.api.signal(request, options)).differentInput) warnOfIgnoredInput(this.client.logger, this.id)
  }

  /**
   * Sends a message to the PULL_WORKFLOW_MESSAGES tasks of a JSON workflow, and returns the message id.
   *
   * @param body - A JSON object.
   * @throws {@link PawlError} with the code `conflict` if the execution has ended, or `exhausted` if it has too many
   * unread messages.
   */
  async message(body: object, options?: CallOptions): Promise<string> {
    return (await this.api.pushMessage({ executionId: this.id, body: encodeObject(body) }, options)).messageId
  }

  /** Returns the current status, input, output and variables. */
  async get(options?: CallOptions): Promise<ExecutionInfo> {
    return executionInfo(present((await this.api.get({ executionId: this.id }, options)).execution))
  }

  /** Returns the variables, which a function writes with setState. */
  async state<State = JsonObject>(options?: CallOptions): Promise<State> {
    return (await this.get(options)).variables as State
  }

  /**
   * Waits until a state value is set and is not null, and returns it. It returns an existing value at once. The wait
   * continues across `continueWith`, which keeps the state. It can miss a value that the function overwrites soon
   * afterwards.
   *
   * @param name - The name of the value in `setState`.
   * @param options - `signal` sets a timeout, whose error reports a stall as in {@link Execution.result}.
   * @throws {@link ExecutionFailed} if the execution fails, times out or is terminated without the value.
   * @throws {@link PawlError} with the code `conflict` if the execution completes without the value.
   */
  async waitForState<Value = unknown>(name: string, options: CallOptions = {}): Promise<Value> {
    if (typeof name !== 'string') throw new TypeError('waitForState needs the name of a state value')
    checkKeys(options, ['signal'])
    try {
      for await (const execution of stateVersions(this.client, this.id, this.position, options)) {
        const { variables, status } = executionInfo(execution)
        if (Object.hasOwn(variables, name) && variables[name] !== null) return variables[name] as Value
        if (status === 'COMPLETED') break
        if (execution.ended) throw new ExecutionFailed(this.id, status, execution.reason, execution.output)
      }
    } catch (error) {
      throw await withStall(this.client, this.id, error)
    }
    throw new PawlError('conflict', `execution ${this.id} has completed without the state value '${name}'`)
  }

  /** Iterates over all attempts of all tasks, oldest first. */
  async *tasks(options?: CallOptions): AsyncIterable<TaskInfo> {
    for (let firstSerial = 1; firstSerial > 0;) {
      const page = await this.api.get({ executionId: this.id, tasks: true, pageBySize: true, firstSerial }, options)
      yield* page.tasks.map(taskInfo)
      firstSerial = page.nextSerial
    }
  }

  /**
   * Downloads a recording of the open or finished execution, for {@link replay}. Masked values stay masked.
   *
   * @param options - `children` includes the descendants. `file` also saves the recording, readable only by its owner.
   * @returns The recording as UTF-8 JSON.
   */
  async record(options: CallOptions & { file?: string | URL; children?: boolean } = {}): Promise<Uint8Array> {
    refuseInFunction({ name: 'Record' })
    if (typeof options !== 'object') throw new TypeError("record needs options, such as { file: 'run.json' }")
    const path = `/recordings/${encodeURIComponent(this.id)}${options.children ? '?children=true' : ''}`
    const recording = await this.client.connection.download(path, options)
    if (options.file !== undefined) await writeFile(options.file, recording, { mode: 0o600 })
    return recording
  }

  /**
   * Returns the reasons why the execution is waiting. The stalls of a forward-only execution have a `remedy`, and
   * `advice` has the CLI commands that a text recommends.
   */
  async why(
    options?: CallOptions,
  ): Promise<{ kind: string; ref: string; text: string; remedy?: Remedy; advice?: Advice[] }[]> {
    const { reasons } = await this.api.explain({ id: this.id }, options)
    return reasons.map((reason) => {
      const { kind, ref, text, remedy } = reason
      return { kind, ref, text, ...(remedy && { remedy: remedyOf(reason) }), ...adviceIn(reason) }
    })
  }

  /** Iterates over the current state, and then over each change until the execution ends. */
  watch(options: CallOptions = {}): AsyncIterable<Change> {
    return changes(this.client, this.id, this.position, options)
  }

  /**
   * Iterates over the chunks that the steps emit, without a gap or a duplicate, until the execution ends.
   *
   * @param options - `after` is the cursor of the last chunk that was read. The default starts at the first chunk.
   */
  stream<T = unknown>(options: CallOptions & { after?: number } = {}): AsyncIterable<Chunk<T>> {
    return chunks<T>(this.client, this.id, options.after ?? 0, options)
  }

  /**
   * Requests a graceful cancellation. The execution runs its compensations and ends as TERMINATED, unless its code
   * catches the cancellation and continues.
   *
   * @param options - With `final`, the execution and its descendants can make only shielded calls, and compensate even
   * if they return. `force` also ends a function that is stalled or ignores the request, but skips its clean-up code.
   * @throws {@link PawlError} with the code `conflict` if the execution has ended in another way, or `unimplemented` if
   * the cluster does not support `final`.
   */
  async cancel(options: OperationOptions & { final?: boolean; force?: boolean } = {}): Promise<void> {
    const { final, force } = options
    if (final) {
      refuseInFunction({ name: 'Cancel' })
      await requireFeature(this.client.connection, 'cancel_final', options)
    }
    await this.api.cancel({ ...this.request(options), final, force }, options)
  }

  /** Returns the first 1,000 compensations that have failed or did not run. */
  async compensations(options: CallOptions = {}): Promise<RemainingCompensation[]> {
    const { compensations } = await this.api.get({ executionId: this.id, compensations: true }, options)
    return compensations.map(remainingCompensation)
  }

  /**
   * Runs or dismisses compensations that have failed or did not run, and returns the number that will run. Name them
   * by the numbers that {@link Execution.compensations} returns. All others stay listed. Without `run` and `dismiss`,
   * all compensations run, even if their work is still valid.
   *
   * @param options - `run` lists the compensations to run, which needs a finished execution. A failed one keeps its
   * idempotency key. `dismiss` lists those to delete permanently, without running them.
   * `build` runs the compensations on that build, instead of the execution's build.
   * `discardEarlierRounds` permanently deletes the compensations from before `continueWith` or a rerun with new input,
   * and runs the others. It is refused if one is in doubt, so prefer `run` and `dismiss`.
   * @throws TypeError if `run` and `dismiss` name no compensation, or are combined with `discardEarlierRounds`.
   * @throws {@link PawlError} with the code `conflict` if the execution is running or has no such compensation.
   */
  async compensate(
    options: OperationOptions & {
      run?: readonly number[]
      dismiss?: readonly number[]
      build?: string
      discardEarlierRounds?: boolean
    } = {},
  ): Promise<number> {
    refuseInFunction({ name: 'Compensate' })
    const selection = selectionOf(options)
    const { build, discardEarlierRounds } = options
    if (build) await requireFeature(this.client.connection, 'builds', options)
    // An older cluster would ignore the field, and undo those rounds.
    if (discardEarlierRounds) await requireFeature(this.client.connection, 'repairs', options)
    if (selection) await requireFeature(this.client.connection, 'compensation_selection', options)
    const response = selection
      ? await this.api.resolveCompensations({ ...this.request(options), build, ...selection }, options)
      : await this.api.compensate({ ...this.request(options), build, discardEarlierRounds }, options)
    this.repaired(response)
    return response.compensations
  }

  /**
   * Ends the execution immediately, without compensation.
   *
   * @param options - `triggerFailureWorkflow` also starts the definition's failure workflow.
   * @throws {@link PawlError} with the code `conflict` if the execution has completed.
   */
  async terminate(options: OperationOptions & { triggerFailureWorkflow?: boolean } = {}): Promise<void> {
    await this.api.terminate(
      { ...this.request(options), triggerFailureWorkflow: options.triggerFailureWorkflow },
      options,
    )
  }

  /** Stops the execution from scheduling new tasks. Running tasks may finish. Pausing twice succeeds. */
  async pause(options: OperationOptions = {}): Promise<void> {
    await this.api.pause(this.request(options), options)
  }

  /**
   * Resumes a paused execution.
   *
   * @throws {@link PawlError} with the code `conflict` if the execution is not paused.
   */
  async resume(options: OperationOptions = {}): Promise<void> {
    await this.api.resume(this.request(options), options)
  }

  /**
   * Runs the failed calls of a finished execution again with their idempotency keys, and keeps the completed calls.
   *
   * A forward-only execution must be open instead. The retry continues its stalled work at any depth, and logs a warning
   * if it skips calls. {@link Execution.retryStalled} returns those calls.
   *
   * @throws {@link PawlError} with the code `conflict` if the plan lacks a required confirmation, or if the execution
   * is running. The code is `nothing_to_retry` if no step has failed.
   */
  async retry(options: RetryOptions = {}): Promise<void> {
    this.repaired(await this.sendRetry(options, false))
  }

  /**
   * Like {@link Execution.retry} for an open forward-only execution, but returns the skipped calls.
   *
   * @returns The first 100 calls that need {@link Execution.resolve}, such as a dispatched step with `retries: 0`.
   * @throws {@link PawlError} with the code `conflict` if a forward-only execution has ended.
   */
  async retryStalled(options: OperationOptions = {}): Promise<Remedy[]> {
    const { position, warning, skipped } = await this.sendRetry(options, false)
    this.repaired({ position, warning: skipped.length > 0 ? '' : warning })
    return skipped.flatMap((reason) => remedyOf(reason) ?? [])
  }

  /**
   * Applies a decision to one call of a forward-only execution. {@link Execution.why} lists the decisions that apply.
   * The server compares a result with the output schema of the call. If it accepts an incomplete result, the client
   * logs a warning.
   *
   * @param call - The `callId` of a {@link Remedy}, the id of one of the call's tasks, or a reference name in the
   * current round, such as `charge__2`.
   * @param options - `dryRun` only checks the request. `confirmed` is required to record `'not-happened'` for a step
   * that has completed, so that the next call with the key of its failed execution runs the step again.
   * @throws {@link PawlError} with the code `conflict` if the decision does not apply. Only `'abandon'` applies while a
   * worker is running the call.
   * @throws `TypeError` if the resolution or an option is invalid.
   */
  async resolve(
    call: string,
    resolution: Resolution,
    options: OperationOptions & { dryRun?: boolean; confirmed?: boolean } = {},
  ): Promise<void> {
    refuseInFunction({ name: 'Resolve' })
    checkKeys(options, ['confirmed', 'dryRun', 'reason', 'signal'])
    const { dryRun, confirmed } = options
    const request = { ...this.request(options), call, dryRun, confirmed, ...encodeResolution(resolution) }
    const feature = confirmed || resolution === 'abandon' ? 'stall_exits' : 'forward_only'
    await requireFeature(this.client.connection, feature, options)
    const { position, warning, resultProblem } = await this.api.resolve(request, options)
    const { namespace } = this.client.connection.settings
    this.repaired({ position: position || this.position, warning: withNamespaceFlag(warning, namespace) })
    if (resultProblem) this.client.logger.warn(`pawl: execution ${this.id}: ${resultProblem}`)
  }

  /** Returns the plan of {@link Execution.retry} with the same options, and changes nothing. */
  async planRetry(options: RetryOptions = {}): Promise<RepairPlan> {
    return planOf(await this.sendRetry(options, true))
  }

  /**
   * Runs a finished execution again from the start, with the same id and input.
   *
   * @throws {@link PawlError} with the code `conflict` if the plan lacks a required confirmation, or if the execution
   * is running. The code is `not_restartable` if the definition forbids a restart.
   */
  async restart(options: RestartOptions = {}): Promise<void> {
    this.repaired(await this.sendRestart(options, false))
  }

  /** Returns the plan of {@link Execution.restart} with the same options, and changes nothing. */
  async planRestart(options: RestartOptions = {}): Promise<RepairPlan> {
    return planOf(await this.sendRestart(options, true))
  }

  /**
   * Runs a finished execution again from one of its tasks, and repeats the later tasks. In a function, other batch
   * items and independent branches usually keep their results; {@link Execution.planRerun} lists the repeated calls.
   *
   * @throws {@link PawlError} with the code `conflict` if the plan lacks a required confirmation, or if the execution
   * is running. The code is `not_found` if it has no such task.
   */
  async rerun(options: RerunOptions = {}): Promise<void> {
    this.repaired(await this.sendRerun(options, false))
  }

  /** Returns the plan of {@link Execution.rerun} with the same options, and changes nothing. */
  async planRerun(options: RerunOptions = {}): Promise<RepairPlan> {
    return planOf(await this.sendRerun(options, true))
  }

  /**
   * Moves an unfinished execution to another version of its definition.
   *
   * @throws {@link PawlError} with the code `conflict` if the plan lacks a required confirmation, or if the execution
   * has ended. The code is `not_migratable` if a step is incompatible.
   */
  async upgrade(options: UpgradeOptions = {}): Promise<void> {
    const { position, plan, warning } = await this.sendUpgrade(options, false)
    this.repaired({ position, warning: warning || (plan?.needsConfirmation ? plan.summary : '') })
  }

  /** Returns the plan of {@link Execution.upgrade} with the same options, and changes nothing. */
  async planUpgrade(options: UpgradeOptions = {}): Promise<RepairPlan> {
    return planOf(await this.sendUpgrade(options, true))
  }

  /**
   * Marks a later step of a JSON workflow as skipped.
   *
   * @param ref - The reference name of the step.
   * @param options - `input` and `output` are recorded for the skipped step.
   * @throws {@link PawlError} with the code `conflict` if the execution is not running, has no such step, or has
   * reached it.
   */
  async skip(ref: string, options: OperationOptions & { input?: object; output?: object } = {}): Promise<void> {
    const payloads = { input: optional(options.input), output: optional(options.output) }
    await this.api.skip({ ...this.request(options), ref, ...payloads }, options)
  }

  /**
   * Continues a JSON workflow at a later step.
   *
   * @param ref - The reference name of a top-level step. Open tasks are canceled.
   * @throws {@link PawlError} with the code `conflict` if the execution is not running, has no such step, or has
   * reached it.
   */
  async jump(ref: string, options: OperationOptions & { input?: object } = {}): Promise<void> {
    await this.api.jump({ ...this.request(options), ref, input: optional(options.input) }, options)
  }

  /**
   * Sets top-level variables of an unfinished execution.
   *
   * @param variables - The names and their JSON values.
   * @param options - `append` adds to lists instead of replacing them.
   * @throws {@link PawlError} with the code `conflict` if the execution has ended, or `too_large`.
   */
  async setVariables(variables: object, options: OperationOptions & { append?: boolean } = {}): Promise<void> {
    const request = { ...this.request(options), variables: encodeObject(variables), append: options.append }
    await this.api.setVariables(request, options)
  }

  /**
   * Ends the delay of a start, of a stalled function, and of tasks that wait for a callback time.
   *
   * @throws {@link PawlError} with the code `conflict` if the execution has ended.
   */
  async resetCallbacks(options: OperationOptions = {}): Promise<void> {
    await this.api.resetCallbacks(this.request(options), options)
  }

  /**
   * Ends the retry delays of steps, and of a stalled function. Other delays continue.
   *
   * @throws {@link PawlError} with the code `conflict` if the execution has ended.
   */
  async retryNow(options: OperationOptions = {}): Promise<void> {
    await this.api.resetCallbacks({ ...this.request(options), retriesOnly: true }, options)
  }

  /**
   * Deletes a finished execution and its tasks.
   *
   * @param options - `force` first terminates a running execution. `tree` also deletes its descendants.
   * @throws {@link PawlError} with the code `conflict` if the execution is running and `force` is not set.
   */
  async delete(options: CallOptions & { force?: boolean; tree?: boolean } = {}): Promise<void> {
    await this.api[options.tree ? 'deleteTree' : 'delete']({ executionId: this.id, force: options.force }, options)
  }

  private get api() {
    return this.client.api.executions
  }

  private request({ reason }: OperationOptions) {
    return { executionId: this.id, reason }
  }

  /** Returns the fields that all repairs share. An older node would ignore the options, and would apply a dry run. */
  private async repairRequest(name: string, options: RetryOptions & RerunOptions, dryRun: boolean) {
    refuseInFunction({ name })
    const { confirm, requireConfirmation, calls, steps, discardMessages, build } = options
    if (dryRun || build || confirm || requireConfirmation || calls?.length || steps?.length || discardMessages) {
      await requireFeature(this.client.connection, 'repairs', options)
    }
    return { ...this.request(options), dryRun, confirm, requireConfirmation, build }
  }

  private async sendRetry(options: RetryOptions, dryRun: boolean) {
    const request = await this.repairRequest('Retry', options, dryRun)
    const selection = { calls: nameList('calls', options.calls), steps: nameList('steps', options.steps) }
    return this.api.retry({ ...request, ...selection, resumeSubworkflows: options.resumeSubworkflows }, options)
  }

  private async sendRestart(options: RestartOptions, dryRun: boolean) {
    const request = await this.repairRequest('Restart', options, dryRun)
    return this.api.restart({ ...request, latest: options.latest }, options)
  }

  private async sendRerun(options: RerunOptions, dryRun: boolean) {
    const request = await this.repairRequest('Rerun', options, dryRun)
    const result = options.result === undefined ? '' : encode(options.result)
    if (result) await requireFeature(this.client.connection, 'rerun_result', options)
    const { discardMessages, allLater } = options
    if (allLater) await requireFeature(this.client.connection, 'rerun_all_later', options)
    let taskId = ''
    if (options.from !== undefined) {
      for await (const task of this.tasks(options)) if (task.ref === options.from) taskId = task.id
      if (!taskId) throw new PawlError('not_found', `execution ${this.id} has no task ${options.from}`)
    }
    const inputs = { taskInput: optional(options.taskInput), workflowInput: optional(options.input) }
    return this.api.rerun({ ...request, ...inputs, taskId, result, discardMessages, allLater }, options)
  }

  private async sendUpgrade(options: UpgradeOptions, dryRun: boolean) {
    const request = await this.repairRequest('Upgrade', options, dryRun)
    const payloads = { input: optional(options.input), output: optional(options.output) }
    return this.api.upgrade({ ...request, ...payloads, version: options.version }, options)
  }

  private repaired({ position, warning }: RepairResponse): void {
    this.position = position
    if (warning) this.client.logger.warn(`pawl: execution ${this.id}: ${warning}`)
  }

  private async wait(untilRefs: string[], options: CallOptions): Promise<WaitExecutionResponse> {
    const request = { executionId: this.id, atLeast: this.position, timeoutMillis: waitMillis, untilRefs }
    try {
      for (const backoff = new Backoff(5, 1000); ; await pause(backoff.next(), options.signal)) {
        const response = await this.api.wait(request, options).catch(ignoreTemporary)
        if (response?.ended || response?.reached) return response
      }
    } catch (error) {
      throw await withStall(this.client, this.id, error)
    }
  }
}

function planOf({ plan }: Pick<RepairResponse, 'plan'>): RepairPlan {
  if (!plan) throw new PawlError('unimplemented', 'the node has returned no repair plan; upgrade the servers')
  return repairPlan(plan)
}

function present<T>(execution: T | undefined): T {
  if (!execution) throw new PawlError('not_found', 'the execution was deleted')
  return execution
}
