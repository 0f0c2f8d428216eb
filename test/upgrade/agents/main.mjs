// Serves agents of the Vercel AI SDK. The arguments are the directory of Pawl's SDK, and the URL of the test's model
// and payment service. Recorded executions replay this code, so do not change its calls.
import { createRequire } from 'node:module'

const [sdk, baseURL] = process.argv.slice(2)
const load = createRequire(`${sdk}/package.json`)
const { createOpenAICompatible } = load('@ai-sdk/openai-compatible')
const { tool, ToolLoopAgent } = load('ai')
const { z } = load('zod')
const { durable, inFunction } = load('./dist/esm/ai.js')
const pawl = load('./dist/esm/index.js')

const inputSchema = z.object({ order: z.string() })
const pay = tool({
  inputSchema,
  execute: async ({ order }) => {
    const headers = { 'Idempotency-Key': pawl.attempt().idempotencyKey }
    const response = await globalThis.fetch(`${baseURL}/pay/${order}`, { method: 'POST', headers })
    if (!response.ok) throw new Error(await response.text())
    return response.text()
  },
})
const approve = inFunction(tool({ inputSchema, execute: ({ order }) => pawl.waitFor(order) }))
const model = createOpenAICompatible({ name: 'test', baseURL, apiKey: 'unused' })('scripted')
const agent = new ToolLoopAgent(durable('vercel', { model, tools: { pay, approve } }))
pawl.fn('vercel_agent', async ({ order }) => (await agent.generate({ prompt: order })).text)

// Forward-only functions exist since 0.6.0.
if (pawl.durableFn) {
  const settings = durable('forward_vercel', { model, tools: { pay, approve } }, { tools: { pay: { retries: 1 } } })
  const forwardAgent = new ToolLoopAgent(settings)
  pawl.durableFn('forward_vercel_agent', async ({ order }) => (await forwardAgent.generate({ prompt: order })).text)
}

await pawl.serve()
