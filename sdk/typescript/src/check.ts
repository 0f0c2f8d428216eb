import { Activation, type History } from './activation.js'
import { checkStates } from './entity/check.js'
import { type Client, defaultClient } from './client/client.js'
import type { ExecutionInfo } from './client/info.js'
import { optsIn } from './entity/state.js'
import { withTraceOf } from './errors.js'
import type { RecordedCall } from './gen/function_pb.js'
import { type Logger, silent } from './log.js'
import { hasMask, uncheckable } from './masks.js'
import { Observer } from './replay/observer.js'
import { entityRef } from './replay/records.js'
import type { CallOptions } from './rpc/connection.js'
import { PawlError } from './rpc/error.js'
import { withNamespaceFlag } from './rpc/namespace.js'
import { requireNode } from './runtime.js'
import { aliasProblems, sourceProblems } from './source-scan.js'
import { Catalog, type Declaration, isForwardOnly, queueOf } from './spec.js'
import { storedArgumentProblem } from './stored-arguments.js'

/** An open execution that the checked code would not continue unchanged, or a problem of stored entity states. */
export interface Finding {
  /** The id of the open execution. It is empty for stored states, and the reason then names a key. */
  executionId: string
  /** The name of its function, or the entity type of the stored states. */
  function: string
  /**
   * If false, the execution would make a new call, change arguments or fail at a point that it has passed.
   * It is also false if a masked tool argument prevents the check, or if a stored field seems to be renamed.
   * An execution that is classic under forward-only code, or the reverse, is listed with false too.
   */
  stalls: boolean
  /** Describes the difference between the code and the recorded calls. */
  reason: string
}

/** Options of {@link check}. */
export interface CheckOptions extends CallOptions {
  /** A search query that limits the executions, as in {@link Client.search}. The default is all open executions. */
  query?: string
  /** The functions and their steps. The default is all that the process has declared. */
  serve?: readonly Declaration[]
  /** The default is a shared client that the environment configures. */
  client?: Client
  /**
   * Receives a warning for each function that should set `strict`, `rules` or `messageOrder`, for each line that reads
   * the system clock, and the warnings about removed code and entities. The default is the console.
   */
  logger?: Logger
}

/**
 * Replays open executions against the declared functions. It runs no step and changes nothing.
 * A removed call is a finding if the replay stalls, and a warning if only a later call would stall.
 *
 * Without the option `serve`, it also lists the open executions of forward-only functions that the program has deleted.
 * It only logs a warning unless the function belongs to a named application, because another program may take it over.
 *
 * For each entity type, it reads up to 10,000 stored states, and the open calls of methods that are not declared.
 * A problem that a working deployment can have is a warning, unless the entity is strict or has a state version.
 *
 * @returns One finding for each affected execution, and for each problem of stored states.
 * @throws `TypeError` if no function is declared.
 * @throws {@link PawlError} if the executions cannot be read.
 */
export async function check(options: CheckOptions = {}): Promise<Finding[]> {
  requireNode('pawl.check')
  const { client = defaultClient(), logger = console } = options
  const catalog = new Catalog(options.serve)
  if (catalog.functions.length === 0) throw new TypeError('no function is declared')
  const findings: Finding[] = []
  const warn = (message: string) => logger.warn(`pawl: ${message}`)
  const names = new Set(catalog.functions.map((target) => target.name))
  if (!options.serve) for (const name of await removedFunctions(client, catalog, options, warn)) names.add(name)
  const observer = new Observer({ replays: true, warn })
  try {
    for (const target of catalog.functions) {
      for (const problem of [...sourceProblems(target, false), ...aliasProblems(target)])
        observer.report(target.name, problem)
    }
    for await (const finding of checkFunctions(client, catalog, names, options, observer, warn)) findings.push(finding)
  } finally {
    observer.close()
  }
  try {
    for await (const finding of checkEntities(client, catalog, options, warn)) findings.push(finding)
  } catch (error) {
    if (!(error instanceof PawlError && unreadable.includes(error.code))) throw error
    warn(`check cannot read entities: ${error.message}`)
  }
  return findings
}

const mayHaveMoved = 'the function is not declared, so its open executions continue only if another program serves them'

/** The codes with which a restricted token or an older server refuses to list entities or deleted functions. */
const unreadable: readonly string[] = ['permission_denied', 'unimplemented', 'not_found']

/**
 * Returns the forward-only functions that only the deployed version of the program serves.
 * It logs a warning for each removed function that has open executions, but that another program may serve.
 */
async function removedFunctions(
  client: Client,
  catalog: Catalog,
  { query, signal }: CheckOptions,
  warn: (message: string) => void,
): Promise<string[]> {
  const functions = [...new Set(catalog.functions.map(({ name }) => name))]
  const steps = [...catalog.queues].flatMap(([name, { kind }]) => (kind === 'step' ? name : []))
  // checkEntities reports the deleted methods of a declared entity.
  const isMethod = (name: string) =>
    catalog.functions.some(({ entity }) => entity && name.startsWith(`${entity.type}.`))
  try {
    const removed = await client.api.functions.removed({ functions, steps }, { signal })
    for (const name of removed.uncertain.filter((name) => !isMethod(name))) {
      for await (const { id } of client.search(openExecutions(name, query), { signal })) {
        warn(`${name} ${id}: ${mayHaveMoved}`)
        break
      }
    }
    return removed.functions.filter((name) => !isMethod(name))
  } catch (error) {
    // The code is malformed if the program has too many names.
    if (!(error instanceof PawlError && [...unreadable, 'malformed'].includes(error.code))) throw error
    warn(`check cannot look for deleted functions: ${error.message}`)
    return []
  }
}

function openExecutions(name: string, query: string | undefined): string {
  const open = `workflowType = ${JSON.stringify(name)} AND status IN (RUNNING, PAUSED)`
  return query ? `${open} AND (${query})` : open
}

async function* checkFunctions(
  client: Client,
  catalog: Catalog,
  names: Iterable<string>,
  { query, signal }: CheckOptions,
  observer: Observer,
  warn: (message: string) => void,
): AsyncGenerator<Finding> {
  for (const name of names) {
    const warnings = new Map<string, string>() // the first of each subject
    const warnOnce = (subject: string, text: string) => warnings.set(subject, warnings.get(subject) ?? text)
    for await (const execution of client.search(openExecutions(name, query), { signal })) {
      try {
        const [stalls, problem] = await replay(client, catalog, execution, { signal }, observer, warnOnce)
        const reason = withNamespaceFlag(problem, client.connection.settings.namespace)
        if (reason) yield { executionId: execution.id, function: name, stalls, reason }
      } catch (error) {
        if (!(error instanceof PawlError && error.code === 'not_found')) throw error // It was deleted meanwhile.
      }
    }
    for (const warning of warnings.values()) warn(warning)
  }
}

async function* checkEntities(
  client: Client,
  { functions }: Catalog,
  { query, signal }: CheckOptions,
  warn: (message: string) => void,
): AsyncGenerator<Finding> {
  const byVersion = [...functions].sort((a, b) => a.version - b.version)
  const newest = new Map(byVersion.flatMap(({ entity }) => (entity ? [[entity.type, entity] as const] : [])))
  if (newest.size === 0) return
  const { types } = await client.api.entities.types({}, { signal })
  for (const { name: type, methods } of types) {
    const entity = newest.get(type)
    if (!entity) continue
    for (const found of await checkStates(client, entity, { signal }, warn)) {
      yield { executionId: '', function: type, ...found }
    }
    for (const name of methods.map((method) => `${type}.${method}`)) {
      if (functions.some((target) => target.name === name)) continue
      for await (const { id } of client.search(openExecutions(name, query), { signal })) {
        const reason =
          'the method is not declared, so this call would block its key; keep the method, or cancel the call'
        if (!optsIn(entity)) {
          warn(`${name} ${id} stalls: ${reason}`) // Another program may serve the method.
          break
        }
        yield { executionId: id, function: name, stalls: true, reason }
      }
    }
  }
}

async function replay(
  client: Client,
  { queues, declares, declaresStrict }: Catalog,
  { id, definition, version }: ExecutionInfo,
  options: CallOptions,
  observer: Observer,
  warn: (subject: string, message: string) => void,
): Promise<[stalls: boolean, reason: string]> {
  const target = queues.get(queueOf({ name: definition, version }))
  if (!target) return [true, `version ${version} of the function is not declared`]
  const past = await history(client, id, options)
  const code = new Activation(target, past, { declares, declaresStrict, observer }, silent)
  await new Promise((idle) => code.run(idle))
  code.unload()
  if (code.rulesWarning) warn('rules', code.rulesWarning)
  if (code.orderWarning) warn('messageOrder', code.orderWarning)
  const [stalls, reason] = describeReplay(code, past, queues, warn)
  return [stalls, [reason, describeRules(code)].filter(Boolean).join('\n')]
}

/** Returns an empty string unless exactly one of the execution and its code is forward-only. */
function describeRules({ forwardOnly, target }: Activation): string {
  if (forwardOnly === isForwardOnly(target)) return ''
  return forwardOnly
    ? 'the execution stays forward-only although the code is classic, so a failing call without onError waits'
    : 'the execution keeps the classic rules although the code is forward-only, so a failing step can still end it, ' +
        'and Date returns the system time'
}

function describeReplay(
  code: Activation,
  past: History,
  steps: Catalog['queues'],
  warn: (subject: string, message: string) => void,
): [stalls: boolean, reason: string] {
  const { target, executionId, fault, matcher, outbox } = code
  const calls = past.calls.filter(({ ref }) => ref !== entityRef)
  if (target.entity && calls.length === past.calls.length && !code.inputMismatch) {
    // The call is delayed or queued and has no state, so the run has only decoded its input.
    if (outbox.ending?.case !== 'fail') return [false, '']
    const { reason } = outbox.ending.value
    if (!hasMask(past.input)) return [false, `the function fails: ${reason}`]
    warn(
      'masked input',
      `check cannot read the masked input of ${target.name} ${executionId}, which may cause this error: ${reason}`,
    )
    return [false, '']
  }
  if (fault?.endsWith(uncheckable)) return [false, fault]
  const masked = hasMask(past.input) || calls.some(({ input = '', output }) => hasMask(input) || hasMask(output))
  const hint = masked ? ' (check cannot read the masked values of this execution, which may cause this finding)' : ''
  if (fault) return [code.faultKind !== 'rejected signal', withTraceOf(fault + hint, code.faultError)]
  const refused = storedArgumentProblem(calls, steps)
  if (refused) return [true, refused]
  // The replay stops at the current wait, so it cannot see whether a new call follows.
  const removed = !matcher.change && !outbox.ending && code.skippedRecords.checkRemoved()
  if (removed) warn(removed, `${target.name} ${executionId}: ${removed}`)
  if (matcher.change || outbox.ending?.case !== 'fail') return [false, matcher.change && matcher.change + hint]
  return [false, matcher.past || calls.length === 0 ? `the function fails: ${outbox.ending.value.reason}${hint}` : '']
}

async function history({ api }: Client, executionId: string, options: CallOptions): Promise<History> {
  const { execution } = await api.executions.get({ executionId }, options)
  const calls: RecordedCall[] = []
  let known, rules, beganMillis, codeOrder, fieldOrigins
  let from = 0
  do {
    const { journal } = await api.functions.calls({ executionId, from, inputs: true }, options)
    rules ||= journal?.rules
    beganMillis ||= journal?.beganMillis
    codeOrder ||= journal?.codeOrder
    fieldOrigins ||= journal?.fieldOrigins
    known ??= journal?.entries ?? 0
    for (const call of journal?.calls ?? []) calls.push(call)
    from = journal?.next ?? 0
  } while (from > 0)
  const { input = '', context } = execution ?? {}
  return { executionId, input, context, calls, known, rules, beganMillis, codeOrder, fieldOrigins }
}
