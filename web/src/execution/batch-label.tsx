// The labels of batches and their items in the waterfall.
import { call } from '../api/call'
import { once, useLive, useSettled } from '../api/live'
import type { Task } from '../api/types'
import { count, plural, sum } from '../format'
import { type BatchGroup, hasEffect, type ItemGroup } from './rows'

const shownCharacters = 200

export function BatchLabel({ of: { size, summary, shown } }: { of: BatchGroup }) {
  const { failed, open, canceled, completed } = summary ?? {}
  const started = sum([failed, open, canceled, completed])
  const counts: [number | undefined, string, string][] = [
    [failed, 'failed', 'bad'],
    [open, 'running', 'active'],
    [canceled, 'canceled', 'quiet'],
    [completed, 'completed', 'good'],
    [summary && size - started, 'not started', 'quiet'],
  ]
  return (
    <>
      <strong>Batch{size > 0 && ` of ${plural(size, 'item')}`}</strong>
      {counts.map(([n = 0, text, tone]) => n > 0 && <span class={`badge ${tone}`}>{`${count(n)} ${text}`}</span>)}
      {shown < started && <small>{count(shown)} shown</small>}
    </>
  )
}

/** Shortens a JSON text, which may be truncated, to its values. Without any string it keeps the names, as in "n: 0". */
function valuesOf(json = ''): string {
  const tokens = json.match(/"(?:\\.|[^"\\])*(?:"\s*:?)?|[^\s"{}[\],]+/g) ?? []
  const values = tokens.filter((token) => !token.endsWith(':'))
  const text = values.some((value) => value.startsWith('"'))
    ? values.join(', ')
    : tokens.join(', ').replace(/"([^"]*)"\s*:,/g, '$1:')
  return text && `(${text})`
}

/** A collapsed item has little space, so its label usually omits the names of the arguments. */
export function ItemLabel({ of, tasks, expanded }: { of: ItemGroup; tasks: Task[]; expanded: boolean }) {
  // Inspect has no arguments for the items that it omits. Only rows that stay on screen read them.
  const first = of.arguments ? undefined : tasks.find(hasEffect)
  const taskId = useSettled(first?.id, '')
  const input = useLive(async () => taskId && (await call('Task.Get', { taskId })).task?.input, taskId ?? '', once).data
  const text = of.arguments ?? input?.slice(0, shownCharacters)
  return (
    <>
      <span>Item {count(of.item)}</span>
      <small class="mono arguments" title={text}>
        {expanded ? text : valuesOf(text)}
      </small>
    </>
  )
}
