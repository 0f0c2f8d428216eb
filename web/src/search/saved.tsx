import { here } from '../address'
import { namespace, prefix } from '../namespace/selection'
import { remembered, useStore } from '../store'
import { type Action, ActionButton } from '../ui/action'
import { Icon } from '../ui/icon'

const saved = remembered<{ name: string; href: string }[]>(namespace === 'default' ? 'queries' : `queries${prefix}`, [])

const without = (name: string) => saved.value.filter((query) => query.name !== name)

const save: Action = {
  label: 'Save query',
  operation: 'Execution.List',
  says: 'The query is saved in this browser. To share it, send the URL of the page.',
  fields: { name: { label: 'Name', required: true } },
  run: async ({ name }) => saved.set([...without(name), { name, href: here({ cursor: '' }) }]),
}

export function SavedQueries() {
  return (
    <>
      {useStore(saved).map(({ name, href }) => (
        <span class="saved" key={name}>
          <a href={href}>{name}</a>
          <button class="plain" aria-label={`Delete ${name}`} onClick={() => saved.set(without(name))}>
            <Icon name="close" />
          </button>
        </span>
      ))}
      <ActionButton action={save} />
    </>
  )
}
