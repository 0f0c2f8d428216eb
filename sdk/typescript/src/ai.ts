// The adapter for the Vercel AI SDK 7. The other entry points do not import the optional package "ai".
export { durable, type DurableOptions, type DurableSettings, type Settings, stepsOf } from './ai/durable.js'
export { durableAgent } from './ai/durable-agent.js'
export { untracked } from './ai/tool-context.js'
export { raises } from './ai/tool-errors.js'
export { inFunction } from './ai/tools.js'
export { toUIMessageStream, type UIStreamOptions } from './ai/ui-stream.js'
