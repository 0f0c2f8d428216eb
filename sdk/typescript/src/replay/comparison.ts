// Compares a replay with its records or with an earlier run, without the tolerance of ordinary matching.
import { firstDifference } from '../difference.js'
import { CallKind, RecordedCall_Outcome as Outcome } from '../gen/function_pb.js'
import { parse } from '../json.js'
import type { NewCall } from '../work-stream/messages.js'
import { holdsSignal, stepKey } from './journal.js'
import type { Machine } from './machine.js'
import { isOrdered, keepsOldCode } from './records.js'

/**
 * Describes the differences between a run and its records, without any payload. The run needs the option trace.
 * mayContinue allows new calls and a successful end after the last record.
 */
export function* differences(run: Machine, mayContinue: boolean): Generator<string, undefined> {
  const { records, outbox, faultKind } = run
  if (faultKind === 'bug') yield 'the function stalls'
  const missing = records.loaded.find((r) => !r.slot && !r.undecided && !(r.afterFailure && r.handler))
  for (const call of addedCalls(run, mayContinue && !missing)) {
    if (!keepsOldCode(call)) yield `the function makes the new call ${call.name}`
  }
  yield* changedCalls(run, mayContinue)
  if (missing) {
    yield `the function ${faultKind ? 'stalls without making' : 'does not make'} the recorded call ${missing.name}`
  }
  if (faultKind) yield 'the function stalls'
  if (outbox.ending?.case === 'fail') yield 'the function fails'
  if (outbox.ending && !mayContinue) yield 'the function ends instead of waiting'
  if (run.warnings.size > 0) yield 'the replay causes a warning'
}

function addedCalls({ records, trace, outbox }: Machine, onlyInserted: boolean): NewCall[] {
  const recorded = new Set(records.loaded.map(({ ref }) => ref))
  const made = [...(trace ?? [])]
  const end = onlyInserted ? made.findLastIndex(([ref]) => recorded.has(ref)) + 1 : made.length
  const added = made.slice(0, end).flatMap(([ref, call]) => (recorded.has(ref) ? [] : [call]))
  // The trace omits generated defaults, and a mismatch clears the outbox.
  return onlyInserted ? added : [...added, ...outbox.calls]
}

function* changedCalls({ records }: Machine, mayContinue: boolean): Generator<string> {
  let previous = 0
  for (const record of records.loaded) {
    const { slot, name } = record
    if (!slot) continue
    const { call, serial } = slot
    if (call.digest !== record.digest || slot.corrects) yield `the call ${name} has other arguments`
    const sameCompensation = (call.compensatedBy ?? '') === record.compensatedBy
    if (call.name !== name || !sameCompensation || !call.inline !== !record.inline || stepKey(call) !== stepKey(record))
      yield `the call ${name} has other options`
    if (!record.afterFailure && !record.retried && (record.kind !== CallKind.VALUE || isOrdered(record))) {
      if (serial < previous) yield `the call ${name} is made in another order`
      previous = serial
    }
    if (!mayContinue && record.dropped && (record.outcome === Outcome.OPEN || holdsSignal(record)))
      yield `the function no longer waits for ${name}`
  }
}

/** Describes a difference between the calls of a replay and those of the run that it has repeated. */
export function difference(replay: Machine, earlier: Machine): string | undefined {
  const now = replay.trace ?? new Map<string, NewCall>()
  const before = earlier.trace ?? now
  const extra = [...now.keys()].find((ref) => !before.has(ref))
  const missing = [...before.keys()].find((ref) => !now.has(ref))
  if (extra && missing) return `the replay calls ${extra}, but the previous run called ${missing}`
  if (extra) return `the replay calls ${extra}, which the previous run did not call`
  if (missing) return `the replay does not call ${missing}, which the previous run called`
  for (const [ref, { digest, input }] of now) {
    const previous = before.get(ref)
    if (digest === previous?.digest) continue
    const field = firstDifference(parse(input || '{}'), parse(previous?.input || '{}'), 'input', 'the previous run')
    return `the replay calls ${ref} with other arguments than the previous run${field ? `: ${field}` : ''}`
  }
  return replay.outbox.ending && 'the replay ends, but the previous run waited for a result'
}
