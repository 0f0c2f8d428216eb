import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { go, here, useParams } from '../address'
import { count } from '../format'

/** A heading, the cell of a row, and how the column is set. */
export type Column<T> = [string, (row: T) => ComponentChildren, ('number' | 'prose' | 'controls')?]

interface TableProps<T> {
  rows: T[] | undefined
  id: (row: T) => string | undefined
  columns: Column<T>[]
  empty?: ComponentChildren
  /** Returns the text of a row that the filter box searches. Without it the table has no filter. */
  filterBy?: (row: T) => string | undefined
}

/** Rows are drawn so many at a time. */
const batch = 200

export function Table<T>({ filterBy, ...table }: TableProps<T>) {
  const { filter = '' } = useParams()
  if (!filterBy || !table.rows?.length) return <Rows {...table} />
  const terms = filter.toLowerCase().split(/\s+/)
  const rows = table.rows.filter((row) => terms.every((term) => filterBy(row)?.toLowerCase().includes(term)))
  return (
    <>
      <div class="filter">
        <input
          type="search"
          aria-label="Filter"
          placeholder="Filter"
          value={filter}
          onInput={(event) => go(here({ filter: event.currentTarget.value }), true)}
        />
        <small role="status">
          {count(rows.length)} of {count(table.rows.length)}
        </small>
      </div>
      <Rows {...table} rows={rows} empty={<p class="empty">No rows on this page match the filter.</p>} />
    </>
  )
}

function Rows<T>({ rows = [], id, columns, empty }: TableProps<T>) {
  const [shown, setShown] = useState(batch)
  if (!rows.length) return <>{empty}</>
  return (
    <div class="table" tabIndex={0}>
      <table>
        <thead>
          <tr>
            {columns.map(([heading, , kind]) => (
              <th class={kind}>
                <span class={kind === 'controls' ? 'unseen' : undefined}>{heading}</span>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.slice(0, shown).map((row) => (
            <tr key={id(row)} data-row>
              {columns.map(([heading, cell, kind]) => (
                <td class={kind} data-label={heading}>
                  {cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {rows.length > shown && (
        <footer>
          <button onClick={() => setShown(shown + batch)}>Show more ({count(rows.length - shown)} left)</button>
        </footer>
      )}
    </div>
  )
}

/** Links to the first and the next page of a list that the server gives by cursor. */
export function Pager({ next, partial }: { next?: string; partial?: boolean }) {
  const { cursor } = useParams()
  if (!cursor && !next) return null
  return (
    <footer>
      {partial && <span class="muted">The search is incomplete. It continues on the next page.</span>}
      {cursor && (
        <a class="button" href={here({ cursor: '' })}>
          First page
        </a>
      )}
      {next && (
        <a class="button" href={here({ cursor: next })}>
          Next page
        </a>
      )}
    </footer>
  )
}
