// Hides or shows the child executions in the list.
import { go, here, type Params, useParams } from '../address'
import { count } from '../format'
import { Icon } from '../ui/icon'
import { useCount } from './counts'
import { filterQuery } from './filters'
import { stalledQuery } from './links'

/**
 * Reports whether the list for these URL parameters includes children. By default, every filtered list does, so that
 * a search finds a child, and a count on another page agrees with the list that it links to.
 */
export const showsChildren = ({ children, search, query, text, status, ...filters }: Params): boolean =>
  children ? children !== 'hide' : !!(search || query || text || status || filterQuery(filters))

/** Returns the URL of the current list with another status filter. It does not change whether children are shown. */
export function statusHref(params: Params, status: string): string {
  const shown = showsChildren(params)
  const isDefault = shown === showsChildren({ ...params, status, children: '' })
  return here({ status, cursor: '', children: isDefault ? '' : shown ? 'show' : 'hide' })
}

export function ChildrenSwitch() {
  const shown = showsChildren(useParams())
  const toggle = () => go(here({ children: shown ? 'hide' : 'show', cursor: '' }))
  return (
    <div class="actions">
      <label>
        <input type="checkbox" role="switch" checked={shown} onChange={toggle} /> Show children
      </label>
      {!shown && <HiddenProblems />}
    </div>
  )
}

/** The server scans executions to count roots or children, so those counts refresh less often than the list. */
export const countInterval = 3000

/** Links to the children that have failed or stalled. Their parents may be running, completed or deleted. */
function HiddenProblems() {
  const useChildren = (condition: string) => useCount(`parentWorkflowId IS NOT null AND ${condition}`, countInterval)
  const problems = Object.entries({
    'failed or timed out': useChildren('status IN (FAILED, TIMED_OUT)'),
    stalled: useChildren(stalledQuery),
  }).filter(([, { total, atLeast }]) => total || atLeast)
  if (!problems.length) return null
  return (
    <span class="hidden-problems">
      {problems.some(([, { total }]) => total) && (
        <span class="mark warn">
          <Icon name="warning" />
        </span>
      )}{' '}
      Hidden across all workflows:{' '}
      {problems.map(([label, { total, atLeast, list }], i) => (
        <>
          {i > 0 && ', '}
          <a href={list}>
            {total ? `${atLeast || ''}${count(total)} ${total === 1 ? 'child' : 'children'}` : 'some children may have'}{' '}
            {label}
          </a>
        </>
      ))}
    </span>
  )
}
