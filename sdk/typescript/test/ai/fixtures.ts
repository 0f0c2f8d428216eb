import { after, test, type TestContext } from 'node:test'
import * as ai from 'ai'
import { z } from 'zod'
import * as pawl from '../../dist/esm/index.js'
import { testKit } from '../../dist/esm/testing.js'
import { collect, work } from '../support.js'

export const kit = await testKit(undefined, { serve: [] })
after(() => kit.close())
export const prompt = 'Where is my order?'
export const inputSchema = z.object({ order: z.string() })
export const order = { order: 'o-7' }
export const toolOf = (execute: (input: typeof order) => unknown) => ai.tool({ inputSchema, execute })
export const attemptsOf = async (run: pawl.Execution<unknown>, step: string) =>
  (await collect(run.tasks())).filter(({ name }) => name === step)

let served = 0

/** Declares a function, and serves everything that was declared since the previous call. */
export function serve(
  t: TestContext,
  body: () => unknown,
  hooks?: pawl.WorkerOptions['hooks'],
  declare: typeof pawl.durableFn = pawl.fn,
) {
  const fn = declare(`function_${served}`, body)
  const worker = work(t, { serve: pawl.declared().slice(served), hooks })
  served = pawl.declared().length
  return { fn, worker, start: () => kit.start(fn, undefined), run: () => kit.run(fn, undefined) }
}

/** Like serve, for a forward-only function. */
export const serveForwardOnly = (t: TestContext, body: () => unknown, hooks?: pawl.WorkerOptions['hooks']) =>
  serve(t, body, hooks, pawl.durableFn)

/** Returns the text of all chunks of an execution's stream. */
export async function rawText(run: pawl.Execution<unknown>): Promise<string> {
  return (await collect(run.stream<{ delta?: string }>())).map(({ data }) => data.delta ?? '').join('')
}

type Mode = 'generate' | 'stream'
let agents = 0

/** Runs a test with and without streaming. Each run gets a new agent name. */
export function testModes(title: string, body: (t: TestContext, mode: Mode, name: string) => Promise<void>): void {
  for (const mode of ['generate', 'stream'] as const)
    test(`${title} (${mode})`, (t) => body(t, mode, `agent${++agents}`))
}
