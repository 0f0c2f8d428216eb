import { Activation, type History } from '../activation.js'
import { CallKind, RecordedCall_Outcome as Outcome } from '../gen/function_pb.js'
import { parse } from '../json.js'
import type { Logger } from '../log.js'
import { digest } from '../payload.js'
import { Call, type CallOptions, type Slot } from '../replay/branch.js'
import { type CallRecord, isEffect, isInstant, isStepOrTask } from '../replay/journal.js'
import { causesWork, type Code, defaultsName, entityRef, isLoaded } from '../replay/records.js'
import type { Spec } from '../spec.js'
import type { NewCall } from '../work-stream/messages.js'
import type { Recording } from './file.js'

/** The steps that an agent adapter declares for tools. Their input has all arguments, and an id from the model. */
const toolStep = /\.tool(\.|$)/
const noRecord = digest('no record')

export type StepResult = Pick<CallRecord, 'outcome' | 'output' | 'reason'>

export interface OfflineOptions extends Pick<Code, 'declares' | 'declaresStrict'> {
  recording: Recording
  logger: Logger
  breakAt: string | undefined
  /** The reference names of the supplied results. */
  supplied: ReadonlySet<string>
  /** Those of them that differ from the recording. An empty name stands for the function's input. */
  changed: Set<string>
  /** The names of the steps that run instead of using their records. */
  live: ReadonlySet<string>
  runStep(slot: Call): Promise<StepResult>
}

/**
 * Runs a function against a recording. By default, it matches and verifies calls as a worker does. With a changed
 * payload or a live step, it is a simulation: an effect needs a record with the same arguments, or the run stops.
 */
export class OfflineRun extends Activation {
  /** Each call with its input, which the machine discards after the result. */
  readonly made: { slot: Call; input: string; afterEnd: boolean }[] = []
  private readonly simulation: boolean
  /** The code has received a changed payload, so the variables that a closure reads may differ. */
  private diverged: boolean
  private reachedNewEffect = false
  private readonly liveCalls: Call[] = []

  constructor(
    target: Spec,
    history: History,
    readonly options: OfflineOptions,
  ) {
    const { declares, declaresStrict, changed, live, logger, recording } = options
    const simulation = changed.size + live.size > 0
    for (const record of simulation && !recording.hasCancellation ? history.calls : []) {
      // The recorded failure has interrupted this call, but the simulation may not fail.
      if (record.outcome === Outcome.CANCELED) Object.assign(record, { outcome: Outcome.OPEN, entry: 0 })
    }
    super(target, history, { declares, declaresStrict, unverified: simulation }, logger)
    this.simulation = simulation
    this.arrivals.offline = true
    this.diverged = changed.has('') || changed.has(entityRef)
  }

  override get replaying(): boolean {
    return true
  }

  override get logs(): boolean {
    return !this.stopped
  }

  protected override get paused(): boolean {
    return this.reachedNewEffect || this.liveCalls.length > 0
  }

  /** The end of an execution drops its open calls, so a run that waits for one has reached the end of the recording. */
  protected override reopen(): boolean {
    return (
      !this.simulation && !/^(TERMINATED|TIMED_OUT)$/.test(this.options.recording.execution.status) && super.reopen()
    )
  }

  /** Runs the code and its live steps until it ends, stalls or needs a result that the recording lacks. */
  async complete(): Promise<void> {
    do await new Promise((idle) => this.run(idle))
    while (this.simulation && !this.stopped && !this.reachedNewEffect && (await this.supplyResults()))
    this.unload()
  }

  override call<T>(call: NewCall, options: CallOptions = {}): Slot<T> {
    const { changed, breakAt } = this.options
    const { digest, input, kind } = call
    const afterEnd = this.records.reachedEnd
    const exact = options.exact || (this.simulation && causesWork(kind))
    const convert = (record: CallRecord) => {
      this.diverged ||= changed.has(record.ref)
      return options.convert?.(record)
    }
    call.digest = this.digestToMatch(call, options)
    const slot = super.call<T>(call, { ...options, exact, convert, onlyDigest: call.digest === noRecord })
    call.digest = digest
    if (!(slot instanceof Call)) return slot
    const { record } = slot
    this.made.push({ slot, input, afterEnd })
    this.diverged ||= isInstant(kind) && changed.has(record.ref)
    if (this.isLive(slot)) this.liveCalls.push(slot)
    else this.reachedNewEffect ||= this.simulation && isEffect(kind) && !isLoaded(record) && !call.interrupted
    if (record.ref === breakAt) {
      // eslint-disable-next-line no-debugger -- The function's frame is further up in the call stack.
      debugger
    }
    return slot
  }

  /** Reports whether a call runs its step. A supplied result and a recorded interruption take precedence. */
  isLive({ call, record }: Call): boolean {
    const { live, supplied } = this.options
    const interrupted = record.outcome === Outcome.CANCELED || record.outcome === Outcome.DROPPED
    return call.kind === CallKind.STEP && live.has(call.name) && !supplied.has(record.ref) && !interrupted
  }

  /** Describes the difference between the parsed input of a call and a record. */
  compareInput(call: NewCall, input: unknown, ref: string): string | undefined {
    const { recording } = this.options
    const { key = '', input: recorded } = recording.calls.get(ref) ?? {}
    // A deployment may add or remove the key of a step.
    const comparesKeys = !isStepOrTask(call.kind) || (key && call.key)
    if (comparesKeys && key !== (call.key ?? ''))
      return `the key is "${call.key ?? ''}", but the recording has "${key}"`
    return recording.compare(ref, 'input', this.ignoresId(call) ? { ...Object(input), id: Object(recorded).id } : input)
  }

  private ignoresId({ inline, name }: NewCall): boolean {
    return Boolean(inline) && this.options.live.size > 0 && toolStep.test(name)
  }

  /** Returns the digest of the record that a call must use, so that the matcher finds it. */
  private digestToMatch(call: NewCall, { was = [] }: CallOptions): bigint {
    const { live, supplied } = this.options
    const record = [call.name, ...was].map((name) => this.findRecord(call, name)).find(Boolean)
    if (!record) return call.digest
    const stale = call.inline && this.diverged && !live.has(call.name) && !this.ignoresId(call)
    return stale && !supplied.has(record.ref) ? noRecord : record.digest
  }

  private findRecord(call: NewCall, name: string): CallRecord | undefined {
    const group = this.records.group(call.kind, name)
    const oldest = group?.firstUnused() ?? group?.afterFailure.find(({ slot }) => !slot)
    if (!group || !oldest || oldest.digest === call.digest) return oldest
    if (call.kind === CallKind.VALUE && name === defaultsName) {
      return this.options.recording.calls.get(oldest.ref)?.digest === undefined ? oldest : undefined
    }
    if (!causesWork(call.kind) && call.kind !== CallKind.STATE) return undefined
    const input = parse(call.input)
    const fits = (record: CallRecord) => !record.slot && !this.compareInput(call, input, record.ref)
    const equal = group.find(call)
    return equal?.digest === call.digest
      ? equal
      : fits(oldest)
        ? oldest
        : (group.records.find(fits) ?? group.afterFailure.find(fits))
  }

  /** Ends the interrupted calls, as the server would, and runs the live steps. It reports whether the run can proceed. */
  private async supplyResults(): Promise<boolean> {
    const { recording, changed, runStep } = this.options
    const interrupted = [...this.open].filter(
      (slot) =>
        slot.record.outcome === Outcome.OPEN &&
        (this.cancellation.interrupts(slot) || this.settlement.stops(slot.call)),
    )
    for (const { record } of interrupted) this.setResult(record, { outcome: Outcome.CANCELED, output: '', reason: '' })
    const queued = this.liveCalls.splice(0)
    const live = queued.filter((slot) => this.open.has(slot) && this.isLive(slot))
    for (const [{ record }, result] of await Promise.all(
      live.map(async (slot) => [slot, await runStep(slot)] as const),
    )) {
      if (result.outcome !== record.outcome || recording.compare(record.ref, 'output', parse(result.output)))
        changed.add(record.ref)
      this.setResult(record, result)
    }
    return interrupted.length + queued.length > 0
  }

  /** A recorded result keeps its position in the journal. Any other result is delivered first. */
  private setResult(record: CallRecord, result: StepResult): void {
    Object.assign(record, result)
    this.journal.open.delete(record.ref)
    if (record.entry === 0) this.journal.push(record)
  }
}
