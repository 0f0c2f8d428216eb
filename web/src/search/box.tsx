import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { go, here, href, useParams } from '../address'
import { once, useCall } from '../api/live'
import { complete, type Vocabulary } from './complete'
import { executionOf, taskHref } from './links'

/** So many completions are offered. */
const most = 10

/** The query and the free text of a list. Both go to the address; an id leads to its page. */
export function SearchBox({ fields, example }: { fields: (definitions: string[]) => Vocabulary; example: string }) {
  const params = useParams()
  const [query, setQuery] = useState(params.query ?? '')
  const [text, setText] = useState(params.text ?? '')
  useLayoutEffect(() => {
    setQuery(params.query ?? '')
    setText(params.text ?? '')
  }, [params.query, params.text])
  const names = useCall('Definition.List', {}, once).data?.definitions?.map(({ name }) => name!)
  function submit(event: Event) {
    event.preventDefault()
    const id = query.trim()
    if (!/^[0-9a-f]{8}-[0-9a-f-]{27}$/.test(id)) go(here({ query: id, text: text.trim(), cursor: '' }))
    else go(id === executionOf(id) ? href(['executions', id]) : taskHref(id))
  }
  return (
    <form class="search" role="search" onSubmit={submit}>
      <QueryInput value={query} onChange={setQuery} fields={fields([...new Set(names)])} example={example} />
      <input
        type="text"
        aria-label="Free text"
        placeholder="Free text"
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
      />
      <button class="primary">Search</button>
    </form>
  )
}

function QueryInput({
  value,
  onChange,
  fields,
  example,
}: {
  value: string
  onChange: (value: string) => void
  fields: Vocabulary
  example: string
}) {
  const input = useRef<HTMLInputElement>(null)
  /** Where the caret is and which completion is marked, while they are offered. */
  const [offer, setOffer] = useState<{ caret: number; marked: number }>()
  const completion = offer && complete(value.slice(0, offer.caret), fields)
  const options = completion?.options.slice(0, most) ?? []
  const marked = offer?.marked ?? -1
  function changed() {
    onChange(input.current!.value)
    setOffer({ caret: input.current!.selectionStart ?? 0, marked: -1 })
  }
  function accept(option: string) {
    input.current!.setRangeText(option.endsWith('(') ? option : `${option} `, completion!.from, offer!.caret, 'end')
    changed()
  }
  function press(event: KeyboardEvent) {
    const begun = offer && completion!.from < offer.caret
    const chosen = options[event.key === 'Tab' && begun ? Math.max(marked, 0) : marked]
    if (event.key === 'ArrowDown' || event.key === 'ArrowUp') {
      if (offer)
        setOffer({
          ...offer,
          marked: Math.max(-1, Math.min(options.length - 1, marked + (event.key === 'ArrowDown' ? 1 : -1))),
        })
      else changed()
    } else if (chosen && (event.key === 'Enter' || event.key === 'Tab')) accept(chosen)
    else return event.key.length > 1 && event.key !== 'Shift' && setOffer(undefined)
    event.preventDefault()
  }
  return (
    <div class="query">
      <input
        ref={input}
        type="text"
        class="mono"
        role="combobox"
        aria-label="Query"
        aria-autocomplete="list"
        aria-controls="completions"
        aria-expanded={options.length > 0}
        aria-activedescendant={marked < 0 ? undefined : `completion-${marked}`}
        autocomplete="off"
        autocapitalize="off"
        spellcheck={false}
        placeholder={example}
        value={value}
        onInput={changed}
        onClick={changed}
        onBlur={() => setOffer(undefined)}
        onKeyDown={press}
      />
      <ul
        id="completions"
        role="listbox"
        aria-label="Completions"
        hidden={!options.length}
        onMouseDown={(event) => event.preventDefault()}
      >
        {options.map((option, i) => (
          <li id={`completion-${i}`} role="option" aria-selected={i === marked} onClick={() => accept(option)}>
            {option}
          </li>
        ))}
      </ul>
    </div>
  )
}
