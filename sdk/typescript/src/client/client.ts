import { inspect } from 'node:util'
import { extendContext, type RequestContext } from '../context.js'
import type { Startable } from '../declarations.js'
import { type Duration, toMillis } from '../duration.js'
import { BulkExecutionsRequest_Verb as Verb, StartExecutionRequest_Strategy as Strategy } from '../gen/execution_pb.js'
import { ResolveParkedRequest_Action as ParkedAction } from '../gen/task_pb.js'
import { checkInput } from '../input-check.js'
import { stringify } from '../json.js'
import { type Logger, warner, warnOfIgnoredInput } from '../log.js'
import { encode, encodeInput, encodeObject, type Format } from '../payload.js'
import { currentBranch, scope } from '../replay/branch.js'
import { type CallOptions, Connection } from '../rpc/connection.js'
import { fromDetail, PawlError } from '../rpc/error.js'
import { requireFeature } from '../rpc/features.js'
import type { ConnectionOptions } from '../rpc/settings.js'
import { findSandbox, settingsFor } from '../testing/sandboxes.js'
import { declaredFunction, isForwardOnly, requestsOf, type Spec, spec } from '../spec.js'
import { StepScope } from '../step-scope.js'
import { currentTrace } from '../tracing.js'
import type { JsonObject } from '../types.js'
import { protocol } from '../work-stream/messages.js'
import { type Api, createApi, refuseInFunction } from './api.js'
import { Execution, type OperationOptions, resultOf } from './execution.js'
import { type ExecutionInfo, executionInfo } from './info.js'
import { nameList, type ParkedCalls, resolveParked } from './repairs.js'
import { Schedules } from './schedules.js'
import { Session, type StartRequest } from './session.js'
import { withStall } from './stall.js'

/** Options of a {@link Client}. */
export interface ClientOptions extends ConnectionOptions {
  /** Receives warnings about outages, repairs and skipped documents. The default is the console. */
  logger?: Logger
}

/** Options for starting an execution. */
export interface StartOptions extends CallOptions {
  /**
   * An execution key, which is unique for each function or workflow. By default, every start creates an execution.
   * For a method or a request, the key is unique within its entity or target.
   */
  key?: string
  /**
   * The behaviour if the key is in use. `'fail'`, the default, throws `already_exists`. `'return-existing'` returns the
   * existing execution. `'fail-if-running'` starts a new execution if the existing one has ended. For a method or a
   * request, the default is `'return-existing'`.
   */
  ifExists?: keyof typeof strategies
  /** Creates the execution now, and begins it after this delay. Its timeout does not run until then. */
  delay?: Duration
  /** Entries of the request context. They override those of {@link withContext} and of the calling step. */
  context?: RequestContext
  /** An id to search by. It need not be unique. */
  correlation?: string
  /** From 0 to 99. Tasks with a higher priority are dispatched first. The default is 0. */
  priority?: number
  /** Routes task types, or "*" for all, to the workers of a domain. */
  taskToDomain?: Record<string, string>
  /** A label for the creator, which is stored with the execution. */
  createdBy?: string
  /** Runs the execution on this build, such as `shop/4f2a`, even if it is not promoted. */
  build?: string
}

const strategies = {
  fail: Strategy.FAIL,
  'return-existing': Strategy.RETURN_EXISTING,
  'fail-if-running': Strategy.FAIL_ON_RUNNING,
}

/** Options of {@link Client.search}. */
export interface SearchOptions extends CallOptions {
  /** Words that must occur in some field. */
  text?: string
  /** field:ASC or field:DESC. The default is newest first. */
  sort?: string
}

/** Options of {@link Client.apply}. All flags are false by default. */
export interface ApplyOptions extends CallOptions {
  /**
   * Replaces an operator's edit of a task type or a policy, and a workflow with the same version. The new
   * revision is an edit itself, so a later call without this option does not replace it.
   */
  overwrite?: boolean
  /** Skips the task types and policies that are already registered. */
  ifAbsent?: boolean
  /** Stored with the revisions of task types and policies. */
  reason?: string
}

/** Options of {@link Client.bulk}. All flags are false by default. */
export interface BulkOptions extends OperationOptions {
  /** Reports the outcomes without changing an execution. */
  dryRun?: boolean
  /** See {@link Execution.terminate}. */
  triggerFailureWorkflow?: boolean
  /** See {@link Execution.restart}. */
  latest?: boolean
  /** See {@link Execution.retry}. */
  resumeSubworkflows?: boolean
  /** See {@link RetryOptions.steps}. */
  steps?: readonly string[]
  /** The digests of the accepted repair plans, by execution id. The error of a skipped execution has its `plan`. */
  confirm?: Readonly<Record<string, string>>
  /** See {@link RepairOptions.requireConfirmation}. */
  requireConfirmation?: boolean
  /** See {@link RepairOptions.build}. */
  build?: string
  /** See {@link Execution.cancel} and {@link Execution.delete}. */
  force?: boolean
  /** See {@link Execution.cancel}. */
  final?: boolean
  /** See {@link Execution.setVariables}. */
  append?: boolean
  /** See {@link Execution.upgrade}. */
  version?: number
  /** The reference name of a task, for operations that take one. */
  ref?: string
  /** The input, for operations that take one. */
  input?: object
  /** The output, for operations that take one. */
  output?: object
}

/** The number of executions in one Bulk request, and in one page of a search. */
const pageSize = 1000

/**
 * A client of one cluster. It connects on first use, and does not keep an idle process alive. It retries temporary
 * errors for up to five minutes without applying a write twice, and then throws {@link PawlError}.
 */
export class Client {
  /** Every RPC of the cluster, with failover and request ids. */
  readonly api: Api
  /** Manages cron schedules. */
  readonly schedules: Schedules
  /** @internal */
  readonly connection: Connection
  /** @internal */
  readonly logger: Logger
  private session: Session | undefined

  /**
   * Creates a client without connecting.
   *
   * @throws `TypeError` if an address, a credential, the namespace or an environment variable is invalid.
   */
  constructor(options: ClientOptions = {}) {
    this.logger = options.logger ?? console
    this.connection = new Connection(settingsFor(options), warner(this.logger), true)
    this.api = createApi(this.connection)
    this.schedules = new Schedules(this.api)
    this.session = new Session(this.connection, (id) => warnOfIgnoredInput(this.logger, id))
  }

  /**
   * Starts a function, a workflow or a job, and resolves when the start is durable.
   *
   * @param target - A function, a workflow, or a step to run as a job.
   * @param input - The input, which must be JSON of at most 10 MiB.
   * @throws {@link PawlError} with the code `already_exists` if the key is in use, or `no_definition` if the target is
   * not registered.
   * @throws {@link PayloadError} if the input cannot be encoded, or does not fit the schema of a forward-only function.
   * @throws `TypeError` if an option is invalid, or inside a durable function.
   */
  start<In, Out>(target: Startable<In, Out>, input: NoInfer<In>, options?: StartOptions): Promise<Execution<Out>>
  /** Starts the highest version of a workflow by its name. The default input is an empty object. */
  start(name: string, input?: object, options?: StartOptions): Promise<Execution>
  async start(target: Target, input: unknown, options: StartOptions = {}): Promise<Execution<unknown>> {
    const request = startRequest(target, input, options)
    if (checksInput(target)) await checkInput(target[spec], request.input ?? '')
    if (request.context) await requireFeature(this.connection, 'request_context', options)
    if (request.build) await requireFeature(this.connection, 'builds', options)
    if (request.delayMillis) await requireFeature(this.connection, 'interaction', options)
    const started = await this.registering(target, options, () => this.api.executions.start(request, options))
    if (started.differentInput) warnOfIgnoredInput(this.logger, started.executionId)
    return new Execution(this, started.executionId, formatOf(target), started.position, started.existing)
  }

  /**
   * Starts an execution and waits for its result. Concurrent calls share one stream.
   *
   * @param target - A function, a workflow, or a step to run as a job.
   * @param input - The input, which must be JSON of at most 10 MiB.
   * @throws {@link PawlError} with the code `already_exists` if the key is in use, or `no_definition` if the target is
   * not registered.
   * @throws {@link PayloadError} if the input cannot be encoded, or does not fit the schema of a forward-only function.
   * @throws `TypeError` if an option is invalid, or inside a durable function.
   * @throws {@link ExecutionFailed} if the execution fails, times out or is terminated.
   */
  run<In, Out>(target: Startable<In, Out>, input: NoInfer<In>, options?: StartOptions): Promise<Out>
  /** Runs the highest version of a workflow by its name, and returns its output. */
  run(name: string, input?: object, options?: StartOptions): Promise<JsonObject>
  async run(target: Target, input: unknown, options: StartOptions = {}): Promise<unknown> {
    const { session } = this
    if (session) {
      const request = startRequest(target, input, options)
      if (checksInput(target)) await checkInput(target[spec], request.input ?? '')
      if (request.context) await requireFeature(this.connection, 'request_context', options)
      if (request.build) await requireFeature(this.connection, 'builds', options)
      if (request.delayMillis) await requireFeature(this.connection, 'interaction', options)
      let abortedId = ''
      try {
        const ended = await this.registering(target, options, () =>
          session.run({ ...request, ...currentTrace() }, options.signal, (id) => (abortedId = id)),
        )
        return resultOf(ended.executionId, ended, formatOf(target))
      } catch (error) {
        if (abortedId) throw await withStall(this, abortedId, error)
        if (!(error instanceof PawlError && error.code === 'no_streams' && error.definite)) throw error
        this.session = undefined
      }
    }
    return (await this.start(target as Startable<unknown, unknown>, input, options)).result(options)
  }

  /**
   * Returns a handle for an existing execution, without contacting the cluster.
   *
   * @param id - The execution id.
   * @param target - The execution's function. Without it, the result is the stored JSON object.
   */
  execution<Out = JsonObject>(id: string, target?: Startable<never, Out>): Execution<Out> {
    return new Execution(this, id, formatOf(target ?? ''))
  }

  /**
   * Returns a handle for the newest execution with an execution key, even if it is archived.
   *
   * @param target - A function, workflow, method or addressed request, or the name of a workflow.
   * @param key - The execution key of the start.
   * @throws {@link PawlError} with the code `not_found` if there is no such execution.
   */
  async find<Out = JsonObject>(
    target: Startable<never, Out> | string,
    key: string,
    options?: CallOptions,
  ): Promise<Execution<Out>> {
    const { name: definition, address, output } = specOf(target)
    const found = await this.api.executions.find({ definition, key, scope: address?.scope }, options)
    return new Execution(this, found.executionId, output, found.position)
  }

  /**
   * Iterates over the executions that match a query such as `status = FAILED AND input.customer = bob`.
   *
   * @param query - The default matches all executions.
   * @throws {@link PawlError} with the code `malformed` if the query is invalid.
   */
  async *search(query = '', options: SearchOptions = {}): AsyncIterable<ExecutionInfo> {
    const { text, sort } = options
    let cursor = ''
    do {
      const page = await this.api.executions.list({ query, text, sort, cursor, limit: pageSize }, options)
      yield* page.executions.map(executionInfo)
      cursor = page.next
    } while (cursor)
  }

  /**
   * Registers a workflow, task type, policy, schedule or other document, or a list of them. It returns the warnings.
   * Task types and policies are the program's defaults: they replace earlier defaults, but not an operator's edit.
   * Skipped documents are logged.
   *
   * @param document - An object, a list of objects, or their source text.
   * @throws {@link PawlError} if a document is invalid. Its `problems` name the fields.
   */
  async apply(document: object | string, options: ApplyOptions = {}): Promise<string[]> {
    const source = typeof document === 'string' ? document : stringify(document)
    const { overwrite, ifAbsent, reason } = options
    const request = { source, overwrite, asDefault: !overwrite, ifAbsent, reason }
    const { warnings, skippedDocuments } = await this.api.definitions.apply(request, options)
    const skipped = skippedDocuments.join(', ')
    if (skipped && ifAbsent) {
      this.logger.info(`pawl: skipped documents that are already registered: ${skipped}`)
    } else if (skipped) {
      this.logger.warn(`pawl: skipped documents that an operator has edited: ${skipped}; use overwrite to replace them`)
    }
    return warnings.map(({ path, message }) => (path ? `${path}: ${message}` : message))
  }

  /**
   * Applies one operation to many executions, and returns the error of each one that failed, by id.
   *
   * @param operation - The operation, such as `'retry'` or `'cancel'`.
   * @param ids - The execution ids. They are sent in batches of 1,000.
   */
  async bulk(
    operation: Lowercase<Exclude<keyof typeof Verb, 'VERB_UNSPECIFIED'>>,
    ids: readonly string[],
    { signal, input, output, confirm, ...options }: BulkOptions = {},
  ): Promise<Map<string, PawlError>> {
    refuseInFunction({ name: 'Bulk' })
    const steps = nameList('steps', options.steps)
    if (confirm || options.build || options.requireConfirmation || steps.length > 0)
      await requireFeature(this.connection, 'repairs', { signal })
    if (options.final) await requireFeature(this.connection, 'cancel_final', { signal })
    const verb = Verb[operation.toUpperCase() as keyof typeof Verb]
    const request = { ...options, verb, input: input && encodeObject(input), output: output && encodeObject(output) }
    const errors = new Map<string, PawlError>()
    for (let i = 0; i < ids.length; i += pageSize) {
      const executionIds = ids.slice(i, i + pageSize)
      const digests = Object.fromEntries(executionIds.flatMap((id) => (confirm?.[id] ? [[id, confirm[id]]] : [])))
      const { results } = await this.api.executions.bulk(
        { ...request, executionIds, steps, confirm: digests },
        { signal },
      )
      for (const { executionId, error, plan } of results) {
        if (error) errors.set(executionId, fromDetail(error))
        else if (plan?.needsConfirmation) this.logger.warn(`pawl: execution ${executionId}: ${plan.summary}`)
      }
    }
    return errors
  }

  /**
   * Runs parked calls again with their idempotency keys and all their retries.
   *
   * @returns The number of selected calls.
   * @throws {@link PawlError} with the code `conflict` if `call` names a call that is not parked.
   */
  async resumeParked(calls: ParkedCalls): Promise<number> {
    return resolveParked(this, ParkedAction.RESUME, calls)
  }

  /** Like {@link Client.resumeParked}, but throws the last error of each call in its function. */
  async failParked(calls: ParkedCalls): Promise<number> {
    return resolveParked(this, ParkedAction.FAIL, calls)
  }

  /**
   * Like {@link Client.resumeParked}, but completes the calls without running them.
   *
   * @param result - The JSON value that each call returns.
   * @throws {@link PawlError} with the code `conflict` if several calls match and `call` is not `'*'`.
   */
  async completeParked(calls: ParkedCalls, result: unknown): Promise<number> {
    return resolveParked(this, ParkedAction.COMPLETE, calls, { result: encode(result) })
  }

  /**
   * Like {@link Client.resumeParked}, but runs possible repeats, which that method never selects.
   *
   * @remarks A possible repeat is parked after a retry, because it may be the same work as the call that its `mayRepeat`
   * names. It gets its own idempotency key, so compare the arguments of both calls first.
   */
  async resumeAsNewWork(calls: ParkedCalls & Required<Pick<ParkedCalls, 'execution'>>): Promise<number> {
    return resolveParked(this, ParkedAction.RESUME, calls, { newWork: true })
  }

  /**
   * Like {@link Client.completeParked}, but gives a possible repeat the result or error of an earlier call.
   *
   * @param earlier - The reference name of the call that is the same work. If it is held for a retry, it runs first.
   */
  async completeAsSameWork(
    call: ParkedCalls & Required<Pick<ParkedCalls, 'execution' | 'call'>>,
    earlier: string,
  ): Promise<number> {
    return resolveParked(this, ParkedAction.COMPLETE, call, { sameAs: earlier })
  }

  /** Closes the connections. Open and later calls fail. */
  close(): void {
    this.connection.close()
  }

  /** Runs a start. If no worker has registered the function yet, it tries to register the function. */
  private async registering<T>(target: Target, options: CallOptions, start: () => Promise<T>): Promise<T> {
    try {
      return await start()
    } catch (error) {
      if (!(error instanceof PawlError) || error.code !== 'no_definition') throw error
      const { requestTo } = specOf(target)
      const fn = requestTo ? declaredFunction(requestTo) : specOf(target)
      if (fn?.kind !== 'function' || !fn.body) throw error
      const { name, version, entity, strict, settings } = fn
      const forwardOnly = isForwardOnly(fn)
      if (forwardOnly) await requireFeature(this.connection, 'forward_only', options)
      const requests = requestsOf(name).map(({ name, starts }) => ({ name, starts })) // Only workers declare tools.
      const interaction = (entity || requestTo) && { protocol, entity: entity?.type, requests }
      if (interaction) await requireFeature(this.connection, 'interaction', options)
      await this.api.functions
        .register({ name, version, strict, forwardOnly, settings, ...interaction }, options)
        .catch(() => Promise.reject(error))
      return start()
    }
  }
}

type Target = string | Startable<never, unknown>

function specOf(target: Target): Omit<Spec, 'was' | 'dropped' | 'input'> {
  return typeof target === 'string'
    ? { kind: 'workflow', name: target, version: 0, output: { foreign: true } }
    : target[spec]
}

/** Reports whether the target is a forward-only function, or a request to one. */
function checksInput(target: Target): target is Exclude<Target, string> {
  const { requestTo } = specOf(target)
  return isForwardOnly(requestTo ? declaredFunction(requestTo) : specOf(target))
}

function formatOf(target: Target): Format {
  return specOf(target).output
}

function startRequest(target: Target, value: unknown, options: StartOptions): StartRequest {
  const { kind, name, version, output, address } = specOf(target)
  if (currentBranch()) {
    const advice = kind === 'step' ? `call ${name}(input)` : `call ${name}(input) or ${name}.detach(input)`
    throw new TypeError(`a function must not use a client, because every replay would repeat the start; ${advice}`)
  }
  const {
    key,
    ifExists = address ? 'return-existing' : 'fail',
    correlation,
    priority = 0,
    taskToDomain,
    createdBy,
    build,
  } = options
  const strategy = strategies[ifExists] as Strategy | undefined
  if (strategy === undefined) throw new TypeError(`ifExists must be one of ${Object.keys(strategies).join(', ')}`)
  // A request that cannot be encoded would break the stream that it shares with other starts.
  if (!Number.isInteger(priority) || priority < 0 || priority > 99) {
    throw new TypeError(`priority is ${inspect(priority)}, but must be an integer from 0 to 99`)
  }
  if (
    ![build, key, correlation, createdBy, ...Object.values(taskToDomain ?? {})].every(
      (v) => typeof (v ?? '') === 'string',
    )
  ) {
    throw new TypeError('build, key, correlation, createdBy and the values of taskToDomain must be strings')
  }
  const input = address?.encode(value) ?? encodeInput(value, output.foreign)
  const entries = extendContext(options.context)
  const context = Object.keys(entries).length > 0 ? entries : undefined
  return {
    requestId: '', // The session sets it in a copy. Adding a property to a copy is slow in Node.js 20.
    name,
    version,
    input,
    context,
    job: kind === 'step',
    key,
    strategy,
    delayMillis: BigInt(toMillis(options.delay ?? 0)),
    correlation,
    priority,
    taskToDomain,
    createdBy,
    build,
  }
}

let shared: Client | undefined

/** For each default client, its copies for the workers of other namespaces. */
const copies = new WeakMap<Client, Map<string, Client>>()

/**
 * Returns the client that start, run and execution use by default. The environment configures it, but in a step it has
 * the namespace of the step's worker.
 */
export function defaultClient(): Client {
  const client = findSandbox()?.client ?? (shared ??= new Client())
  const { settings } = client.connection
  const step = scope.getStore()
  const namespace = step instanceof StepScope ? step.namespace : undefined
  if (namespace === undefined || namespace === settings.namespace) return client
  const byNamespace = copies.get(client) ?? new Map<string, Client>()
  const copy = byNamespace.get(namespace) ?? new Client({ ...settings, namespace })
  copies.set(client, byNamespace.set(namespace, copy))
  return copy
}
