// Records the tool inputs and array elements that the framework parses from a model response. Every replay parses the
// response again, so an edited schema could otherwise change a value that a person has approved.
import { isDeepStrictEqual } from 'node:util'
import { stringify } from '../json.js'
import { hasMask } from '../masks.js'
import type { AgentRun } from './agent.js'
import type { EndRecord, EndValue } from './end-records.js'
import { incompatible, type OutputSpec, restoreOutput, storeOutput } from './output.js'
import type { RunEnd, Turn } from './run-end.js'
import type { OutputChunk } from './transforms.js'
import { isPlainObject, unmarshal } from './values.js'

const selectionChanged = 'now streams different array elements'

/** Keeps the parsed values of one model response the same in every replay, or stalls the function. */
export class ParsedValues {
  /** The positions of the response's tool calls that the framework has parsed. */
  private readonly parsedCalls = new Set<number>()
  private readonly elements: unknown[] = []
  private readonly recordedElements: unknown[] = []
  private textLength = 0

  constructor(
    private readonly run: AgentRun,
    private readonly end: RunEnd,
    private readonly turn: Turn,
    private readonly records: EndRecord[],
  ) {
    for (const part of turn.content) if (part.type === 'tool-call') run.parsedValues.set(part.toolCallId, this)
    for (const record of records) {
      const { element } = record.value
      if (element === undefined || !run.ends.isFinal(record)) continue
      const values = loadValue(record)
      if (!Array.isArray(values)) continue
      this.recordedElements.length = element // A newer record replaces all elements from its index.
      values.forEach((value, i) => (this.recordedElements[element + i] = value))
    }
  }

  /** Checks a tool's input after its schema, repairToolCall and refineToolInput. It may restore the input in place. */
  onToolInput(id: string, input: unknown): Promise<never> | undefined {
    const { activation, approvals, ends } = this.run
    const toolCall = this.turn.content.findIndex(
      (part, i) => part.type === 'tool-call' && part.toolCallId === id && !this.parsedCalls.has(i),
    )
    const part = this.turn.content[toolCall]
    if (part?.type !== 'tool-call') return undefined
    this.parsedCalls.add(toolCall)
    const current = unmarshal<{ output?: unknown }>(storeOutput(input)).output
    const record = this.records.findLast(({ value }) => value.toolCall === toolCall)
    // An input that equals the model's arguments needs no record.
    const previous: unknown = record ? loadValue(record) : JSON.parse(stringify(part.input))
    if (isDeepStrictEqual(current, previous)) return undefined
    if (!(record ? ends.isFinal(record) : this.passedEarlier)) return void this.write({ toolCall }, input)
    if (keepsValues(current, previous)) return undefined
    // The framework validates an approved call again, and would reject a restored input.
    const restorable = record && !activation.config.strict && !approvals.wasRequested(id)
    if (restorable && restoreInPlace(input, previous)) return undefined
    return this.stall(`now parses a different input for the recorded call ${id} of the tool ${part.toolName}`)
  }

  /** Records the new elements of a partial array output, or replaces them with the recorded ones. */
  async onArrayChunk(chunk: OutputChunk): Promise<void> {
    const { part, partialOutput } = chunk
    const element = this.elements.length
    if (part?.type === 'text-delta') this.textLength += part.text.length
    if (part?.type === 'finish-step' && element < this.recordedElements.length) return this.stall(selectionChanged)
    if (!Array.isArray(partialOutput)) return
    if (partialOutput.length > element) {
      if (this.selectsOtherElements(element, partialOutput.length)) return this.stall(selectionChanged)
      const added = await this.restoreElements(partialOutput.slice(element), element)
      if (element >= this.recordedElements.length) this.write({ element, textLength: this.textLength }, added)
      for (const value of added) this.elements.push(value)
    }
    chunk.partialOutput = this.elements.slice(0, partialOutput.length)
  }

  /**
   * Records the elements of a streamed array in a forward-only function, and stalls if a replay parses other ones.
   * The framework has no public hook that could replace the values in elementStream.
   */
  async checkElements(output: OutputSpec, text: string): Promise<void> {
    const parse = async () => {
      const partial: unknown = (await output.parsePartialOutput({ text }))?.partial ?? []
      return unmarshal<{ output?: unknown }>(storeOutput(partial)).output
    }
    const elements = await parse()
    if (!isDeepStrictEqual(elements, await parse())) {
      return this.run.refuse(
        'the schema of a streamed Output.array generates a value, such as an id, which would differ in each replay; ' +
          'use generateText, or add the value in the function',
      )
    }
    const record = this.records.findLast(({ value }) => value.element === 0)
    if (record && keepsValues(elements, loadValue(record))) return
    if (record && this.run.ends.isFinal(record)) return this.stall(selectionChanged)
    this.write({ element: 0 }, elements)
  }

  /** Replaces the elements that have a record. start is the index of the first element in the whole output. */
  restoreElements(elements: unknown[], start = 0): unknown[] | Promise<never> {
    const restored = elements.map((value, i) =>
      start + i in this.recordedElements ? restoreOutput(value, this.recordedElements[start + i]) : value,
    )
    return restored.includes(incompatible) ? this.stall('now has an element with other fields or types') : restored
  }

  /** The framework skips invalid elements, so an edited schema can move an element to another index. */
  private selectsOtherElements(start: number, end: number): boolean {
    const record = this.records.findLast(({ value }) => value.element === start)
    if (!record) return start < this.recordedElements.length || this.passedEarlier
    const values = loadValue(record)
    if (!this.run.ends.isFinal(record) || !Array.isArray(values)) return false
    return values.length !== end - start || (record.value.textLength !== this.textLength && !hasMask(this.answer))
  }

  /** Reports whether an earlier run has passed this point. It ignores release 0.4, which recorded no parsed values. */
  private get passedEarlier(): boolean {
    const { matcher, records } = this.run.activation
    return this.turn.runTurn !== undefined && matcher.past && !records.reachedNewest
  }

  private get answer(): string {
    return JSON.stringify(storeOutput(this.turn.content))
  }

  private write(key: Pick<EndValue, 'toolCall' | 'element' | 'textLength'>, value: unknown): void {
    const stored = storeOutput(value)
    const hasFields = [value].flat().every((item) => Object(item) === item)
    this.end.write({ ...key, ...(hasFields ? stored : { _masked: stored }) })
  }

  private stall(problem: string): Promise<never> {
    return this.end.stall(problem, this.answer)
  }
}

function loadValue({ value }: EndRecord): unknown {
  if (value._masked === '***') return '***'
  return unmarshal<{ output?: unknown }>(structuredClone(value._masked ?? value)).output
}

/** Reports whether current has all values of previous. A deployment may add a field with a default. */
function keepsValues(current: unknown, previous: unknown): boolean {
  if (Array.isArray(current) && Array.isArray(previous))
    return current.length === previous.length && previous.every((item, i) => keepsValues(current[i], item))
  if (isPlainObject(current) && isPlainObject(previous))
    return Object.entries(previous).every(([key, field]) => keepsValues(current[key], field))
  return previous === '***' || isDeepStrictEqual(current, previous)
}

function restoreInPlace(input: unknown, recorded: unknown): boolean {
  const restored = restoreOutput(input, recorded)
  if (!isPlainObject(input) || !isPlainObject(restored)) return false
  return Object.entries(restored).every(([key, value]) => Reflect.set(input, key, value))
}
