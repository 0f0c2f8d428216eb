// Values that are read and copied: times, ids and commands.
import { useState } from 'preact/hooks'
import { href } from '../address'
import { millis, relative, shellWord, shortId } from '../format'
import { namespace, prefix } from '../namespace/selection'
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

/** A list of short names, such as permissions or patterns. */
export const Tags = ({ of = [] }: { of?: string[] }) => (
  <span class="tags">
    {of.map((name) => (
      <code>{name}</code>
    ))}
  </span>
)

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

export function Copy({ text, label, named }: { text: string | (() => string); label: string; named?: boolean }) {
  const [outcome, setOutcome] = useState<'done' | 'failed'>()
  const click = () =>
    copy(typeof text === 'string' ? text : text()).then(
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
  const address = location.protocol === 'https:' ? location.origin : location.host !== '127.0.0.1:8080' && location.host
  const options = Object.entries({ ...flags, address, namespace: prefix && namespace }).flatMap(
    ([flag, value]: [string, unknown]) => (!value ? [] : value === true ? [`--${flag}`] : [`--${flag}`, String(value)]),
  )
  const operands = args.filter((arg) => arg !== undefined)
  const rest = operands.some((arg) => arg.startsWith('-')) ? [...options, '--', ...operands] : [...operands, ...options]
  return ['pawl', name, ...rest.map(shellWord)].join(' ')
}
