import { CallKind, RecordedCall_Outcome as Outcome } from '../gen/function_pb.js'
import { parse } from '../json.js'
import type { NewCall } from '../work-stream/messages.js'
import type { Call, CallOptions } from './branch.js'
import type { CallRecord } from './journal.js'
import { LazyMap } from './lazy.js'
import type { Machine } from './machine.js'
import { addDropped } from './records.js'

/**
 * Records compensations. A compensation is either declared by its step or registered by the function. A deployment
 * may switch between the two forms while an execution is open, and the effect must still be undone exactly once.
 */
export class Compensations {
  /** Calls whose record has a compensation that the code no longer declares, by the name of that compensation. */
  private readonly undeclared = new LazyMap<string, Call[]>()

  constructor(private readonly machine: Machine) {}

  /** Registers a compensation, or finds its record. */
  register(call: NewCall, options: CallOptions): void {
    const source = this.machine.path.lastResult
    if (source && !source.paired) {
      const { ref, compensatedBy = '' } = source.record
      const declared = source.call.compensatedBy === call.name
      const recorded = compensatedBy === call.name || (options.was?.includes(compensatedBy) ?? false)
      source.paired = declared
        ? source.call.digest === call.digest && (recorded || lacksCompensation(source))
        : recorded
      if (source.paired && !recorded) return // The delivery of the result has made this registration.
      if (source.paired) call.replaces = ref
    }
    void this.machine.call(call, { ...options, source })
  }

  /** Must be called when a call has been matched with a loaded record. */
  matched(slot: Call): void {
    const name = slot.record.compensatedBy
    if (!name || slot.call.compensatedBy || this.machine.config.dropped.includes(name)) return
    const calls = this.undeclared.get(name) ?? []
    this.undeclared.set(name, calls)
    calls.push(slot)
  }

  /** Registers the declared compensation of a call that older code made without it. */
  delivered(source: Call): void {
    if (!lacksCompensation(source)) return
    const { compensatedBy: name = '', kind, input, digest, domain } = source.call
    // After a success, the older code may have registered the same step with other arguments.
    const exact = source.record.outcome !== Outcome.COMPLETED
    const { compensationWas: was, declaration } = source.options
    const options = { was, declaration, exact, implicit: true, source }
    const child = kind === CallKind.CHILD
    const call: NewCall = { ref: '', kind: CallKind.COMPENSATION, name, input, digest, domain, child }
    if (this.machine.forwardOnly && !child) call.replaces = source.record.ref
    void this.machine.call(call, options)
  }

  /** Returns the reason for a stall if a new registration may double a compensation, or undo the wrong amount. */
  verify({ call, serial, options: { source } }: Call, previous: CallRecord | undefined): string | undefined {
    const { records, config, forwardOnly } = this.machine
    const replaced = records.registrations.get(previous)?.firstUnused()
    if (replaced) {
      const both = forwardOnly ? 'guard the change with pawl.since' : `${addDropped(replaced)} if both should run`
      return (
        `the function registers ${call.name} in place of the recorded ${replaced.ref}, so both would run; ` +
        `add { was: ['${replaced.name}'] } to the new step, or ${both}`
      )
    }
    if (source?.byPlace && !hasScalarsOf(call.input, [source.record.output, config.input])) {
      return (
        `the function registers ${call.name} after the call ${source.record.ref}, which ran with other arguments than ` +
        'the code now passes; restore the arguments, or guard the change with pawl.since'
      )
    }
    if (call.replaces) return undefined
    for (const { paired, record, serial: made } of this.undeclared.get(call.name)?.splice(0) ?? []) {
      if (paired || !record.compensatedBy || (record.outcome !== Outcome.COMPLETED && made < serial)) continue
      return (
        `the function registers ${call.name}, but the recorded call ${record.ref} already declares it, so it could run ` +
        `twice; restore the compensation option, or ${addDropped(call)} if it undoes other work`
      )
    }
    return undefined
  }
}

/** Reports whether the code declares a compensation that the call's record does not have. */
function lacksCompensation({ call, record }: Call): boolean {
  if (call.kind === CallKind.CHILD && record.outcome !== Outcome.COMPLETED) return false
  return Boolean(call.compensatedBy) && !record.compensatedBy && record.outcome !== Outcome.CANCELED
}

/** Reports whether each scalar in input occurs in one of the sources. All are JSON. */
function hasScalarsOf(input: string, sources: string[]): boolean {
  const available = new Set(scalars(sources.map((text) => parse(text || '{}'))))
  return scalars(parse(input)).every((value) => available.has(value))
}

function scalars(value: unknown): unknown[] {
  return typeof value === 'object' ? Object.values(value ?? {}).flatMap(scalars) : [value]
}
