// The official TypeScript client calls the tools of a TypeScript worker. "make mcp" provides the cluster.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { after, before, test } from 'node:test'
import { Client, StreamableHTTPClientTransport } from '@modelcontextprotocol/client'
import { TasksClientExtension } from '@modelcontextprotocol/client/ext/tasks'
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio'
import { z } from 'zod'
import * as pawl from '../../sdk/typescript/dist/esm/index.js'

const cents = z.object({ cents: z.int() })
const approved = pawl.signal('approved')
pawl.fn('ts.double', { tool: { description: 'Double a number.' }, input: z.int() }, async (n) => 2 * n)
const refund = pawl.fn(
  'ts.refund',
  { tool: { description: 'Refund after approval.' }, input: cents, output: z.int() },
  async (input) => {
    if (!(await approved.wait())) throw new pawl.Terminal('declined')
    return input.cents
  },
)

const command = process.env.PAWL_BINARY
const account = execFileSync(command, ['account', 'create', 'ts-agent', '--role', 'starter', '--only', 'ts.*'])
const token = /PAWL_TOKEN=(\S+)/.exec(account)[1]
const transports = {
  http: (wait) =>
    new StreamableHTTPClientTransport(new URL(`/mcp?wait=${wait}`, process.env.CONDUCTOR_SERVER_URL), {
      requestInit: { headers: { Authorization: `Bearer ${token}` } },
    }),
  stdio: (wait) =>
    new StdioClientTransport({ command, args: ['mcp', '--wait', wait], env: { ...process.env, PAWL_TOKEN: token } }),
}

const worker = new pawl.Worker()
before(() => worker.ready)
after(() => worker.stop())

async function connect(t, transport, options) {
  const client = new Client({ name: 'test', version: '1' }, options)
  t.after(() => client.close())
  await client.connect(transport)
  return client
}

for (const [kind, transport] of Object.entries(transports)) {
  test(`a client with the initialize handshake gets results over ${kind}`, async (t) => {
    const client = await connect(t, transport('30s'), { versionNegotiation: { mode: 'legacy' } })
    const names = (await client.listTools()).tools.map((tool) => tool.name)
    assert.deepEqual(names, ['pawl_result', 'pawl_cancel', 'ts_double', 'ts_refund'])
    const result = await client.callTool({ name: 'ts_double', arguments: { result: 21 } })
    assert.deepEqual(result.structuredContent, { result: 42 })
    assert.equal((await client.callTool({ name: 'ts_refund', arguments: { cents: 'all' } })).isError, true)
  })

  test(`tasks complete, fail and are canceled over ${kind}`, async (t) => {
    const tasks = new TasksClientExtension()
    const client = await connect(t, transport('10ms'), { versionNegotiation: { mode: 'auto' }, extensions: [tasks] })
    assert.deepEqual((await client.listTools()).tools[1].outputSchema.required, ['result'])
    const run = async (approval) => {
      const idempotencyKey = `${kind}-${approval}`
      const { task } = await tasks.callTool({ name: 'ts_refund', arguments: { cents: 5, idempotencyKey } })
      await tasks.update(task.taskId, {})
      assert.equal((await tasks.get(task.taskId)).status, 'working')
      if (approval === undefined) await tasks.cancel(task.taskId)
      else await (await refund.find(idempotencyKey)).signal(approved, approval)
      return tasks.waitFor(task.taskId, { pollIntervalMs: 20 })
    }
    assert.deepEqual((await run(true)).result.structuredContent, { result: 5 })
    const { result } = await run(false)
    assert.equal(result.isError, true)
    assert.match(result.content[0].text, /declined/)
    assert.equal((await run(undefined)).status, 'cancelled')
  })
}
