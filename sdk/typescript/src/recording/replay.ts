import { describeError, reasonOf } from '../errors.js'
import { CallKind, RecordedCall_Outcome as Outcome } from '../gen/function_pb.js'
import { parse, stringify } from '../json.js'
import type { Logger } from '../log.js'
import { decode, encode, isObject } from '../payload.js'
import type { Call } from '../replay/branch.js'
import { type CallRecord, isInstant } from '../replay/journal.js'
import { entityRef } from '../replay/records.js'
import { type ProvidedResource, resourceValues } from '../resources.js'
import { requireNode } from '../runtime.js'
import { Catalog, type Declaration, queueOf, type Spec } from '../spec.js'
import { StepEnvironment } from '../testing/step-environment.js'
import { checkKeys } from '../validation.js'
import { Recording } from './file.js'
import { OfflineRun, type StepResult } from './offline-run.js'
import { ReplayOutcome } from './outcome.js'

/** Options of {@link replay}. */
export interface ReplayOptions {
  /**
   * Replaces the results of calls, by reference name. After a change, the replay stops at the first effect whose
   * arguments have no record. It also stops at an inline step, because its closure may read the changed value.
   */
  results?: Readonly<Record<string, unknown>>
  /** Replaces the function's input, for example to supply masked values. */
  input?: unknown
  /**
   * The names of steps that really run, in this process and without retries. The recorded tool calls of an agent are
   * then matched by their arguments, without their ids.
   */
  live?: readonly string[]
  /** Pauses an attached debugger when the function makes the call with this reference name. */
  breakAt?: string
  /** The id of a descendant to replay instead of the recorded execution. */
  execution?: string
  /** The function and its steps. The default is all that the process has declared. */
  serve?: readonly Declaration[]
  /** The resources of live steps. */
  resources?: readonly ProvidedResource[]
  /** Receives the function's log lines. The default is the console. */
  logger?: Logger
}

/**
 * Runs a function against the recording of an execution. It needs no server, and runs only the steps in `live`.
 *
 * @param source - A file from `pawl execution record`, or the bytes from {@link Execution.record}.
 * @throws `TypeError` if the recording or an option is invalid, or if the recorded function is not declared.
 * @example
 * ```ts
 * const outcome = await pawl.replay('run.json')
 * outcome.assertSame()
 * ```
 */
export async function replay(source: string | URL | Uint8Array, options: ReplayOptions = {}): Promise<ReplayOutcome> {
  requireNode('pawl.replay')
  const recording = await Recording.read(source, options.execution)
  const { queues, declares, declaresStrict } = new Catalog(options.serve)
  checkOptions(options, recording, queues)
  const { results = {}, breakAt, resources, logger = console } = options
  const { id: executionId, name, version } = recording.execution
  const context = recording.execution.context ?? {}
  const target = queues.get(queueOf({ name, version }))
  if (!target)
    throw new TypeError(`version ${version} of the function ${name} is not declared; import its module first`)
  if (target.entity && !recording.calls.has(entityRef))
    throw new TypeError(`the recorded call of ${name} has not started`)

  const supplied = new Set(Object.keys(results))
  const changed = new Set<string>()
  const calls = recording.records()
  let known = recording.entries
  for (const record of calls.filter(({ ref }) => supplied.has(ref))) {
    const output = encodeResult(record, results[record.ref])
    if (record.outcome !== Outcome.COMPLETED || recording.compare(record.ref, 'output', parse(output)))
      changed.add(record.ref)
    if (!isInstant(record.kind)) record.entry ||= ++known
    Object.assign(record, { outcome: Outcome.COMPLETED, output, reason: '', unvalidated: false })
  }
  let input = recording.execution.input ?? {}
  if (options.input !== undefined) {
    input = { ...(target.entity && { entityKey: Object(input).entityKey }), ...Object(parse(encode(options.input))) }
    supplied.add('')
    if (recording.compare('', 'input', input)) changed.add('')
  }

  const runStep = (slot: Call) =>
    new StepEnvironment({ resources, context }).run(() => runLive(queues.get(slot.call.name) as Spec, slot))
  const { rules, beganMillis } = recording
  const history = { executionId, context, calls, known, rules, beganMillis, input: stringify(input) }
  const live = new Set(options.live)
  const run = new OfflineRun(target, history, {
    recording,
    declares,
    declaresStrict,
    logger,
    breakAt,
    supplied,
    changed,
    live,
    runStep,
  })
  await run.complete()
  return new ReplayOutcome(run)
}

function checkOptions(options: ReplayOptions, recording: Recording, queues: Catalog['queues']): void {
  const { results = {}, live = [], breakAt, resources } = options
  checkKeys(options, ['results', 'input', 'live', 'breakAt', 'execution', 'serve', 'resources', 'logger'])
  resourceValues(resources)
  if (!isObject(results) || Symbol.iterator in results)
    throw new TypeError('results must be a plain object whose keys are reference names')
  for (const ref of Object.keys(results)) recording.requireCall('results', ref)
  if (breakAt !== undefined) recording.requireCall('breakAt', breakAt)
  if (!Array.isArray(live)) throw new TypeError('live must be an array of step names')
  const steps = new Set([...queues.values()].flatMap(({ kind, name }) => (kind === 'step' ? name : [])))
  for (const name of live) {
    if (!steps.has(name))
      throw new TypeError(`live: ${name} is not a declared step; the steps are: ${[...steps].join(', ')}`)
  }
}

function encodeResult({ ref, kind, compensation }: CallRecord, value: unknown): string {
  if (compensation || kind === CallKind.CANCELLATION || (isInstant(kind) && kind !== CallKind.VALUE)) {
    throw new TypeError(`results: the function gets no result from ${ref}; name a step, a child, a wait or a value`)
  }
  if (kind === CallKind.REQUEST) return encode({ payload: value })
  if (kind === CallKind.START && typeof value === 'string') return encode({ workflowId: value })
  return encode(value, kind === CallKind.TASK || ref === entityRef)
}

async function runLive({ body, input }: Spec, { call, options: { closure } }: Call): Promise<StepResult> {
  try {
    const result = await (closure ? closure() : body?.(await decode(call.input, input)))
    return { outcome: Outcome.COMPLETED, output: encode(result), reason: '' }
  } catch (error) {
    return { outcome: Outcome.FAILED, output: describeError(error), reason: reasonOf(error) }
  }
}
