// Generates an agent and its scripted model from a seed. The same code runs with and without Pawl.
import { createHash } from 'node:crypto'
import { setImmediate } from 'node:timers/promises'
import * as ai from 'ai'
import { MockLanguageModelV4 } from 'ai/test'
import { z } from 'zod'
import { durable, inFunction, raises } from '../../dist/esm/ai.js'
import * as pawl from '../../dist/esm/index.js'

type Params = Parameters<MockLanguageModelV4['doStream']>[0]
type Part = ai.TextStreamPart<ai.ToolSet>
type Transform = ai.StreamTextTransform<ai.ToolSet>

interface Item {
  cents: number
}

interface State {
  cart: Item & { items: Item[] }
  queue: Item[]
}

const usage = {
  inputTokens: { total: 7, noCache: 7, cacheRead: 0, cacheWrite: 0 },
  outputTokens: { total: 3, text: 3, reasoning: 0 },
}

function mapText(change: (text: string) => string): TransformStream<Part, Part> {
  return new TransformStream({
    transform: (part, output) => output.enqueue('text' in part ? { ...part, text: change(part.text) } : part),
  })
}

export const transforms = {
  redact: () => mapText((text) => text.replace(/\d/g, '#')),
  // Its result depends on the boundaries of the deltas, and on all earlier turns.
  alternate() {
    let count = 0
    return mapText((text) => (count++ % 2 ? text.toUpperCase() : text))
  },
  buffer() {
    let text = ''
    return new TransformStream({
      transform(part, output) {
        if (part.type === 'text-delta') return void (text += part.text)
        if (part.type === 'text-end')
          output.enqueue({ type: 'text-delta', id: part.id, text: text.replace(/t \d+/, 't') })
        text = ''
        output.enqueue(part)
      },
    })
  },
  guardrail({ stopStream }) {
    let stopped = false
    return new TransformStream({
      transform(part, output) {
        if (stopped) return
        stopped = part.type === 'text-delta' && /forbidden/i.test(part.text)
        if (stopped) stopStream()
        else output.enqueue(part)
      },
    })
  },
} satisfies Record<string, Transform>

const outputs = {
  none: () => undefined,
  limited: () => ai.Output.object({ schema: z.object({ cents: z.number().refine((cents) => cents < 500) }) }),
  converted: () =>
    ai.Output.object({
      schema: z.object({ cents: z.number().transform((cents) => new Date(cents)), unit: z.string().default('EUR') }),
    }),
}

/** Derives each choice from the seed and a label, so that the order of the calls does not matter. */
function chooser(seed: number) {
  return <const T>(label: string, options: readonly T[]) =>
    options[createHash('sha256').update(`${seed} ${label}`).digest().readUInt32BE() % options.length] as T
}

/** Returns the features of an agent. A role is "main" or "sub". */
export function featuresOf(seed: number, role: string) {
  const choose = chooser(seed)
  return {
    mode: choose(`${role} mode`, ['generate', 'stream', 'stream']),
    usesClass: choose(`${role} class`, [true, false]),
    output: choose(`${role} output`, ['none', 'none', 'none', 'limited', 'converted']),
    maxTurns: choose(`${role} limit`, [1, 2, 5, 5]),
    stopTool: choose(`${role} stop`, ['none', 'none', 'take']),
    publish: choose(`${role} publish`, ['checked', 'checked', 'live', 'off']),
    switchesModel: choose(`${role} switch`, [true, false]),
    approval: choose(`${role} approval`, ['not-applicable', 'not-applicable', 'approved', 'denied', 'user-approval']),
    transforms: choose(`${role} transforms`, [
      [],
      [],
      ['redact'],
      ['guardrail'],
      ['alternate', 'redact'],
      ['buffer', 'alternate'],
    ]),
  }
}

/** Returns a model whose response depends only on the seed and the request. */
function generateModel(seed: number, modelId: string, requests: unknown[], rawText: string[]): MockLanguageModelV4 {
  const respond = (params: Params) => {
    requests.push(JSON.parse(JSON.stringify({ modelId, ...params, abortSignal: undefined }, omitUnstableFields)))
    const turn = params.prompt.filter(({ role }) => role === 'assistant').length
    const label = `${Object(params.prompt.find(({ role }) => role === 'user')?.content[0]).text}.${turn}`
    const choose = <const T>(subject: string, options: readonly T[]) => chooser(seed)(`${label} ${subject}`, options)
    const names = (params.tools ?? []).map(({ name }) => name)
    const calls = Array.from(
      {
        length: choose(
          'calls',
          [
            [1, 2],
            [0, 0, 1],
          ][turn] ?? [0],
        ),
      },
      (_, i) => ({
        type: 'tool-call' as const,
        toolCallId: `${label}.${i}`,
        toolName: choose(`tool ${i}`, [...names, ...names.filter((name) => name === 'delegate')]),
        input: JSON.stringify({ cents: choose(`cents ${i}`, [5, 30, 500, 900, 'invalid']) }),
      }),
    )
    const deltas =
      calls.length === 0 && params.responseFormat?.type === 'json'
        ? ['{"cents":', choose('answer', ['100', '900']), '}']
        : [label, ' account ', '1234', '5678', choose('word', [' is open', ' is forbidden']), '.']
    const finishReason = { unified: calls.length > 0 ? 'tool-calls' : 'stop', raw: 'scripted' } as const
    return { label, deltas, calls, end: { usage, finishReason } }
  }
  return new MockLanguageModelV4({
    modelId,
    async doGenerate(params) {
      const { deltas, calls, end } = respond(params)
      return { ...end, warnings: [], content: [{ type: 'text', text: deltas.join('') }, ...calls] }
    },
    async doStream(params) {
      const { label, deltas, calls, end } = respond(params)
      if (!label.startsWith('internal')) rawText.push(...deltas)
      const text = deltas.map((delta) => ({ type: 'text-delta', id: 't', delta }))
      const parts = [
        { type: 'text-start', id: 't' },
        ...text,
        { type: 'text-end', id: 't' },
        ...calls,
        { type: 'finish', ...end },
      ]
      // Each part arrives in its own turn of the event loop, as from a network.
      const pull = (output: ReadableStreamDefaultController) =>
        setImmediate().then(() => (parts.length > 0 ? output.enqueue(parts.shift()) : output.close()))
      return { stream: new ReadableStream({ pull }) }
    },
  })
}

/**
 * The adapter marks a tool with a symbol in its provider options, which no provider sends. The framework may cache the
 * default in a tool's JSON schema.
 */
function omitUnstableFields(key: string, value: unknown): unknown {
  return key === 'default' || (key === 'providerOptions' && Object.keys(value ?? {}).length === 0) ? undefined : value
}

class Declined extends Error {
  override name = 'Declined'

  constructor(readonly cents: number) {
    super(`${cents} cents are too much`)
  }
}

function toolOf(execute: (cents: number, state: State, id: string) => unknown) {
  return ai.tool({
    inputSchema: z.object({ cents: z.number() }),
    contextSchema: z.object({ state: z.custom<State>() }),
    execute: ({ cents }, { context, toolCallId }) => execute(cents, context.state, toolCallId),
  })
}

/**
 * Builds the program of a seed. It is durable if it has a name. A forward-only program has more tools, and it waits.
 * Each wait ends with a deployment, which changes the instructions and a default. Without Pawl, the wait deploys.
 */
export function generateProgram(seed: number, name?: string, forwardOnly = false) {
  const requests: unknown[] = []
  const effects: string[] = []
  /** The deltas that the models have streamed to the main agent. */
  const rawText: string[] = []
  const deployment = { version: 0 }
  const model = generateModel(seed, 'small', requests, rawText)
  const otherModel = generateModel(seed, 'large', requests, rawText)
  const wait = async () => (name ? pawl.waitFor('deployed') : deployment.version++)
  const effect = (execute: Parameters<typeof toolOf>[0]) =>
    toolOf((cents, state, id) => {
      effects.push(`${id} ${cents} ${JSON.stringify(state)}`)
      return execute(cents, state, id)
    })
  const classicTools = {
    pay: effect((cents, { cart }) => ({ total: (cart.cents += cents), items: cart.items.push({ cents }) })),
    move: effect((_, { cart, queue }) => cart.items.push(...queue.splice(0, 1))),
    take: effect((cents, { queue }) => Object.assign(queue.pop() ?? {}, { cents })),
    fail: effect((cents, { cart }) => Promise.reject(new RangeError(`declined at ${(cart.cents -= cents)}`))),
  }
  const forwardOnlyTools = {
    fail: raises(classicTools.fail, RangeError),
    decline: raises(
      effect((cents) => Promise.reject(new Declined(cents))),
      Declined,
    ),
    refuse: effect((cents, { cart }) => Promise.reject(new pawl.Terminal(`refused at ${(cart.cents += cents)}`))),
    flaky: effect((cents, { cart }) => (cart.cents += cents)),
    approve: inFunction(
      raises(
        ai.tool({
          inputSchema: z.object({ cents: z.number(), terms: z.string().default(() => `v${deployment.version}`) }),
          async execute(input) {
            await wait()
            if (input.cents > 500) throw new Declined(input.cents)
            return input
          },
        }),
        Declined,
      ),
    ),
  }
  // Only Pawl sees this timeout. The retry must hide it from the model, and discard its change to the context.
  const { execute } = forwardOnlyTools.flaky
  forwardOnlyTools.flaky.execute = (input, options) => {
    if (name && pawl.attempt().number === 1) throw new Error(`timeout at ${(options.context.state.cart.cents = -1)}`)
    return execute?.(input, options)
  }
  const tools = { ...classicTools, ...(forwardOnly && forwardOnlyTools) }

  function agentOf(role: string, tools: ai.ToolSet) {
    const features = featuresOf(seed, role)
    const wrap = (settings: { model: ai.LanguageModel; tools?: ai.ToolSet }) =>
      name ? durable(`${name}_${role}`, settings) : settings
    const options = forwardOnly && role === 'main' ? { publish: features.publish } : undefined
    const shared = {
      ...(name ? durable(`${name}_${role}`, { model, tools }, options) : { model, tools }),
      output: outputs[features.output](),
      stopWhen: [ai.isStepCount(features.maxTurns), ai.hasToolCall(features.stopTool)],
      prepareStep: ({ stepNumber }: { stepNumber: number }) => ({
        ...(features.switchesModel && stepNumber > 0 && { model: wrap({ model: otherModel }).model }),
        ...(forwardOnly && { instructions: `Follow the rules of version ${deployment.version}.` }),
      }),
      toolApproval: { move: features.approval },
      toolCallConcurrency: 1, // The order of concurrent tools is undefined, also without Pawl.
    }
    return async (prompt: string, state: State) => {
      const toolsContext = Object.fromEntries(Object.keys(tools).map((key) => [key, { state }]))
      const settings = Object({ ...shared, toolsContext })
      const experimental_transform = features.transforms.map((key) => transforms[key])
      const call = Object(features.mode === 'stream' ? { prompt, experimental_transform } : { prompt })
      let streamed = ''
      try {
        const result = await (features.usesClass
          ? new ai.ToolLoopAgent(settings)[features.mode](call)
          : ai[`${features.mode}Text`]({ ...call, ...settings }))
        if ('textStream' in result) for await (const delta of result.textStream) streamed += delta
        const output: unknown = shared.output && (await result.output)
        const steps = await result.steps
        const errors = steps.flatMap(({ content }) => content.filter((part) => part.type === 'tool-error'))
        return {
          ...{ streamed, output, text: await result.text, usage: await result.usage, end: await result.stoppedBy },
          answered: steps.at(-1)?.toolCalls.length === 0,
          errors: forwardOnly ? errors.map(Object).map(({ error }) => [error.constructor.name, error.cents]) : [],
        }
      } catch (error) {
        if (!ai.AISDKError.isInstance(error)) throw error
        return { streamed, error: error.name }
      }
    }
  }

  const sub = agentOf('sub', tools)
  const delegate = toolOf((_, state, id) => sub(`internal ${id}`, state))
  const plainAgent = effect(async (_, __, id) => ai.streamText({ model, prompt: `internal ${id}` }).text)
  const main = agentOf('main', { ...tools, plainAgent, delegate: name ? inFunction(delegate) : delegate })
  const run = async () => {
    const items = [{ cents: 1 }, { cents: 2 }, { cents: 3 }]
    const cart = { cents: 0, items: [] }
    const state = { cart, queue: [...items] }
    const results = []
    for (const prompt of chooser(seed)('prompts', [['a'], ['a'], ['a', 'b']])) {
      results.push(await main(prompt, state))
      if (forwardOnly) await wait()
    }
    return JSON.stringify({ results, objects: { items, cart, state } })
  }
  return { run, requests, effects, rawText, deployment }
}
