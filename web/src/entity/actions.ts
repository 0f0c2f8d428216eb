// The operations on an entity.
import { go, href } from '../address'
import { call } from '../api/call'
import type { Entity, EntityType } from '../api/types'
import { checked, members, objectOf, pretty } from '../json'
import type { Action } from '../ui/action'
import { command } from '../ui/text'

/** Adds the entity's key to the arguments of a method, without changing their numbers. */
function methodInput(key: string, input: string): string {
  const text = checked('Input', input.trim() || '{}')
  const fields: [string, string][] = text.startsWith('{') ? members(text) : [['result', text]]
  if (fields.some(([name]) => name === 'entityKey'))
    throw new Error('Input: remove the field entityKey. The console adds it.')
  return objectOf([...fields, ['entityKey', JSON.stringify(key)]])
}

/** The dialog asks for the entity's key unless fixedKey is set. */
export function callMethod({ name: type, methods = [] }: EntityType, fixedKey?: string): Action {
  return {
    label: 'Call method',
    subject: `of ${type} ${fixedKey ?? ''}`,
    look: 'primary',
    operation: 'Execution.Start',
    target: ({ method }) => method && `${type}.${method}`,
    says: 'The call runs after the earlier calls of this entity. The state changes only if the call completes.',
    fields: {
      ...(!fixedKey && { key: { label: 'Entity key', required: true } }),
      method: { label: 'Method', options: methods },
      input: { label: 'Input', kind: 'code', initial: '{}', hint: 'The arguments of the method, as JSON.' },
    },
    command: ({ key, method, input }) => command('entity call', [type, fixedKey || key, method], { input }),
    async run({ key, method, input }, requestId) {
      const request = { name: `${type}.${method}`, input: methodInput(fixedKey || key, input), requestId }
      go(href(['executions', (await call('Execution.Start', request)).executionId]))
    },
  }
}

const revisionCheck = 'The server refuses this if a call is running, or if the state changed after this dialog opened.'

export function setState({ type, key, state = '{}', revision: ifRevision = '0' }: Entity): Action {
  return {
    label: 'Set state',
    subject: `of ${type} ${key}`,
    operation: 'Entity.Set',
    says: `Replaces the whole state without running a method. ${revisionCheck}`,
    fields: {
      state: {
        label: 'State',
        kind: 'code',
        initial: pretty(state),
        required: true,
        hint: state.includes('"***"') ? 'Replace each masked value (***) with its real value.' : 'A JSON object.',
      },
    },
    command: ({ state }) => command('entity set', [type, key], { state, 'if-revision': ifRevision }),
    run: ({ state }, requestId) => call('Entity.Set', { type, key, state, ifRevision, requestId }),
  }
}

export function deleteState({ type, key, revision: ifRevision = '0' }: Entity): Action {
  return {
    label: 'Delete',
    subject: `${type} ${key}`,
    look: 'danger',
    operation: 'Entity.Delete',
    says: `Permanently deletes the state, so the next call starts with the defaults. Past calls keep copies of the state until they expire or you delete them. ${revisionCheck}`,
    command: () => command('entity delete', [type, key], { 'if-revision': ifRevision }),
    run: (_, requestId) => call('Entity.Delete', { type, key, ifRevision, requestId }),
  }
}
