// Serves an agent of the Vercel AI SDK. The arguments are the directory of Pawl's SDK, and the URL of the test's model
// and payment service.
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
  execute: async ({ order }) => (await globalThis.fetch(`${baseURL}/pay/${order}`, { method: 'POST' })).text(),
})
const approve = inFunction(tool({ inputSchema, execute: ({ order }) => pawl.waitFor(order) }))
const model = createOpenAICompatible({ name: 'test', baseURL, apiKey: 'unused' })('scripted')
const agent = new ToolLoopAgent(durable('vercel', { model, tools: { pay, approve } }))
pawl.fn('vercel_agent', async ({ order }) => (await agent.generate({ prompt: order })).text)

await pawl.serve()
