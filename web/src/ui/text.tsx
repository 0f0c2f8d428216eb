// Values that are read and copied: times, ids, payloads, commands.
import type { ComponentChildren } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import { href } from '../address'
import { bytes, millis, relative, shellWord, shortId } from '../format'
import { pretty, token } from '../json'
import { Icon } from './icon'

export function Time({ of }: { of?: string }) {
  return of ? (
    <time dateTime={of} title={String(new Date(of))}>
      {relative(millis(of))}
    </time>
  ) : null
}

export function ExecutionLink({ id }: { id?: string }) {
  return id ? (
    <a class="mono" href={href(['executions', id])} title={id}>
      {shortId(id)}
    </a>
  ) : null
}

async function copy(text: string): Promise<void> {
  if (navigator.clipboard) return navigator.clipboard.writeText(text)
  // Without TLS, browsers have navigator.clipboard on loopback only.
  const fill = (event: ClipboardEvent) => {
    event.clipboardData?.setData('text/plain', text)
    event.preventDefault()
  }
  document.addEventListener('copy', fill, { once: true })
  document.execCommand('copy')
}

export function Copy({ text, label, named }: { text: string; label: string; named?: boolean }) {
  const [outcome, setOutcome] = useState<'done' | 'failed'>()
  const click = () =>
    copy(text).then(
      () => setOutcome('done'),
      () => setOutcome('failed'),
    )
  return (
    <button
      type="button"
      class={named ? undefined : 'plain'}
      aria-label={label}
      title={label}
      onClick={click}
      onBlur={() => setOutcome(undefined)}
    >
      <Icon name={outcome ?? 'copy'} />
      {named && label}
    </button>
  )
}

/** A call of the command line against the node of this page; flags without a value are left out. */
export function command(
  name: string,
  args: (string | undefined)[] = [],
  flags: Record<string, string | boolean | undefined> = {},
): string {
  const address = location.host !== '127.0.0.1:8080' && location.host
  const options = Object.entries({ ...flags, address }).flatMap(([flag, value]: [string, unknown]) =>
    !value ? [] : value === true ? [`--${flag}`] : [`--${flag}`, String(value)],
  )
  const operands = args.filter((arg) => arg !== undefined)
  const rest = operands.some((arg) => arg.startsWith('-')) ? [...options, '--', ...operands] : [...operands, ...options]
  return ['pawl', name, ...rest.map(shellWord)].join(' ')
}

/** Longer payloads are shown in full only when somebody asks, and then without colours. */
const colouredUpTo = 20_000

export function Json({ title, text = '{}' }: { title: string; text?: string }) {
  const [whole, setWhole] = useState(false)
  const indented = useMemo(() => pretty(text), [text])
  const body = useMemo(
    () => <code>{whole ? indented : coloured(indented.slice(0, colouredUpTo))}</code>,
    [indented, whole],
  )
  return (
    <div class="json">
      <div class="caption">
        {title}
        <Copy text={indented} label={`Copy ${title.toLowerCase()}`} />
      </div>
      <pre tabIndex={0}>{body}</pre>
      {!whole && indented.length > colouredUpTo && (
        <button onClick={() => setWhole(true)}>Show all {bytes(text.length)}</button>
      )}
    </div>
  )
}

function coloured(json: string): ComponentChildren[] {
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
