// Converts between the stream of a model and its complete response, so that both kinds of call have the same record.
import type { wrapLanguageModel } from 'ai'
import { emit } from '../attempt.js'
import { Failure } from '../errors.js'
import { maxPayload } from '../payload.js'
import { classicTerminal } from '../terminal-errors.js'
import type { StreamPlan } from './agent-call.js'

export type Model = ReturnType<typeof wrapLanguageModel>
export type ModelParams = Parameters<Model['doGenerate']>[0]
export type ModelResponse = Awaited<ReturnType<Model['doGenerate']>> & {
  /** The lengths of the deltas of each content part. */
  deltas?: number[][]
}
type ModelStream = Awaited<ReturnType<Model['doStream']>>['stream']
type StreamPart = ModelStream extends ReadableStream<infer Part> ? Part : never
type BlockPart = Extract<StreamPart, { type: `${'text' | 'reasoning'}-${'start' | 'delta' | 'end'}` }>
type Block = Extract<ModelResponse['content'][number], { type: 'text' | 'reasoning' }>

/** The values that a streaming model step emits. */
export type ModelChunk =
  { type: 'start' } | { type: 'text' | 'reasoning'; delta: string } | { type: 'finish'; reason: string }

/** A tool call with its result. A call that has not run has neither an output nor an error. */
export interface ToolChunk {
  type: 'tool'
  id: string
  name: string
  input?: unknown
  output?: unknown
  error?: string
  dynamic?: boolean
  providerExecuted?: boolean
}

/** Splits a delta so that each chunk fits into 256 KiB, even if JSON escapes every character. */
const deltaSlices = /.{1,32768}/gsu

export function deltaChunks(type: Block['type'], text: string): ModelChunk[] {
  return (text.match(deltaSlices) ?? []).map((delta) => ({ type, delta }))
}

/** Returns the merged response of a stream, and emits its deltas if live is set. It throws if the stream is incomplete. */
export async function mergeStream(stream: ModelStream, { live, keepsDeltas }: StreamPlan): Promise<ModelResponse> {
  const publish = async (chunk: ModelChunk) => (live ? emit(chunk) : undefined)
  const merger = new Merger(publish)
  await publish({ type: 'start' }) // It replaces the text of an earlier attempt, even if this one has none.
  for await (const part of stream) await merger.add(part)
  const { finishReason, usage } = merger.merged
  if (!usage || !finishReason || isIncomplete(finishReason)) {
    throw new Failure("the model's stream ended without a finish reason", { type: 'IncompleteStream' })
  }
  const callsTools = merger.merged.content.some((part) => part.type === 'tool-call' && !part.providerExecuted)
  await publish({ type: 'finish', reason: callsTools ? 'tool-calls' : finishReason.unified })
  const deltas = keepsDeltas ? merger.merged.content.map((part) => merger.deltas.get(part) ?? []) : undefined
  return { ...merger.merged, finishReason, usage, deltas }
}

/** Reports whether the provider has added the finish part because the connection closed early. */
function isIncomplete({ unified, raw }: ModelResponse['finishReason']): boolean {
  return unified === 'interrupted' || (!raw && !['stop', 'length', 'content-filter', 'tool-calls'].includes(unified))
}

class Merger {
  readonly merged: Partial<ModelResponse> & Pick<ModelResponse, 'content' | 'warnings'> = { content: [], warnings: [] }
  readonly deltas = new Map<object, number[]>()
  private readonly blocks = new Map<string, Block>()
  private length = 0

  constructor(private readonly publish: (chunk: ModelChunk) => Promise<void>) {}

  async add(part: StreamPart): Promise<void> {
    const { merged } = this
    if ('delta' in part && (this.length += part.delta.length) > maxPayload) {
      throw classicTerminal('park', `the model's response has more than ${maxPayload} bytes`, { type: 'TooLarge' })
    }
    if (isBlockPart(part)) return this.addToBlock(part)
    switch (part.type) {
      case 'error':
        throw part.error
      case 'stream-start':
        merged.warnings = part.warnings
        break
      case 'response-metadata': {
        const {
          id = merged.response?.id,
          modelId = merged.response?.modelId,
          timestamp = merged.response?.timestamp,
        } = part
        merged.response = { id, modelId, timestamp }
        break
      }
      case 'finish':
        Object.assign(merged, {
          finishReason: part.finishReason,
          usage: part.usage,
          providerMetadata: part.providerMetadata,
        })
        break
      case 'tool-input-start': // The tool call that follows has the complete input.
      case 'tool-input-delta':
      case 'tool-input-end':
      case 'ping':
      case 'raw':
        break
      default:
        merged.content.push(part)
    }
  }

  private async addToBlock(part: BlockPart): Promise<void> {
    const type = part.type.startsWith('text') ? 'text' : 'reasoning'
    const key = `${type} ${part.id}`
    let block = this.blocks.get(key)
    if (!block || part.type.endsWith('-start')) {
      block = { type, text: '' } as Block
      this.blocks.set(key, block)
      this.deltas.set(block, [])
      this.merged.content.push(block)
    }
    block.providerMetadata = part.providerMetadata ?? block.providerMetadata
    if (part.type === 'text-end') Object.assign(block, { citations: part.citations })
    if (!('delta' in part)) return
    block.text += part.delta
    this.deltas.get(block)?.push(part.delta.length)
    for (const chunk of deltaChunks(type, part.delta)) await this.publish(chunk)
  }
}

function isBlockPart(part: StreamPart): part is BlockPart {
  return /^(text|reasoning)-(start|delta|end)$/.test(part.type)
}

/**
 * Returns a stream with the recorded deltas of a response, or else with one delta for each block.
 * idle must resolve when the function's code has nothing left to run.
 */
export function toStream(response: ModelResponse, idle: () => Promise<void>): ModelStream {
  if (response.deltas) {
    const parts = partsOf(response)
    return new ReadableStream({
      async pull(controller) {
        const { done, value } = parts.next()
        // This part starts the tools, so a guardrail must first get the chance to stop the stream.
        if (value?.type === 'finish') await idle()
        if (done) controller.close()
        else controller.enqueue(value)
      },
    })
  }
  return new ReadableStream({
    start(controller) {
      for (const part of partsOf(response)) controller.enqueue(part)
      controller.close()
    },
  })
}

/** Returns a stream that rejects its readers. streamText would only log an error that doStream throws. */
export function failedStream(error: unknown): ModelStream {
  return new ReadableStream({ start: (controller) => controller.error(error) })
}

function* partsOf({
  warnings,
  response,
  content,
  finishReason,
  usage,
  providerMetadata,
  deltas,
}: ModelResponse): Generator<StreamPart> {
  yield { type: 'stream-start', warnings }
  yield { type: 'response-metadata', ...response }
  for (const [index, part] of content.entries()) {
    if (part.type === 'text' || part.type === 'reasoning') {
      const { type, text, ...details } = part
      const id = `${response?.id}-${index}`
      yield { type: `${type}-start`, id, providerMetadata: details.providerMetadata }
      let start = 0
      for (const length of deltas?.[index]?.slice(0, -1) ?? []) {
        yield { type: `${type}-delta`, id, delta: text.slice(start, (start += length)) }
      }
      yield { type: `${type}-delta`, id, delta: text.slice(start) }
      yield { type: `${type}-end`, id, ...details }
      continue
    }
    if (part.type === 'tool-call') {
      const { toolCallId: id, input: delta, ...details } = part
      yield { ...details, type: 'tool-input-start', id }
      yield { type: 'tool-input-delta', id, delta }
      yield { type: 'tool-input-end', id }
    }
    yield part
  }
  yield { type: 'finish', finishReason, usage, providerMetadata }
}
