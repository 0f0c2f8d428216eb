// Sends a request to a running function.
import { go, href } from '../address'
import { call } from '../api/call'
import { useLive } from '../api/live'
import type { Execution } from '../api/types'
import { shortId } from '../format'
import { stepsOf } from '../graph/steps'
import { checked } from '../json'
import { type Action, ActionButton } from '../ui/action'
import { command } from '../ui/text'
import { type Inspected, isOpen } from './rows'

/** Returns the short names of a function's requests. Other definitions can have the same prefix. */
async function declaredRequests(functionName: string): Promise<string[]> {
  const { definitions = [] } = await call('Definition.List')
  const names = [...new Set(definitions.map(({ name = '' }) => name))].filter(
    (name) => name.startsWith(functionName) && name.lastIndexOf('.') === functionName.length,
  )
  const found = await Promise.all(names.map((name) => call('Definition.Get', { name })))
  return names
    .filter((_, i) => stepsOf(found[i].definition?.source)[0]?.type === '$request')
    .map((name) => name.slice(functionName.length + 1))
}

/** Offers the awaited requests first. They are available even to a user who may not read definitions. */
export function RequestButton({ run: { execution = {}, tasks = [] } }: { run: Inspected }) {
  const { data: declared = [] } = useLive(() => declaredRequests(execution.definition!), execution.definition, 60_000)
  const awaited = tasks.filter((task) => task.kind === '$receive' && isOpen(task)).map((task) => task.name!)
  const names = [...new Set([...awaited, ...declared])]
  return names.length ? <ActionButton action={sendRequest(execution, names)} /> : null
}

function sendRequest({ id, definition }: Execution, names: string[]): Action {
  return {
    label: 'Send request',
    subject: `to ${definition} ${shortId(id)}`,
    operation: 'Execution.Start',
    target: ({ name }) => name && `${definition}.${name}`,
    says: 'The request is queued until the function reads it. The console opens its execution, which shows the reply.',
    fields: {
      name: { label: 'Request', options: names },
      payload: { label: 'Payload', kind: 'code', initial: '{}', hint: 'Any JSON value.', required: true },
    },
    command: ({ name, payload }) => command('execution request', [`${definition}.${name}`], { id, payload }),
    async run({ name, payload }, requestId) {
      const input = `{"id":"${id}","payload":${checked('Payload', payload)}}`
      const { executionId } = await call('Execution.Start', { name: `${definition}.${name}`, input, requestId })
      go(href(['executions', executionId]))
    },
  }
}
