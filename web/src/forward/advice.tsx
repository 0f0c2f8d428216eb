// The server's advice for a stall names CLI commands. The console names its own buttons instead.
import { withNamespaceFlag } from '../namespace/selection'
import { ExecutionLink } from '../ui/text'
import { decisions } from './resolve'

export function Advice({ text }: { text: string }) {
  // The banner's title and facts replace the first sentence.
  const parts = text.replace(/^The function is stalled.*?\. /, '').split('`')
  return (
    <p>
      {parts.map((part, i) =>
        i % 2 ? <Command line={part} /> : buttonFor(parts[i + 1]) ? part.replace(/\brun $/, 'choose ') : part,
      )}
    </p>
  )
}

function Command({ line }: { line: string }) {
  const [button, id] = [buttonFor(line), /^pawl execution why (\S+)$/.exec(line)?.[1]]
  return button ? <strong>{button}</strong> : id ? <ExecutionLink id={id} /> : <code>{withNamespaceFlag(line)}</code>
}

function buttonFor(line = ''): string | undefined {
  if (line.startsWith('pawl execution retry ')) return 'Retry'
  if (/^pawl execution cancel \S+ --force$/.test(line)) return 'Force cancel'
  const flag = /^pawl execution resolve .* --([a-z-]+)/.exec(line)?.[1] ?? ''
  const decision = decisions[flag.toUpperCase().replace('-', '_')]
  return decision && `Resolve › ${decision[0]}`
}
