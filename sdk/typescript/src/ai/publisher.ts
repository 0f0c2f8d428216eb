import type { StepResult, ToolSet } from 'ai'
import type { Activation } from '../activation.js'
import { emit } from '../attempt.js'
import { invoke } from '../calls.js'
import { CallKind } from '../gen/function_pb.js'
import { PayloadError } from '../json.js'
import type { Slot } from '../replay/branch.js'
import { spec } from '../spec.js'
import type { AgentSteps } from './agent.js'
import { deltaChunks, type ModelChunk, type ToolChunk } from './model-stream.js'
import type { OutputSpec } from './output.js'
import type { AgentStreamPart, TransformListener } from './transforms.js'

/** Lists the parts of a response that its model step has not emitted. It is stored, so a deployment repeats no chunk. */
export type Withheld = ('text' | 'tools' | 'output')[]

/** Ends the reference name of a call that emits text. Older clients show only chunks whose name ends with ".model". */
const textTag = 'text.model'

/** Emits the transformed text, the tool calls or the final output of one model response, in calls of the step NAME.io. */
export class Publisher implements TransformListener {
  private text: ModelChunk[] = []
  /** The finish reason that was emitted last. */
  private reason: string | undefined
  private textEnded = false
  private steps = 0
  private pending: Promise<unknown> = Promise.resolve()

  constructor(
    private readonly activation: Activation,
    private readonly agent: AgentSteps,
    private readonly turn: number,
    private readonly withheld: Withheld,
    private readonly output: OutputSpec | undefined,
  ) {}

  onPart(part: AgentStreamPart): Promise<unknown> | undefined {
    switch (part.type) {
      case 'text-delta':
      case 'reasoning-delta':
        this.text.push(...deltaChunks(part.type === 'text-delta' ? 'text' : 'reasoning', part.text))
        return undefined
      case 'text-end':
        this.textEnded = true
        return undefined
      case 'tool-call':
        // A tool may wait for days, so the text is emitted now. Blocking the stream would delay a guardrail.
        if (!part.providerExecuted) void this.publishText('tool-calls')
        return undefined
      case 'finish-step':
        return this.publishText(this.reason ?? part.finishReason)
      case 'finish':
        return this.publishText(part.finishReason)
      default:
        return undefined
    }
  }

  async onClose(): Promise<unknown> {
    if (this.output && !this.textEnded) this.text = await parsablePrefix(this.text, this.output)
    return this.publishText(this.reason ?? 'other')
  }

  /** Emits the tool calls of a finished turn, and its text unless onPart has received it. */
  onStepEnd({ content, finishReason }: StepResult<ToolSet>): Promise<unknown> {
    const calls = content.filter((part) => part.type === 'tool-call')
    if (this.reason === undefined) {
      this.text = content.flatMap((part) =>
        part.type === 'text' || part.type === 'reasoning' ? deltaChunks(part.type, part.text) : [],
      )
      void this.publishText(calls.some((call) => !call.providerExecuted) ? 'tool-calls' : finishReason)
    }
    if (calls.length === 0 || !this.withheld.includes('tools')) return this.pending
    return this.publish(async () => {
      for (const call of calls) await emitTool(call, content)
    })
  }

  /** Emits the output of a run that has ended with this response, unless it has no answer. It throws if parse does. */
  async onEnd({ text, toolCalls, finishReason }: StepResult<ToolSet>, parse: () => Promise<unknown>): Promise<unknown> {
    const answered = toolCalls.every((call) => call.providerExecuted) && !/^(error|content-filter)$/.test(finishReason)
    if (!answered || !this.withheld.includes('output')) return undefined
    const output = this.output && this.output.name !== 'text' ? await parse() : text
    return this.emitText(deltaChunks('text', typeof output === 'string' ? output : jsonOf(output)), finishReason)
  }

  private publishText(reason: string): Promise<unknown> {
    const text = this.text.splice(0)
    if (!this.withheld.includes('text') || (text.length === 0 && reason === this.reason)) return this.pending
    this.reason = reason
    return this.emitText(text, reason)
  }

  private emitText(text: ModelChunk[], reason: string): Promise<unknown> {
    const chunks: ModelChunk[] = [{ type: 'start' }, ...text, { type: 'finish', reason }]
    return this.publish(async () => {
      for (const chunk of chunks) await emit(chunk)
    }, textTag)
  }

  /** Runs a step after the previous one. Its failure does not end the run, and the next call reports a cancellation. */
  private publish(body: () => Promise<void>, refTag?: string): Promise<unknown> {
    const input = { publish: this.turn, part: ++this.steps }
    const step = { ...this.agent.io[spec], refTag }
    const call = () => this.activation.wait([invoke(step, CallKind.STEP, input, body) as Slot], true)
    return (this.pending = this.pending.then(call))
  }
}

function jsonOf(output: unknown): string {
  return JSON.stringify(output ?? null, (_, value) => (typeof value === 'bigint' ? String(value) : value))
}

/** After stopStream, the framework discards the trailing text that has not changed the partial output. */
async function parsablePrefix(chunks: ModelChunk[], output: OutputSpec): Promise<ModelChunk[]> {
  let [text, previous, length] = ['', '', 0]
  for (const [i, chunk] of chunks.entries()) {
    if (chunk.type !== 'text') continue
    const partial = JSON.stringify(await output.parsePartialOutput({ text: (text += chunk.delta) })) ?? previous
    if (partial !== previous) length = i + 1
    previous = partial
  }
  return chunks.filter(({ type }, i) => type !== 'text' || i < length)
}

async function emitTool(
  { toolCallId: id, toolName: name, input, dynamic, providerExecuted }: StepResult<ToolSet>['toolCalls'][number],
  content: StepResult<ToolSet>['content'],
): Promise<void> {
  const call: ToolChunk = { type: 'tool', id, name, dynamic, providerExecuted }
  const last = content.findLast((part) => 'toolCallId' in part && part.toolCallId === id)
  const output = last?.type === 'tool-result' ? (last.output ?? null) : undefined
  const error = last?.type === 'tool-error' ? 'An error occurred.' : undefined // The message may contain secrets.
  try {
    await emit(JSON.parse(JSON.stringify({ ...call, input, output, error })))
  } catch (cause) {
    if (!(cause instanceof PayloadError)) throw cause
    await emit({ ...call, input: {}, error: 'The tool call is too large for the stream.' } satisfies ToolChunk)
  }
}
