// Sends the requests of a bulk action, one page at a time. The cursor of a search is a start time and an ID, so changes
// to earlier pages neither skip nor repeat an execution.
import { call, hasFeature } from '../api/call'
import { CallError } from '../api/request'
import type { BulkExecutionsRequest, BulkResult, Execution, ListExecutionsRequest } from '../api/types'
import { millis } from '../format'
import { finishedKeyedChildren } from '../forward/keyed-children'
import type { Targets } from './bulk-buttons'
import { maxIdsInQuery } from './links'

/** The number of executions that one request accepts. */
const batchSize = 1000
/** Limits the executions of one dry run, because they stay in memory until the user confirms it. */
const maxPreviewed = 100_000
/** These operations take parents before their children, because the end of a child would fail its parent. */
const oldestFirst: BulkExecutionsRequest['verb'][] = ['CANCEL', 'TERMINATE', 'DELETE']

/** The place at which a search continues. */
export interface Bookmark {
  cursor?: string
  /** The newest match of the first request. It ends a search that runs oldest first. */
  newest?: Execution
}

/** A result with the state in which its execution was selected. */
export interface Item extends BulkResult, Pick<Execution, 'status' | 'forwardOnly'> {
  /** The execution has finished since then, so it needs no retry. */
  finished?: boolean
}

export const idsOf = (results: BulkResult[]): string[] => results.map(({ executionId }) => executionId!)
export const needsConfirmation = ({ plan }: BulkResult): boolean => !!plan?.needsConfirmation
const isOpen = (status: Execution['status']) => status === 'RUNNING' || status === 'PAUSED'

const startedAfter = (a: Execution, b: Execution) =>
  a.created === b.created ? a.id! > b.id! : millis(a.created) > millis(b.created)

/** Reads one page. It never returns an execution that started after the first page was read. */
async function readPage(filter: ListExecutionsRequest, ascending: boolean, { cursor, newest }: Bookmark) {
  const request = { ...filter, cursor, sort: newest && 'startTime:ASC', limit: batchSize }
  const { executions = [], next, total, searchMode } = await call('Execution.List', request)
  let found = executions
  let rest: Bookmark | undefined = next ? { cursor: next, newest } : undefined
  if (newest) {
    found = executions.filter((e) => !startedAfter(e, newest))
    if (found.length < executions.length) rest = undefined
  } else if (ascending && next && found.length) [found, rest] = [[], { newest: found[0] }]
  else if (ascending) found.reverse()
  return { found, rest, total: Number(total ?? 0), query: commandQuery(filter, searchMode) }
}

/**
 * Returns the --query that selects the same executions on the command line, or '' if the command needs their IDs.
 * That flag takes no words, and it reads dates in UTC.
 */
function commandQuery({ search, query, text, status }: ListExecutionsRequest, searchMode?: string): string {
  if (text || (search && searchMode !== 'conditions') || /\d{4}-\d\d-\d\d/.test(`${search} ${query}`)) return ''
  return [search && `(${search})`, query && `(${query})`, status && `status = ${status}`].filter(Boolean).join(' AND ')
}

/** Sends one request, with the digest of each plan that needs confirmation. */
async function send(batch: Item[], request: BulkExecutionsRequest): Promise<Item[]> {
  if (!batch.length) return []
  const { results = [] } = await call('Execution.Bulk', {
    ...request,
    // A second request would interrupt the clean-up of a function that has caught the first one. A final one is safe to repeat.
    once: request.verb === 'CANCEL' && !request.final && (await hasFeature('cancel_once')),
    executionIds: idsOf(batch),
    confirm: Object.fromEntries(batch.filter(needsConfirmation).map((r) => [r.executionId!, r.plan!.digest!])),
  })
  const items = results.map((result, i) => ({ ...result, status: batch[i].status, forwardOnly: batch[i].forwardOnly }))
  // The rejections remain if the lookup fails.
  if (request.verb === 'RETRY') await markFinished(items).catch(() => {})
  return items
}

/**
 * Marks the rejected retries of executions that have finished since they were selected. A classic execution must have
 * completed, because it still needs the retry if it has failed.
 */
async function markFinished(items: Item[]) {
  const rejected = items.filter(({ error, status }) => error && status && status !== 'COMPLETED')
  for (let from = 0; from < rejected.length; from += maxIdsInQuery) {
    const part = rejected.slice(from, from + maxIdsInQuery)
    const query = `workflowId IN (${idsOf(part).join(',')})`
    const { executions = [] } = await call('Execution.List', { query, limit: maxIdsInQuery })
    const statuses = new Map(executions.map(({ id, status }) => [id, status]))
    for (const item of part) {
      const status = statuses.get(item.executionId)
      const hasEnded = item.error?.code === 'not_found' || (item.forwardOnly && status && !isOpen(status))
      item.finished = status === 'COMPLETED' || (isOpen(item.status) && !!hasEnded)
    }
  }
}

export interface Preview {
  items: Item[]
  /** The number of matches, or at most 0 if it is unknown. */
  total: number
  query?: string
  /** Set if more executions may match. */
  rest?: Bookmark
  /** For a deletion: the IDs of the keyed children whose work a later call could repeat. */
  keyedChildren: string[]
}

const classicError = { message: 'The execution is not forward-only. Open it to retry it.' }

/** Selects executions and tries the request on them. It calls onPage after each page, and stops if that returns false. */
export async function dryRun(
  { targets, forwardOnly, from }: { targets: Targets; forwardOnly?: boolean; from: Bookmark },
  request: BulkExecutionsRequest,
  onPage: (preview: Preview) => boolean,
): Promise<Preview> {
  const preview: Preview = { items: [], total: 0, rest: from, keyedChildren: [] }
  const isFirstPart = !from.cursor
  while (preview.rest && preview.items.length < maxPreviewed) {
    const { found, ...page } = Array.isArray(targets)
      ? { found: targets, rest: undefined }
      : await readPage(targets, oldestFirst.includes(request.verb), preview.rest)
    Object.assign(preview, page, !isFirstPart && { total: 0 })
    const all = found.map(({ id, status, forwardOnly }): Item => ({ executionId: id, status, forwardOnly }))
    const isIncluded = (item: Item) => !forwardOnly || item.forwardOnly
    const included = all.filter(isIncluded)
    for (let i = 0; i < included.length; i += batchSize)
      preview.items.push(...(await send(included.slice(i, i + batchSize), { ...request, dryRun: true })))
    preview.items.push(...all.filter((item) => !isIncluded(item)).map((item) => ({ ...item, error: classicError })))
    if (request.verb === 'DELETE') preview.keyedChildren.push(...(await finishedKeyedChildren(found)))
    if (!onPage(preview)) break
  }
  return preview
}

/** Applies a request to the executions of a dry run. It can be stopped and continued. */
export class Run {
  readonly results: Item[] = []
  /** The executions of a request whose response was lost. */
  unknown: Item[] = []
  error?: Error
  state: 'running' | 'stopping' | 'idle' = 'idle'

  constructor(
    readonly targets: Item[],
    private readonly request: BulkExecutionsRequest,
  ) {}

  /** The executions that have not been sent. */
  get left(): Item[] {
    return this.targets.slice(this.results.length + this.unknown.length)
  }

  /** Sends the remaining requests. A repeated request keeps its ID, so the cluster applies it only once. */
  async resume(onChange: () => void) {
    this.state = 'running'
    this.error = undefined
    while (this.state === 'running' && this.results.length < this.targets.length) {
      onChange()
      const from = this.results.length
      const batch = this.targets.slice(from, from + batchSize)
      try {
        this.results.push(...(await send(batch, { ...this.request, requestId: `${this.request.requestId}-${from}` })))
        this.unknown = []
      } catch (error) {
        this.error = error as Error
        // Status 499 means that the request was canceled, which may have happened after the change.
        if (!(error instanceof CallError && error.status >= 400 && error.status < 499)) this.unknown = batch
        break
      }
    }
    this.state = 'idle'
    onChange()
  }

  /** Ends the run after the request in flight, so that no outcome is unknown. */
  stop() {
    this.state = 'stopping'
  }
}
