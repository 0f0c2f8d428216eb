// The tree view of a payload. A node renders its children only while it is expanded.
import { useMemo, useState } from 'preact/hooks'
import { useSettled } from '../api/live'
import { count, plural } from '../format'
import { childrenOf, parse, searchValue, stringify } from '../json'

/** The number of children or search results that are rendered at a time. */
const pageSize = 100
/** The number of characters of a value that are rendered at first. */
const previewLength = 300

export function Tree({ json }: { json: string }) {
  const root = useMemo(() => parse(json), [json])
  const [typed, setTyped] = useState('')
  const term = useSettled(typed.trim())
  const matches = useMemo(() => (term ? searchValue(root, term, pageSize + 1) : undefined), [root, term])
  return (
    <>
      <input
        type="search"
        aria-label="Search keys and values"
        placeholder="Search keys and values"
        value={typed}
        onInput={(event) => setTyped(event.currentTarget.value)}
        onKeyDown={(event) => event.key === 'Enter' && event.preventDefault()}
      />
      <div class="tree mono" tabIndex={0}>
        <Nodes key={term} entries={matches?.slice(0, pageSize) ?? childrenOf(root) ?? [['value', root]]} term={term} />
        {matches?.length === 0 && <p class="muted">No matches.</p>}
        {matches && matches.length > pageSize && <p class="muted">Showing the first {pageSize} matches.</p>}
      </div>
    </>
  )
}

function Nodes({ entries, term = '' }: { entries: [string, unknown][]; term?: string }) {
  const [shown, setShown] = useState(pageSize)
  return (
    <ul>
      {entries.slice(0, shown).map(([name, value]) => (
        <li key={name}>
          <Node name={name.slice(0, previewLength)} value={value} term={term} />
        </li>
      ))}
      {entries.length > shown && (
        <li>
          <button type="button" onClick={() => setShown(shown + pageSize)}>
            Show more ({count(entries.length - shown)} left)
          </button>
        </li>
      )}
    </ul>
  )
}

function Node({ name, value, term }: { name: string; value: unknown; term: string }) {
  const [open, setOpen] = useState(false)
  const children = useMemo(() => childrenOf(value), [value])
  if (!children?.length) return <Leaf name={name} value={value} term={term} />
  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>
        {name}:{' '}
        <span class="muted">
          {Array.isArray(value) ? `[${plural(children.length, 'item')}]` : `{${plural(children.length, 'field')}}`}
        </span>
      </summary>
      {open && <Nodes entries={children} />}
    </details>
  )
}

/** Shows the start of a long value, or the part around the search term. */
function Leaf({ name, value, term }: { name: string; value: unknown; term: string }) {
  const [length, setLength] = useState(previewLength)
  const text = useMemo(() => stringify(value), [value])
  const match = term ? text.toLowerCase().indexOf(term.toLowerCase()) : 0
  const start = match > previewLength / 2 ? match - previewLength / 10 : 0
  const remaining = text.length - start - length
  return (
    <div class="leaf">
      {name}:{' '}
      <span class={typeof value === 'string' ? 'string' : 'literal'}>
        {start > 0 && '…'}
        {text.slice(start, start + length)}
      </span>{' '}
      {remaining > 0 && (
        <button type="button" onClick={() => setLength(length * 4)}>
          Show more ({count(remaining)} left)
        </button>
      )}
    </div>
  )
}
