// The worker process that test/agents/real_model.py kills. Its argument is the model's URL.
import assert from 'node:assert/strict'
import { createOpenAICompatible } from '@ai-sdk/openai-compatible'
import { tool, ToolLoopAgent } from 'ai'
import { z } from 'zod'
import { durable } from '../../dist/esm/ai.js'
import * as pawl from '../../dist/esm/index.js'

const baseURL = process.argv[2]
assert.ok(baseURL, 'usage: worker.js MODEL_URL')
const prompt = 'Look up the weather in Paris. Then describe the city in several sentences.'
const model = createOpenAICompatible({ name: 'llama', baseURL, apiKey: 'unused', includeUsage: true })('small')
const weather = tool({
  description: 'Returns the weather in a city.',
  inputSchema: z.object({ city: z.literal('Paris') }),
  execute: () => 'sunny',
})
const agent = new ToolLoopAgent(durable('killed_vercel', { model, tools: { weather } }))
pawl.fn('killed_vercel', async () => (await agent.stream({ prompt })).text)

await pawl.register()
console.log('ready')
await new pawl.Worker({ leaseTime: '5s' }).stopped
