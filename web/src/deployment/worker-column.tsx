import type { Worker } from '../api/types'
import { buildHref } from '../search/links'
import type { Column } from '../ui/table'

/** Returns the column with the application of each worker, or no column if no worker names one. */
export const applicationColumns = (workers: Worker[]): Column<Worker>[] =>
  workers.some((w) => w.application)
    ? [['Application', (w) => (w.application ? <a href={buildHref(w.application)}>{w.application}</a> : '–')]]
    : []
