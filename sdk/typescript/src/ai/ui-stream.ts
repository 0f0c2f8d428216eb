import type { UIMessageChunk } from 'ai'
import type { Execution } from '../client/execution.js'
import type { Chunk } from '../client/follow.js'
import { checkKeys } from '../validation.js'
import type { ModelChunk, ToolChunk } from './model-stream.js'

/** Options of {@link toUIMessageStream}. */
export interface UIStreamOptions {
  /**
   * Ends the stream after the first model response without a tool call. Use it for a conversation whose execution
   * stays open. By default, the stream ends with the execution.
   */
  oneAnswer?: boolean
}

const agentRef = /\.(model|io)(__\d+)?$/

/**
 * Returns the chunks that an execution's agents publish, in the format for `createUIMessageStreamResponse` and `useChat`.
 * A retried model call replaces its earlier text. Canceling the stream does not cancel the execution.
 *
 * @param cursor - The position after which to read. After each model call, the message has it as `metadata.cursor`.
 * @throws `TypeError` if the cursor or an option is invalid.
 */
export function toUIMessageStream(
  execution: Execution<unknown>,
  cursor = 0,
  options: UIStreamOptions = {},
): ReadableStream<UIMessageChunk> {
  if (!Number.isSafeInteger(cursor) || cursor < 0)
    throw new TypeError(`cursor is ${cursor}, but must be an integer from 0`)
  checkKeys(options, ['oneAnswer'])
  const reading = new AbortController()
  const chunks = read(execution, cursor, options, reading.signal)
  return new ReadableStream({
    async pull(controller) {
      const next = await chunks.next()
      if (next.done) controller.close()
      else controller.enqueue(next.value)
    },
    cancel: (reason) => reading.abort(reason),
  })
}

async function* read(
  execution: Execution<unknown>,
  after: number,
  { oneAnswer }: UIStreamOptions,
  signal: AbortSignal,
): AsyncGenerator<UIMessageChunk, void> {
  const step = new UIStep()
  let answered = false
  yield { type: 'start' }
  for await (const chunk of execution.stream<ModelChunk | ToolChunk | null>({ after, signal })) {
    const { data, ref, cursor, missed } = chunk
    if (missed > 0) return void (yield { type: 'error', errorText: `${missed} chunks of the response have expired` })
    if (!data || !agentRef.test(ref)) continue
    if (data.type === 'tool') {
      yield* toolChunks(data)
      continue
    }
    yield* step.add({ ...chunk, data })
    if (data.type !== 'finish') continue
    yield { type: 'message-metadata', messageMetadata: { cursor } }
    answered = Boolean(oneAnswer) && data.reason !== 'tool-calls'
    if (answered) break
  }
  yield* step.finish()
  const status = answered ? 'COMPLETED' : (await execution.get({ signal })).status
  // The reason is omitted, because this stream goes to a browser.
  if (status === 'COMPLETED' || status === 'TERMINATED') yield { type: status === 'COMPLETED' ? 'finish' : 'abort' }
  else yield { type: 'error', errorText: `the execution has ended as ${status}` }
}

function* toolChunks({
  id,
  name,
  input,
  output,
  error,
  dynamic,
  providerExecuted,
}: ToolChunk): Generator<UIMessageChunk> {
  const call = { toolCallId: id, dynamic, providerExecuted }
  yield { type: 'tool-input-available', ...call, toolName: name, input }
  if (error !== undefined) yield { type: 'tool-output-error', ...call, errorText: error }
  else if (output !== undefined) yield { type: 'tool-output-available', ...call, output }
}

interface ModelCall {
  texts: Map<'text' | 'reasoning', string>
  finished: boolean
}

/** Tracks the overlapping model calls that form one step of a UI message. A client can reset only a whole step. */
class UIStep {
  private readonly calls = new Map<string, ModelCall>();

  *add({ ref, first, data }: Chunk<ModelChunk>): Generator<UIMessageChunk> {
    if (first && this.calls.delete(ref)) {
      yield* this.reset()
    } else if (!this.calls.has(ref) && [...this.calls.values()].every(({ finished }) => finished)) {
      yield* this.finish()
      yield { type: 'start-step' }
    }
    const call: ModelCall = this.calls.get(ref) ?? { texts: new Map(), finished: false }
    this.calls.set(ref, call)
    call.finished ||= data.type === 'finish'
    if (data.type !== 'text' && data.type !== 'reasoning') return
    const { type, delta } = data
    if (!call.texts.has(type)) yield { type: `${type}-start`, id: ref }
    call.texts.set(type, (call.texts.get(type) ?? '') + delta)
    yield { type: `${type}-delta`, id: ref, delta }
  }

  *finish(): Generator<UIMessageChunk> {
    for (const [id, { texts }] of this.calls) for (const type of texts.keys()) yield { type: `${type}-end`, id }
    if (this.calls.size > 0) yield { type: 'finish-step' }
    this.calls.clear()
  }

  /** Clears the step, and sends the text of the remaining calls again. */
  private *reset(): Generator<UIMessageChunk> {
    yield { type: 'reset-step' }
    for (const [id, { texts }] of this.calls) {
      for (const [type, delta] of texts) {
        yield { type: `${type}-start`, id }
        yield { type: `${type}-delta`, id, delta }
      }
    }
  }
}
