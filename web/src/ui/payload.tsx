// Shows a JSON payload as text or as a searchable tree. Both views render a bounded part of it.
import type { ComponentChildren } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import { bytes } from '../format'
import { pretty, token } from '../json'
import { Copy } from './text'
import { Tree } from './tree'

/** The text view shows this many characters at a time. Larger payloads open in the tree view. */
const pageLength = 20_000

export function Json({ title, text = '{}' }: { title: string; text?: string }) {
  const [chosen, setChosen] = useState<string>()
  const large = text.length > pageLength
  const view = chosen ?? (large ? 'Tree' : 'Text')
  return (
    <div class="json" role="group" aria-label={title}>
      <div class="caption">
        <span>
          {title}
          {large && ` (${bytes(text.length)})`}
        </span>
        {text !== '{}' &&
          ['Text', 'Tree'].map((name) => (
            <button type="button" class="plain" aria-pressed={name === view} onClick={() => setChosen(name)}>
              {name}
            </button>
          ))}
        <Copy text={() => pretty(text)} label={`Copy ${title.toLowerCase()}`} />
      </div>
      {view === 'Tree' ? <Tree json={text} /> : <Text json={text} />}
    </div>
  )
}

function Text({ json }: { json: string }) {
  const [limit, setLimit] = useState(pageLength)
  const indented = useMemo(() => pretty(json, limit), [json, limit])
  const body = useMemo(() => <code>{highlight(indented.slice(0, limit))}</code>, [indented, limit])
  return (
    <>
      <pre tabIndex={0}>{body}</pre>
      {indented.length > limit && (
        <button type="button" onClick={() => setLimit(limit + pageLength)}>
          Show more
        </button>
      )}
    </>
  )
}

function highlight(json: string): ComponentChildren[] {
  const out: ComponentChildren[] = []
  let done = 0
  for (const { 0: part, index } of json.matchAll(token)) {
    const end = index + part.length
    if ('{}[],:'.includes(part[0]) || json[end] === ':') continue
    out.push(json.slice(done, index), <span class={part[0] === '"' ? 'string' : 'literal'}>{part}</span>)
    done = end
  }
  return [...out, json.slice(done)]
}
