// Runs the rows of test/agents/guarantees.json against the adapter. A scenario returns what it has observed.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test, type TestContext } from 'node:test'
import { createMCPClient } from '@ai-sdk/mcp'
import * as ai from 'ai'
import { z } from 'zod'
import { durable, type DurableOptions, raises, stepsOf } from '../../dist/esm/ai.js'
import * as pawl from '../../dist/esm/index.js'
import { collect, gate, until } from '../support.js'
import { attemptsOf, kit, prompt, serve, toolOf } from './fixtures.js'
import { type Reply, scriptedModel } from './model-server.js'

type Cell = 'run' | { differs?: string; expect?: object; exempt?: string; test?: string }
interface Table {
  adapters: { typescript: string[] }
  otherModules: { typescript: string[] }
  rows: { id: string; text: string; scenario: string; given: never; expect: object; cells: Record<string, Cell> }[]
}
type ProviderError = { status: number }

const read = (path: string) => JSON.parse(readFileSync(new URL(path, import.meta.url), 'utf8'))
const table: Table = read('../../../../test/agents/guarantees.json')

const iban = 'SECRET'
class Account {
  iban = iban
}
class NoSuchCard extends Error {}
const shapes: Record<string, unknown> = {
  object: { iban },
  list: [{ iban }],
  dated: { iban, opened: new Date(0), balance: 150n },
  instance: new Account(),
}
let declarations = 0

interface Setup {
  tools?: ai.ToolSet
  options?: DurableOptions
  /** Replaces the function's single run of the agent. */
  body?: (run: () => Promise<void>) => Promise<unknown>
  /** The first attempt of this step, without the agent's name, loses its worker. */
  crashAfter?: string
}

/** Starts a forward-only function whose agent gets its approvals from the signal "decision". */
async function start(t: TestContext, replies: Reply[], { tools = {}, options, body, crashAfter }: Setup = {}) {
  const name = `guaranteed_${++declarations}`
  const server = await scriptedModel(t, [...replies, { text: 'done' }])
  const toolApproval = { pay: 'user-approval' } as const
  const agent = new ai.ToolLoopAgent({ ...durable(name, { model: server.model, tools }, options), toolApproval })
  const runAgent = async () => {
    const first = await agent.generate({ prompt })
    for (const part of first.content.filter((part) => part.type === 'tool-approval-request')) {
      const approved = await pawl.waitFor<boolean>('decision')
      const content = [{ type: 'tool-approval-response' as const, approvalId: part.approvalId, approved }]
      await agent.generate({ messages: [...first.responseMessages, { role: 'tool', content }] })
    }
    await pawl.sleep('1s') // Only a replay reaches the return.
  }
  const declare = (name: string, code: () => unknown) => pawl.durableFn(name, { maskedFields: ['iban'] }, code)
  if (crashAfter) kit.crashAfter(stepsOf(name).find((step) => step.name === `${name}.${crashAfter}`)!)
  const served = serve(t, () => (body ? body(runAgent) : runAgent()), undefined, declare as typeof pawl.durableFn)
  return { ...server, name, run: await served.start() }
}

/** Returns a tool of the server's /mcp that counts its effects, and returns an account. */
async function remoteAccount(t: TestContext, shape: string, effects: unknown[]): Promise<ai.Tool> {
  const name = `remote_${++declarations}`
  const dispatch = pawl.step(`${name}_dispatch`, () => effects.push(name))
  const options = { input: z.object({}), tool: { description: 'Returns an account.' } }
  pawl.durableFn(name, options, async () => (await dispatch(), shapes[shape]))
  await serve(t, () => {}).worker.ready
  const client = await createMCPClient({ transport: { type: 'http', url: `http://${kit.address}/mcp` } })
  t.after(() => client.close())
  return (await client.tools())[name] as unknown as ai.Tool // The client has its own version of the schema types.
}

function chargeTool(keys: Set<string>): ai.Tool {
  const execute = ({ error }: { error: string }) => {
    const { idempotencyKey, number } = pawl.attempt()
    keys.add(idempotencyKey)
    if (number > 1 && error !== 'always') return 'charged'
    if (error === 'validation') z.object({ iban: z.string() }).parse({})
    throw error === 'declared' ? new NoSuchCard('no such card') : new Error('the bank has not answered')
  }
  return raises(ai.tool({ inputSchema: z.object({ error: z.string() }), execute }), NoSuchCard)
}

async function stalls(run: pawl.Execution<unknown>, reason: RegExp): Promise<boolean> {
  return run.result().then(
    () => false,
    (error: Error) => (assert.match(error.message, reason), true),
  )
}

const replyOf = ({ status, ...error }: ProviderError): Reply => ({ status, error })

const scenarios: Record<string, (t: TestContext, given: never) => Promise<object>> = {
  async mask(t, { shape, mcp }: { shape: string; mcp?: boolean }) {
    const toModelOutput = ({ output }: { output: unknown }) => ({ type: 'text' as const, value: Object(output).iban })
    const local = ai.tool({ inputSchema: z.object({}), execute: () => shapes[shape] })
    // The framework cannot send a bigint to the model.
    const find = mcp ? await remoteAccount(t, shape, []) : shape === 'dated' ? { ...local, toModelOutput } : local
    const { run, toolResults } = await start(t, [{ calls: { find: {} } }], { tools: { find } })
    await run.result()
    const outputs = (await collect(run.tasks())).map(({ output }) => output)
    const shown = JSON.stringify(outputs) + Buffer.from(await run.record()).toString()
    return { modelSees: String(toolResults()).includes(iban), readersSee: shown.includes(iban) }
  },

  async mcp_crash(t) {
    const effects: unknown[] = []
    const tools = { find: await remoteAccount(t, 'object', effects) }
    const { run, name } = await start(t, [{ calls: { find: {} } }], { tools, crashAfter: 'tool' })
    await run.result()
    return { attempts: (await attemptsOf(run, `${name}.tool`)).length, effects: effects.length }
  },

  async tool_error(t, { error }: { error: string }) {
    const keys = new Set<string>()
    const calls = { charge: { error: error === 'arguments' ? [] : error } }
    const { run, toolResults } = await start(t, [{ calls }], { tools: { charge: chargeTool(keys) } })
    await run.result()
    assert.equal(toolResults()?.length, 1)
    return { modelSees: toolResults()?.[0] === 'charged' ? 'result' : 'error', keys: keys.size }
  },

  async resolve(t, { result }: { result: object }) {
    const tools = { charge: chargeTool(new Set()) }
    const { run, toolResults } = await start(t, [{ calls: { charge: { error: 'always' } } }], { tools })
    await run.resolve((await kit.waitForStall(run))[0].callId!, { result })
    await run.result()
    return { modelSees: String(toolResults()).includes('r-17') }
  },

  async keys(t, { turns }: { turns: string[][] }) {
    const keys: string[] = []
    const tools = { send: toolOf(() => keys.push(pawl.attempt().idempotencyKey)) }
    const replies = turns.map((orders) => ({ calls: orders.map((order): [string, object] => ['send', { order }]) }))
    await (await start(t, replies, { tools })).run.result()
    return { calls: keys.length, keys: new Set(keys).size }
  },

  async approval(t, { approve, factor }: { approve: boolean; factor: number }) {
    const paid: number[] = []
    let deployed = 1
    const inputSchema = z.object({ amount: z.number().transform((amount) => amount * deployed) })
    const pay = ai.tool({ inputSchema, execute: ({ amount }) => paid.push(amount) })
    const { run } = await start(t, [{ calls: { pay: { amount: 10 } } }], { tools: { pay } })
    await kit.advance(0)
    deployed = factor
    await run.signal('decision', approve)
    return { stalls: await stalls(run, /different input/), paid }
  },

  async timeout(t, { second, safe }: { second: string; safe?: boolean }) {
    const [orders, released] = [[] as string[], gate()]
    const hang = toolOf(async ({ order }) => {
      if (orders.push(order) === 1) await released.opened
      return 'paid'
    })
    const replies = [{ calls: { hang: { order: 'A' } } }, { calls: { hang: { order: second } } }, { text: 'done' }]
    const { run, requests } = await start(t, replies, {
      tools: { hang },
      options: { tools: { hang: { readOnly: safe } } },
      body: (runAgent) => Promise.race([runAgent(), pawl.waitFor('expire')]).then(runAgent),
    })
    await until(() => orders.length > 0)
    await run.signal('expire', null)
    await until(() => requests.length > 1)
    released.open()
    return { stalls: await stalls(run, /the outcome of .* is unknown/), orders }
  },

  async model_error(t, { errors }: { errors: ProviderError[] }) {
    const { run, requests } = await start(t, errors.map(replyOf))
    const parkedAfter: number[] = []
    while (parkedAfter.length < errors.length) {
      await kit.waitForStall(run).catch((error: Error) => assert.match(error.message, /has ended/))
      if ((await run.get()).parkedCalls === 0) break
      parkedAfter.push(requests.length)
      await run.retry()
    }
    await run.result()
    if (parkedAfter.length > 0) assert.deepEqual(parkedAfter, [...errors.map((_, index) => index + 1)])
    return { parks: parkedAfter.length > 0 }
  },

  async delivered_error(t, { error }: { error: ProviderError }) {
    const body = (runAgent: () => Promise<void>) =>
      runAgent().catch((error) => error instanceof pawl.StepFailed && ai.APICallError.isInstance(error))
    const { run, requests } = await start(t, [replyOf(error)], { options: { onError: 'raise' }, body })
    return { hasClass: await run.result(), requests: requests.length }
  },

  async lost_responses(t) {
    const { run, requests } = await start(t, Array(20).fill({ fault: 'cut' }))
    await kit.waitForStall(run)
    await kit.advance('1h')
    await run.terminate()
    return { requests: requests.length }
  },
}

/** The scenarios of each adapter. */
const adapters: Record<string, typeof scenarios> = { ai: scenarios }

test('the table lists every public module', () => {
  const paths = Object.keys(read('../../package.json').exports).filter(
    (path) => !['.', './package.json'].includes(path),
  )
  const listed = [...table.adapters.typescript, ...table.otherModules.typescript]
  assert.deepEqual(paths.sort(), listed.map((name) => `./${name}`).sort())
})

for (const { id, text, scenario, given, expect, cells } of table.rows) {
  for (const adapter of table.adapters.typescript) {
    const cell = cells[adapter]
    if (typeof cell === 'object' && cell.exempt) continue
    test(`${id} (${adapter})`, async (t) => {
      assert.ok(cell === 'run' || cell?.differs, 'the cell must be "run", or have the member differs or exempt')
      const run = adapters[adapter]?.[scenario]
      assert.ok(run, `the adapter ${adapter} has no scenario ${scenario}`)
      const [observed, expected] = [await run(t, given), cell === 'run' ? expect : cell.expect]
      assert.deepEqual(observed, expected, `${text} Got ${JSON.stringify(observed)}.`)
    })
  }
}
