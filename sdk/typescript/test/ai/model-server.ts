import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import type { TestContext } from 'node:test'
import { createOpenAICompatible } from '@ai-sdk/openai-compatible'

export interface Reply {
  text?: string
  reasoning?: string
  /** The arguments of tool calls, by tool name. A string is sent unchanged. */
  calls?: Record<string, object | string> | [string, object][]
  /** Replaces the generated id of a tool call. */
  callId?: string
  status?: number
  /** Further members of the error, for a status or the fault 'error'. */
  error?: object
  headers?: Record<string, string>
  /** Replaces the end of the response: the server cuts the connection, closes the body, sends an error, or hangs. */
  fault?: 'cut' | 'close' | 'error' | 'hang'
}

interface ChatRequest {
  model: string
  stream?: boolean
  stream_options?: { include_usage: boolean }
  messages: { role: string; content: string }[]
}

const usage = { prompt_tokens: 10, completion_tokens: 5, total_tokens: 15 }

/** Starts a Chat Completions server that sends the replies in order, and returns the AI SDK's HTTP client for it. */
export async function scriptedModel(t: TestContext, replies: Reply[]) {
  const requests: ChatRequest[] = []
  const server = createServer(async (request, response) => {
    const body = (await json(request)) as ChatRequest
    const number = requests.push(body)
    respond(response, replies[number - 1] ?? { status: 410 }, number, body.stream)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  const baseURL = `http://127.0.0.1:${(server.address() as AddressInfo).port}/v1`
  const provider = createOpenAICompatible({
    name: 'scripted',
    baseURL,
    apiKey: 'unused',
    supportsStructuredOutputs: true,
  })
  const toolResults = () => requests.at(-1)?.messages.flatMap(({ role, content }) => (role === 'tool' ? content : []))
  return { provider, model: provider('small'), requests, toolResults }
}

function respond(response: ServerResponse, reply: Reply, number: number, stream = false): void {
  const { text = '', reasoning: reasoning_content, calls = {}, status = 200, headers, fault } = reply
  const tool_calls = (Array.isArray(calls) ? calls : Object.entries(calls)).map(([name, input], index) => ({
    index,
    id: reply.callId ?? `call_${number}_${index}`,
    type: 'function',
    function: { name, arguments: typeof input === 'string' ? input : JSON.stringify(input) },
  }))
  const finish_reason = tool_calls.length > 0 ? 'tool_calls' : 'stop'
  const completion = (choice: object) => ({ id: `reply_${number}`, created: 1e9, model: 'small', choices: [choice] })
  const event = (data: object) => response.write(`data: ${JSON.stringify(data)}\n\n`)
  response.writeHead(status, {
    'content-type': stream && status === 200 ? 'text/event-stream' : 'application/json',
    ...headers,
  })
  const error = { message: 'scripted failure', ...reply.error }
  if (status !== 200) return void response.end(JSON.stringify({ error }))
  if (stream) {
    event(completion({ delta: { role: 'assistant', reasoning_content } }))
    for (const content of text.split(/(?= )/)) event(completion({ delta: { content } }))
    event(completion({ delta: { tool_calls } }))
    if (fault === 'error') event({ error: { message: 'overloaded', ...reply.error } })
    if (!fault) event({ ...completion({ delta: {}, finish_reason }), usage })
  } else {
    const message = { role: 'assistant', content: text, reasoning_content, tool_calls }
    response.write(JSON.stringify({ ...completion({ message, finish_reason }), usage }).slice(0, fault && 20))
  }
  if (fault === 'cut') response.write('\n', () => response.destroy())
  else if (fault !== 'hang') response.end(stream && !fault ? 'data: [DONE]\n\n' : '')
}
