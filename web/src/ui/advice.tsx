// Shows a text of the server with the commands that it recommends.
import type { ComponentChildren } from 'preact'
import { href } from '../address'
import type { Advice } from '../api/types'
import { Copy, ExecutionLink } from './text'

/** Formats the parts of a text that are between backticks as code. */
export const withCode = (text: string) => text.split('`').map((part, i) => (i % 2 ? <code>{part}</code> : part))

interface AdvisedProps {
  text?: string
  advice?: Advice[]
  /** Returns the name of a nearby button that has the effect of a command. That name then replaces the command. */
  buttonFor?: (advice: Advice) => string | undefined
}

/** Skips any advice whose excerpt is not in the text, because the text may have been truncated. */
export function AdvisedText({ text = '', advice = [], buttonFor }: AdvisedProps) {
  const parts: ComponentChildren[] = []
  let from = 0
  for (const one of advice) {
    const at = one.excerpt ? text.indexOf(one.excerpt, from) : -1
    if (at < 0) continue
    const button = buttonFor?.(one)
    parts.push(withCode(text.slice(from, at)), button ? <strong>{button}</strong> : <LinkOrCommand of={one} />)
    from = at + one.excerpt!.length
  }
  return <>{[...parts, withCode(text.slice(from))]}</>
}

function LinkOrCommand({ of: { operation, target, command = '' } }: { of: Advice }) {
  if (operation === 'execution why' && target)
    return (
      <>
        the page of <ExecutionLink id={target} />
      </>
    )
  if (operation === 'build list') return <a href={href(['deployments'])}>Deployments</a>
  return (
    <span class="advised">
      <code>{command}</code>
      <Copy text={command} label="Copy command" />
    </span>
  )
}
