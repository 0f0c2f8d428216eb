import { AssertionError } from 'node:assert'
import { withTraceOf } from '../errors.js'
import { CallKind, RecordedCall_Outcome as Outcome } from '../gen/function_pb.js'
import { parse } from '../json.js'
import { decode } from '../payload.js'
import { isInstant } from '../replay/journal.js'
import { causesWork, isLoaded } from '../replay/records.js'
import type { FileCall, Recording } from './file.js'
import type { OfflineRun } from './offline-run.js'

/** The number of masked paths that a reason lists. */
const maxHints = 10
const statuses = {
  return: 'completed',
  fail: 'failed',
  canceled: 'canceled',
  continue: 'continued',
  suspend: 'waiting',
} as const

/** The end of a replay. `waiting` means that the function needs a result that the recording lacks. */
export type ReplayStatus = 'completed' | 'failed' | 'canceled' | 'continued' | 'waiting' | 'stalled'

/** A call that has no record. */
export interface ReplayCall {
  /** The reference name that the call would get. */
  ref: string
  /** The name of the step, function or signal. */
  name: string
  /** The arguments as JSON data. */
  input: unknown
}

/** The result of {@link replay}. */
export class ReplayOutcome {
  /** The way in which the replay ended. */
  readonly status: ReplayStatus
  /** The function's result as JSON data, if it has completed. */
  readonly result: unknown
  /** The reason for a failure or a stall, or an empty string. */
  readonly reason: string
  /** The effects and waits that have no record, and have not run. */
  readonly newCalls: ReplayCall[]
  /** Describes each difference from the recording. Masked values are not compared. */
  readonly differences: string[]

  /** @internal */
  constructor(run: OfflineRun) {
    const { fault, faultError, outbox } = run
    const { ending } = outbox
    const stalled = fault !== undefined && run.faultKind !== 'rejected signal'
    const reason = ending?.case === 'fail' ? ending.value.reason : withTraceOf(fault ?? '', faultError)
    this.status = stalled ? 'stalled' : statuses[ending?.case ?? 'suspend']
    this.result = ending?.case === 'return' ? decode(ending.value.output, {}) : undefined
    this.reason = stalled || reason.startsWith('input: ') ? reason + maskingHint(run) : reason
    this.newCalls = run.made
      .filter(
        ({ slot }) => (slot.corrects || !isLoaded(slot.record)) && !isInstant(slot.call.kind) && !run.isLive(slot),
      )
      .map(({ slot: { record }, input }) => ({ ref: record.ref, name: record.name, input: decode(input, {}) }))
    this.differences = stalled
      ? [`the function stalls: ${this.reason}`, ...changedCalls(run)]
      : [...changedCalls(run), ...unusedCalls(run), ...changedOutcome(run, this)]
  }

  /**
   * Checks that the code behaves as recorded.
   *
   * @throws `AssertionError` with the first difference: a stall, a new or unused effect, changed arguments, or another
   * outcome.
   */
  assertSame(): void {
    const [first, ...rest] = this.differences
    const more = rest.length > 0 ? ` (and ${rest.length} more)` : ''
    if (first) throw new AssertionError({ message: `the replay differs from the recording: ${first}${more}` })
  }
}

/** Reports whether the recording ends before the function does, so that the code may continue after its last call. */
function isPartial({ execution: { status }, hasCancellation }: Recording): boolean {
  return status === 'TERMINATED' || status === 'TIMED_OUT'
    ? !hasCancellation
    : status !== 'COMPLETED' && status !== 'FAILED'
}

function* changedCalls(run: OfflineRun): Generator<string> {
  const partial = isPartial(run.options.recording)
  const unregistered = unregisteredCompensations(run.options.recording)
  for (const { slot, input, afterEnd } of run.made) {
    const { call, record } = slot
    const { kind, ref } = record
    const observable = causesWork(kind) || kind === CallKind.REPLY
    if (!isLoaded(record)) {
      const ran =
        kind === CallKind.COMPENSATION &&
        [...unregistered].find(({ name, ref }) => name === call.name && !run.compareInput(call, parse(input), ref))
      if (ran) unregistered.delete(ran)
      else if ((observable || !isInstant(kind)) && !(partial && afterEnd))
        yield `the function makes the new call ${ref}`
    } else if (slot.corrects) {
      yield `the function corrects the arguments of ${call.replaces}`
    } else if (kind === CallKind.SLEEP) {
      if (slot.byPlace) yield `the call ${ref} has another duration or deadline`
    } else if (kind === CallKind.REPLY || (kind !== CallKind.VALUE && call.digest !== record.digest && input)) {
      const difference = !slot.options.implicit && run.compareInput(call, parse(input), ref)
      if (difference) yield `the call ${ref} has other arguments: ${difference}`
    }
  }
}

/** Returns the compensations that ran under protocol 1, which did not record their registration. */
function unregisteredCompensations(recording: Recording): Set<FileCall> {
  const calls = [...recording.calls.values()]
  const registered = new Set(
    calls.map(({ kind, name, compensatedBy }) => (kind === 'COMPENSATION' ? name : compensatedBy)),
  )
  return new Set(calls.filter(({ compensation, name }) => compensation && !registered.has(name)))
}

function* unusedCalls({ records }: OfflineRun): Generator<string> {
  for (const { slot, kind, outcome, ref, afterFailure } of records.loaded) {
    if (slot || afterFailure || outcome === Outcome.DROPPED) continue
    if (causesWork(kind) || kind === CallKind.REPLY) yield `the function does not make the recorded call ${ref}`
  }
}

function* changedOutcome(
  { options, outbox, records }: OfflineRun,
  { status, reason }: ReplayOutcome,
): Generator<string> {
  const { recording } = options
  const { ending } = outbox
  const recorded = recording.execution.status
  const fits = isPartial(recording)
    ? status === 'waiting' || records.reachedEnd
    : recorded === 'COMPLETED' || recorded === 'FAILED'
      ? status === recorded.toLowerCase()
      : status === 'canceled' || status === 'waiting'
  if (!fits) {
    yield `the status is ${status}, but the recorded execution is ${recorded}${reason && `: ${reason}`}`
  } else if (!isPartial(recording) && (ending?.case === 'return' || ending?.case === 'fail')) {
    const difference = recording.compare('', 'output', parse(ending.value.output))
    if (difference) yield `the function has another ${ending.case === 'return' ? 'result' : 'error'}: ${difference}`
  }
}

/** Lists the most recent masked values that the code may have received, because they can cause a stall. */
function maskingHint({ options: { recording, supplied }, records }: OfflineRun): string {
  const unused = new Set(records.loaded.filter(({ slot }) => !slot).map(({ ref }) => ref))
  const hints = [...recording.masked].flatMap(([ref, paths]) =>
    [...paths]
      .filter((path) => path.startsWith(ref ? 'output' : 'input') && !unused.has(ref) && !supplied.has(ref))
      .map((path) => (ref ? `results['${ref}']${path.slice('output'.length)}` : path)),
  )
  return hints.length > 0
    ? `\nThe recording has masked values; supply them in the options: ${hints.slice(-maxHints).join(', ')}`
    : ''
}
