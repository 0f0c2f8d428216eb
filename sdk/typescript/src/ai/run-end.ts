import { CallError, Dropped, findCause } from '../errors.js'
import { hasMask, uncheckable } from '../masks.js'
import { inDifferentItems } from '../replay/branch-path.js'
import { type CallRecord, isInstant } from '../replay/journal.js'
import { isLoaded, isRemoved } from '../replay/records.js'
import type { AgentRun } from './agent.js'
import type { EndRecord, EndValue } from './end-records.js'
import type { ModelResponse } from './model-stream.js'
import { incompatible, interceptOutput, type OutputSpec, restoreOutput, storeOutput } from './output.js'
import { ParsedValues } from './parsed-values.js'
import { unmarshal } from './values.js'

/** A model response that a run has received. */
export interface Turn {
  record: CallRecord
  /** The recorded position in its run, from 1. Release 0.4 did not record it. */
  runTurn: number | undefined
  /** The position of the current request in its run. */
  position: number
  /** The parts of the response in their stored form. */
  content: ModelResponse['content']
  /** The model's own text. It is undefined for structured output. */
  text: string | undefined
  /** The response was requested with another output schema. */
  formatChanged: boolean
  /** The response has answered a user's message, but the current request ends with a tool result. */
  startsRun: boolean
}

/** Records the end of one run of an agent, and stalls a replay in which that run would end differently. */
export class RunEnd {
  private turns = 0
  private tools = 0
  private readonly first: string
  private recorded: EndRecord | undefined
  private values: ParsedValues | undefined

  constructor(
    private readonly run: AgentRun,
    private readonly agent: string,
    private last: Turn,
  ) {
    this.first = last.record.ref
    const newest = run.ends.of(this.first).findLast(({ value }) => 'turns' in value)
    this.recorded = typeof newest?.value.turns === 'number' ? newest : undefined
  }

  /** Must be called for each response, including the first one. */
  addTurn(turn: Turn): ParsedValues {
    this.last = turn
    this.tools = 0
    this.turns = turn.position
    const misplaced = typeof turn.runTurn === 'number' ? turn.runTurn !== this.turns : this.turns > 1 && turn.startsRun
    if (misplaced) void this.stall(`would receive ${turn.record.ref}, which belongs to another run`)
    return (this.values = new ParsedValues(this.run, this, turn, this.recordsOfLastTurn()))
  }

  /** Checks a further model call before it is sent. */
  beforeTurn(record: CallRecord): void {
    if (this.turns >= (this.recorded?.value.turns ?? Infinity)) return this.resume('calls the model again')
    const later = !this.recorded && this.findLaterCall(record)
    if (later) void this.stall(`has finished before ${later.ref}, but now calls the model again`)
  }

  beforeTool(): void {
    const { turns, tools = Infinity } = this.recorded?.value ?? {}
    if (++this.tools <= tools || turns !== this.turns) return
    // The check of the approval rules has a more specific message, so it runs first. No call is sent in between.
    this.run.activation.enqueue(() => this.resume('calls another tool'))
  }

  /** Handles the end of the framework's loop. The telemetry settings can hide output and text. */
  finish(output: OutputSpec | undefined, usage: object, text: string | undefined): void {
    const { last } = this
    this.settle({ text: last.text === undefined || last.text === text ? undefined : (text ?? null) })
    if (output?.name === 'text' && !last.formatChanged) return
    const intercepted = output && interceptOutput(output, usage, (parse, text) => this.parseOutput(parse, text))
    if (!intercepted && last.formatChanged) void this.stall('has an answer for another output schema')
  }

  /** Handles an error of the loop, which is undefined if it is hidden. A failed call can be retried, so it is no end. */
  fail(error: unknown): void {
    if (error === undefined || isInterruption(error)) return
    this.settle({ error: nameOf(error) })
  }

  private settle({ text, error }: Pick<EndValue, 'text' | 'error'>): void {
    const { recorded, turns, tools } = this
    const change = recorded && describeChange(recorded.value, { turns, text, error })
    if (change && this.run.ends.isFinal(recorded)) return void this.stall(`has finished, but now ${change}`)
    if (!recorded || change || recorded.record.afterFailure) this.write({ turns, tools, text, error })
  }

  private resume(action: string): void {
    if (!this.recorded) return
    if (this.run.ends.isFinal(this.recorded)) return void this.stall(`has finished, but now ${action}`)
    this.recorded = undefined
    this.write({ turns: null })
  }

  private async parseOutput(parse: () => Promise<unknown>, text: string): Promise<unknown> {
    const { ends } = this.run
    const recorded = this.recordsOfLastTurn().findLast(
      ({ value }) => !('turns' in value || 'toolCall' in value || 'element' in value),
    )
    let parsed
    try {
      parsed = await parse()
    } catch (error) {
      if (recorded?.value.error || isInterruption(error)) throw error
      if (recorded || this.last.formatChanged)
        return this.stall('has an answer that the output schema now rejects', text)
      this.write({ error: nameOf(error) })
      throw error
    }
    if (recorded) {
      const stored = unmarshal<{ output?: unknown }>(recorded.value._masked ?? recorded.value)
      const output = 'output' in stored ? restoreOutput(parsed, stored.output) : parsed
      if (output !== incompatible && !recorded.value.error) return output
      const change = recorded.value.error ? 'accepts its invalid answer' : 'has an output with other fields or types'
      if (ends.isFinal(recorded)) return this.stall(`has finished, but now ${change}`, text)
    }
    if (Array.isArray(parsed) && this.values) parsed = await this.values.restoreElements(parsed)
    this.write(Object(parsed) === parsed ? storeOutput(parsed) : { _masked: storeOutput(parsed) })
    return parsed
  }

  private recordsOfLastTurn(): EndRecord[] {
    return this.run.ends.of(this.first).filter(({ value }) => value.last === this.last.record.ref)
  }

  /** Adds a record, unless release 0.4 has already passed this point. Its result is unknown, and may have differed. */
  write(fields: Partial<EndValue>): void {
    if (this.findLaterCall()) return
    this.run.ends.add(this.agent, { first: this.first, last: this.last.record.ref, ...fields })
  }

  /** For a response of release 0.4, returns a call that followed it and preceded next, but that this replay has not made. */
  private findLaterCall(next?: CallRecord): CallRecord | undefined {
    const { record: last, runTurn } = this.last
    if (runTurn !== undefined || !isLoaded(last)) return undefined
    return this.run.activation.records.loaded
      .slice(last.place, next && isLoaded(next) ? next.place : undefined)
      .find(
        (record) =>
          !record.slot &&
          !isInstant(record.kind) &&
          !isRemoved(record) &&
          !inDifferentItems(record.branch, last.branch),
      )
  }

  /** Stalls the function. answer is the model's JSON, which a recording may have masked. */
  stall(problem: string, answer = ''): Promise<never> {
    const subject = `agent ${this.agent}: the run that began with ${this.first}`
    // Only pawl.check and pawl.replay have no seed, and only they read masked data.
    if (hasMask(answer) && !this.run.activation.valueSeed)
      return this.run.refuse(`${subject} has a masked answer, ${uncheckable}`, 'mismatch')
    const advice =
      'restore the agent and its schemas, or keep them for open executions by calling pawl.since before the run'
    return this.run.refuse(`${subject} ${problem}; ${advice}`, 'mismatch')
  }
}

function describeChange(before: EndValue, now: Partial<EndValue>): string | undefined {
  if (now.turns !== before.turns) return `ends after ${now.turns} of its ${before.turns} model calls`
  if (Boolean(now.error) !== Boolean(before.error)) return now.error ? `throws ${now.error}` : 'ends without its error'
  const known = now.text !== null && before.text !== null && before.text !== '***'
  return known && now.text !== before.text ? 'has another text' : undefined
}

function isInterruption(error: unknown): boolean {
  return Boolean(findCause(error, CallError) ?? findCause(error, Dropped))
}

function nameOf(error: unknown): string {
  return (error instanceof Error && error.name) || 'Error'
}
