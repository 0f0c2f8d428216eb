import { Activation, type History } from './activation.js'
import { type Client, defaultClient } from './client/client.js'
import type { ExecutionInfo } from './client/info.js'
import { withTraceOf } from './errors.js'
import type { RecordedCall } from './gen/function_pb.js'
import { type Logger, silent } from './log.js'
import { hasMask, uncheckable } from './masks.js'
import { entityRef } from './replay/records.js'
import type { CallOptions } from './rpc/connection.js'
import { PawlError } from './rpc/error.js'
import { requireNode } from './runtime.js'
import { Catalog, type Declaration, queueOf } from './spec.js'

/** An open execution that the checked code would not continue unchanged. */
export interface Finding {
  /** The id of the open execution. */
  executionId: string
  /** The name of its function. */
  function: string
  /**
   * If false, the execution would make a new call, change arguments or fail at a point that it has passed.
   * It is also false if a masked tool argument prevents the check.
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
  /** Receives a warning for each function that should set `strict` or `rules`. The default is the console. */
  logger?: Logger
}

/**
 * Replays open executions against the declared functions. It runs no step and changes nothing.
 *
 * @returns One finding for each affected execution.
 * @throws `TypeError` if no function is declared.
 * @throws {@link PawlError} if the executions cannot be read.
 */
export async function check(options: CheckOptions = {}): Promise<Finding[]> {
  requireNode('pawl.check')
  const { client = defaultClient(), query, signal, logger = console } = options
  const catalog = new Catalog(options.serve)
  if (catalog.functions.length === 0) throw new TypeError('no function is declared')
  const findings: Finding[] = []
  for (const name of new Set(catalog.functions.map((target) => target.name))) {
    const open = `workflowType = ${JSON.stringify(name)} AND status IN (RUNNING, PAUSED)`
    let warning: string | undefined
    for await (const execution of client.search(query ? `${open} AND (${query})` : open, { signal })) {
      try {
        const [stalls, reason] = await replay(client, catalog, execution, { signal }, (text) => (warning ??= text))
        if (reason) findings.push({ executionId: execution.id, function: name, stalls, reason })
      } catch (error) {
        if (!(error instanceof PawlError && error.code === 'not_found')) throw error // It was deleted meanwhile.
      }
    }
    if (warning) logger.warn(`pawl: ${warning}`)
  }
  return findings
}

async function replay(
  client: Client,
  { queues, declares, declaresStrict }: Catalog,
  { id, definition, version }: ExecutionInfo,
  options: CallOptions,
  warn: (message: string) => void,
): Promise<[stalls: boolean, reason: string]> {
  const target = queues.get(queueOf({ name: definition, version }))
  if (!target) return [true, `version ${version} of the function is not declared`]
  const past = await history(client, id, options)
  const calls = past.calls.filter(({ ref }) => ref !== entityRef)
  if (target.entity && calls.length === past.calls.length) return [false, ''] // The call still waits for the lock.
  const code = new Activation(target, past, { declares, declaresStrict }, silent)
  await new Promise((idle) => code.run(idle))
  code.unload()
  if (code.rulesWarning) warn(code.rulesWarning)
  const { fault, matcher, outbox } = code
  if (fault?.endsWith(uncheckable)) return [false, fault]
  const masked = hasMask(past.input) || calls.some(({ output }) => hasMask(output))
  const hint = masked ? ' (check cannot read the masked values of this execution, which may cause this finding)' : ''
  if (fault) return [code.faultKind !== 'rejected signal', withTraceOf(fault + hint, code.faultError)]
  if (matcher.change || outbox.ending?.case !== 'fail') return [false, matcher.change && matcher.change + hint]
  return [false, matcher.past || calls.length === 0 ? `the function fails: ${outbox.ending.value.reason}${hint}` : '']
}

async function history({ api }: Client, executionId: string, options: CallOptions): Promise<History> {
  const { execution } = await api.executions.get({ executionId }, options)
  const calls: RecordedCall[] = []
  let known, rules
  let from = 0
  do {
    const { journal } = await api.functions.calls({ executionId, from }, options)
    rules ||= journal?.rules
    known ??= journal?.entries ?? 0
    for (const call of journal?.calls ?? []) calls.push(call)
    from = journal?.next ?? 0
  } while (from > 0)
  return { executionId, input: execution?.input ?? '', context: execution?.context, calls, known, rules }
}
