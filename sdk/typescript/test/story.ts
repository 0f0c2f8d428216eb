import assert from 'node:assert/strict'
import { Activation } from '../dist/esm/activation.js'
import { CallKind, CallNote_Kind as Note, RecordedCall_Outcome as Outcome } from '../dist/esm/gen/function_pb.js'
import * as pawl from '../dist/esm/index.js'
import type { Advance } from '../dist/esm/work-stream/messages.js'
import { encode } from '../dist/esm/payload.js'
import { type CallRecord, isInstant } from '../dist/esm/replay/journal.js'
import { spec } from '../dist/esm/spec.js'
import { recorder } from './support.js'

/**
 * Holds the records of one execution, and runs code against them. In the description of a report, "a!" is a call
 * that is sent as interrupted, "a/b" replaces the compensation of b, "-a" is a drop, and "!a" is an interrupt.
 */
export class Story {
  readonly records: CallRecord[] = []
  readonly logger = recorder()
  entries = 0
  options: pawl.FunctionOptions = {}
  valueSeed = ''
  code!: Activation
  last!: Advance

  constructor(private body: () => Promise<unknown>) {}

  /** Runs the code from its first line, and describes the report. */
  replay(body = this.body, declares = (step: string) => step.length === 1): Promise<string> {
    this.body = body
    this.code?.unload()
    const history = { executionId: 'x', input: '{}', calls: this.records.map((r) => ({ ...r })), known: this.entries }
    this.code = new Activation(
      pawl.fn('f', this.options, body)[spec],
      { ...history, valueSeed: this.valueSeed },
      { declares },
      this.logger,
    )
    return this.run()
  }

  /** Ends calls in this order, and continues the loaded run. */
  end(...results: [ref: string, value: unknown, outcome?: Outcome][]): Promise<string> {
    for (const [ref, value, outcome = Outcome.COMPLETED] of results) {
      const record = this.records.find((r) => r.ref === ref)
      assert.ok(record, ref)
      this.code.journal.update([Object.assign(record, { outcome, entry: ++this.entries, output: encode(value) })])
    }
    return this.run()
  }

  /** Journals a cancellation, interrupts these calls, and continues the loaded run. */
  cancel(interrupted: string[] = [], name = 'cancel'): Promise<string> {
    const fields = { id: this.records.length + 1, entry: ++this.entries, digest: 0n, output: '', reason: 'not needed' }
    const record = { ...fields, ref: '$cancel', name, kind: CallKind.CANCELLATION, outcome: Outcome.COMPLETED }
    this.records.push(record)
    this.code.journal.update([{ ...record }])
    return this.interrupt(...interrupted)
  }

  interrupt(...refs: string[]): Promise<string> {
    return this.end(...refs.map((ref): [string, unknown, Outcome] => [ref, {}, Outcome.CANCELED]))
  }

  async run(): Promise<string> {
    await new Promise((idle) => this.code.run(idle))
    const { calls, drops, interrupts, notes, ending } = (this.last = this.code.outbox.take(this.entries))
    for (const call of calls) {
      const outcome = isInstant(call.kind) ? Outcome.COMPLETED : Outcome.OPEN
      const fields = { id: this.records.length + 1, outcome, entry: 0, output: call.input, reason: '' }
      this.records.push({ compensation: false, ...call, ...fields })
    }
    for (const r of this.records) if (drops.includes(r.ref)) Object.assign(r, { outcome: Outcome.DROPPED, entry: 0 })
    for (const r of this.records) r.cleanup ||= notes.some(({ ref, kind }) => ref === r.ref && kind === Note.CLEANUP)
    if (this.code.fault) return `stall: ${this.code.fault}`
    const made = calls.map(
      (call) =>
        call.ref +
        (call.interrupted ? '!' : '') +
        (call.replaces ? `/${call.replaces}` : '') +
        (call.mayRepeat ? `?${call.mayRepeat}` : ''),
    )
    const end = ending?.case === 'return' ? [ending.value.output] : ending ? [ending.case] : []
    return [...made, ...drops.map((ref) => `-${ref}`), ...interrupts.map((ref) => `!${ref}`), ...end].join(' ')
  }
}

/** Returns a generator of integers below a bound. */
export function seeded(seed: number): (bound: number) => number {
  let state = seed
  return (bound) => (state = (state * 48_271) % 2_147_483_647) % bound
}
