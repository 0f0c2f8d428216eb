// Finds the transforms of a streamText call in a classic function. The AI SDK passes experimental_transform to no
// callback, and durable cannot supply that setting itself, because a spread would replace a transform that precedes it.
import { AsyncLocalStorage } from 'node:async_hooks'
import type { TextStreamPart, ToolSet } from 'ai'

export type AgentStreamPart = TextStreamPart<ToolSet>

/** Receives the output of the last transform. The stream waits for a returned promise. */
export interface TransformListener {
  onPart(part: AgentStreamPart): Promise<unknown> | undefined
  onClose(): Promise<unknown> | undefined
}

/** A stream part with the partial output that the framework has parsed up to that part. */
export interface OutputChunk {
  part?: AgentStreamPart
  partialOutput?: unknown
}

/** The position of the pipe whose source has the partial outputs, among the pipes that streamText builds. */
const outputPipe = 3

const creating = new AsyncLocalStorage<Transforms | undefined>()
let installed = false

/**
 * Observes the transforms of one streamText call.
 *
 * streamText builds its own pipeline synchronously, between reading `_internal.retention` and generating its call id.
 * One of those streams attaches the user's transforms in a later microtask, which inherits the async context.
 * framework.ts verifies this sequence.
 */
export class Transforms {
  count = 0
  listener: TransformListener | undefined
  /** Called if a transform stops the stream before a turn has finished. The framework then reports no end. */
  onEarlyStop: (() => void) | undefined
  /** Can replace a partial output before any callback or reader receives it. */
  onOutput: ((chunk: OutputChunk) => Promise<void>) | undefined
  private pipes = 0
  private state: 'building' | 'attaching' | 'complete' = 'building'

  /** Must be called before streamText builds its pipeline. */
  static begin(): undefined {
    Transforms.install()
    creating.enterWith(new Transforms())
  }

  /** Must be called after streamText has built its pipeline. It returns undefined if begin was not called. */
  static end(): Transforms | undefined {
    const transforms = creating.getStore()
    if (transforms?.state !== 'building') return undefined
    creating.enterWith(undefined)
    transforms.state = 'attaching'
    queueMicrotask(() => process.nextTick(() => (transforms.state = 'complete')))
    return transforms
  }

  private static install(): void {
    if (installed) return
    installed = true
    const { pipeThrough } = ReadableStream.prototype
    ReadableStream.prototype.pipeThrough = function (this: ReadableStream, ...args: Parameters<typeof pipeThrough>) {
      const transforms = creating.getStore()
      const hasOutput = transforms?.state === 'building' && ++transforms.pipes === outputPipe
      const output = pipeThrough.apply(hasOutput ? transforms.tapOutput(this) : this, args)
      return transforms?.state === 'attaching' ? pipeThrough.call(output, transforms.addTap()) : output
    } as typeof pipeThrough
  }

  /** Passes each chunk to onOutput. The stream has no buffer, because reading ahead could start a tool earlier. */
  private tapOutput(source: ReadableStream<OutputChunk>): ReadableStream<OutputChunk> {
    const reader = source.getReader()
    const pull = async (controller: ReadableStreamDefaultController<OutputChunk>) => {
      const { done, value } = await reader.read()
      if (done) return controller.close()
      await this.onOutput?.(value)
      controller.enqueue(value)
    }
    return new ReadableStream({ pull, cancel: (reason) => reader.cancel(reason) }, { highWaterMark: 0 })
  }

  /** Returns a pass-through stream that notifies the listener, unless another transform follows it. */
  private addTap(): TransformStream<AgentStreamPart, AgentStreamPart> {
    const position = ++this.count
    queueMicrotask(() => (this.state = 'complete')) // All transforms are attached in one loop.
    const listener = () => (position === this.count ? this.listener : undefined)
    let finishedTurn = false
    return new TransformStream({
      async transform(part, controller) {
        finishedTurn ||= part?.type === 'finish-step'
        await listener()?.onPart(part)
        controller.enqueue(part)
      },
      flush: async () => {
        await listener()?.onClose()
        if (position === this.count && !finishedTurn) this.onEarlyStop?.()
      },
    })
  }
}
