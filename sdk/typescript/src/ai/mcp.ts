// Adds an idempotency key to the calls of Pawl's own MCP tools. The AI SDK's client cannot send _meta with a call.
import type { Tool } from 'ai'
import { isPlainObject } from './values.js'

/** Starts the description of the key argument. It identifies the tools of servers that list no _meta. */
const keyDescription = 'Optional unique id of this action. A repeated call'

/** Returns the arguments with the key, unless they already have one or the tool does not belong to Pawl. */
export function withIdempotencyKey(tool: Tool, input: unknown, idempotencyKey: string): unknown {
  return isPlainObject(input) && !input.idempotencyKey && isPawlTool(tool) ? { ...input, idempotencyKey } : input
}

function isPawlTool(tool: Tool): boolean {
  const { _meta, inputSchema } = Object(tool)
  const description: unknown = inputSchema?.jsonSchema?.properties?.idempotencyKey?.description
  return Boolean(_meta?.['pawl/acceptsIdempotencyKey']) || String(description).startsWith(keyDescription)
}
