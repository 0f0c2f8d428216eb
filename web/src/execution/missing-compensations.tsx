// Lists the remote calls that lack the compensation which the owner of their step declares.
import { count, plural } from '../format'
import { taskHref } from '../search/links'
import { Notice } from '../ui/status'
import type { Inspected } from './rows'

const shownCalls = 5

export function MissingCompensations({ run: { execution = {}, tasks = [] } }: { run: Inspected }) {
  const lines = (execution.missingCompensations ?? []).map(({ ref, step, compensation }) => {
    const task = tasks.findLast((task) => task.ref === ref)
    return (
      <li key={ref}>
        {task ? <a href={taskHref(task.id)}>{ref}</a> : ref} lacks the compensation <code>{compensation}</code>, which
        the owner of step <code>{step}</code> declares.
      </li>
    )
  })
  return (
    <Notice tone="warn">
      <strong>{plural(lines.length, 'remote call')} without a compensation.</strong> Undo that work manually, and add
      the compensation to the remote declaration of its step.
      <ul>{lines.slice(0, shownCalls)}</ul>
      {lines.length > shownCalls && (
        <details>
          <summary>{count(lines.length - shownCalls)} more</summary>
          <ul>{lines.slice(shownCalls)}</ul>
        </details>
      )}
    </Notice>
  )
}
