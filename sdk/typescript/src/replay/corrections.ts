// A recorded step keeps its arguments. After an operator has recorded that it had no effect, the code may replace it
// with a call that has other arguments. See "Corrected arguments" in docs/internals/forward-only.md.
import { RecordedCall_Outcome as Outcome } from '../gen/function_pb.js'
import type { Call } from './branch.js'
import { type CallRecord, isStepOrTask, stepKey } from './journal.js'
import type { Group, Loaded } from './records.js'

/** Returns the record of a group that a call with other arguments may replace. */
export function correctableRecord(group: Group, { call, machine, options }: Call): Loaded | undefined {
  if (!machine.forwardOnly || !isStepOrTask(call.kind) || machine.config.unverified) return undefined
  const record = group.firstUnusedWithKey(stepKey(call))
  if (!record?.notHappened) return undefined
  // A call that is not strict, or whose name is dropped, does not stall at a finished record. The code may therefore
  // have acted on that record's error already.
  return record.outcome === Outcome.OPEN || (options.strict && !group.removed) ? record : undefined
}

/** Turns a loaded record into the record of the call that corrects it. It keeps its place, as in every later replay. */
export function replaceRecord({ call, machine }: Call, wrong: CallRecord, fields: CallRecord): CallRecord {
  call.replaces = wrong.ref
  machine.journal.open.delete(wrong.ref)
  machine.matcher.addedCall = true
  const stale = { notHappened: false, unknownOutcome: false, input: '', parsedInput: undefined }
  return Object.assign(wrong, stale, { inline: call.inline }, fields)
}

/** Returns the part of a stall reason that explains how to correct the arguments of a record, or an empty string. */
export function correctionAdvice({ machine }: Call, { kind, ref, outcome, unknownOutcome }: CallRecord): string {
  if (!machine.forwardOnly || !isStepOrTask(kind) || (outcome !== Outcome.OPEN && !unknownOutcome)) return ''
  return `; if the arguments of ${ref} were wrong and it had no effect, record that with \`pawl execution resolve --not-happened\``
}
