import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { here, useParams } from '../address'
import { count } from '../format'

/** A heading, the cell of a row, and how the column is set. */
export type Column<T> = [string, (row: T) => ComponentChildren, ('number' | 'prose' | 'controls')?]

interface TableProps<T> {
  rows: T[] | undefined
  id: (row: T) => string | undefined
  columns: Column<T>[]
  empty?: ComponentChildren
}

/** Rows are drawn so many at a time. */
const batch = 200

export function Table<T>({ rows = [], id, columns, empty }: TableProps<T>) {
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
              {columns.map(([, cell, kind]) => (
                <td class={kind}>{cell(row)}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {rows.length > shown && (
        <footer>
          <button onClick={() => setShown(shown + batch)}>Show more of {count(rows.length)}</button>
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
      {partial && <span class="muted">The search has not looked at everything yet; the next page goes on.</span>}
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
