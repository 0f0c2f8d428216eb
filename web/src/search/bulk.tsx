// One verb for many executions. A dry run comes first, and the verb is then done to just those that
// it named: what comes to match the query meanwhile is left alone.
import { useState } from 'preact/hooks'
import { call } from '../api/call'
import { once, useLive } from '../api/live'
import type { BulkExecutionsRequest, BulkResult, ListExecutionsRequest } from '../api/types'
import { type PlainVerb, plainVerbs } from '../execution/verbs'
import { count, plural } from '../format'
import { Button, reasonField, useAttempt } from '../ui/action'
import { openDialog } from '../ui/dialog'
import { Form, useFields } from '../ui/form'
import { Loaded } from '../ui/page'
import { Failure, Notice } from '../ui/status'
import { command, Copy, ExecutionLink } from '../ui/text'

/** What one call takes. */
const batch = 1000
/** So many pages of a list are acted on at a time; the command line takes any number. */
const mostPages = 10

/** Executions by their ids, or all that a list has. */
export type Targets = string[] | ListExecutionsRequest

export function BulkButtons({ targets, onDone }: { targets: Targets; onDone: () => void }) {
  return (
    <>
      {(Object.keys(plainVerbs) as PlainVerb[]).map((verb) => (
        <Button
          operation={`Execution.${verb}`}
          onClick={() => openDialog(`${verb} executions`, <Bulk verb={verb} targets={targets} onDone={onDone} />)}
        >
          {verb}
        </Button>
      ))}
    </>
  )
}

async function gather(targets: Targets): Promise<{ ids: string[]; more?: boolean; query?: string }> {
  if (Array.isArray(targets)) return { ids: targets }
  const ids: string[] = []
  let cursor: string | undefined = ''
  let mode: string | undefined
  for (let page = 0; cursor !== undefined && page < mostPages; page++) {
    const request: ListExecutionsRequest = { ...targets, cursor, limit: batch }
    const { executions = [], next, searchMode } = await call('Execution.List', request)
    ids.push(...executions.map(({ id }) => id!))
    cursor = next
    mode = searchMode
  }
  return { ids, more: !!cursor, query: commandQuery(targets, mode) }
}

/**
 * Returns the --query that selects the same executions on the command line, or '' if the command needs their IDs.
 * That flag takes no words, and it reads dates in UTC.
 */
function commandQuery({ search, query, text, status }: ListExecutionsRequest, searchMode?: string): string {
  if (text || (search && searchMode !== 'conditions') || /\d{4}-\d\d-\d\d/.test(`${search} ${query}`)) return ''
  return [search && `(${search})`, query && `(${query})`, status && `status = ${status}`].filter(Boolean).join(' AND ')
}

async function apply(ids: string[], request: BulkExecutionsRequest) {
  const results: BulkResult[] = []
  for (let from = 0; from < ids.length; from += batch) {
    const requestId = request.requestId && `${request.requestId}-${from}`
    results.push(
      ...((await call('Execution.Bulk', { ...request, requestId, executionIds: ids.slice(from, from + batch) }))
        .results ?? []),
    )
  }
  return {
    done: results.flatMap(({ error, executionId }) => (error ? [] : [executionId!])),
    refused: results.filter(({ error }) => error),
    compensated: new Set(
      results.flatMap(({ error, warning, executionId }) => (warning && !error ? [executionId!] : [])),
    ),
  }
}

function Bulk({ verb: label, targets, onDone }: { verb: PlainVerb; targets: Targets; onDone: () => void }) {
  const verb = label.toUpperCase() as Uppercase<PlainVerb>
  const {
    values: { reason },
    inputs,
    requestId,
  } = useFields(label === 'Delete' ? {} : { reason: reasonField })
  const plan = useLive(
    async () => {
      const { ids, more, query } = await gather(targets)
      return { more, query, ...(await apply(ids, { verb, dryRun: true })) }
    },
    null,
    once,
  )
  const outcome = useAttempt<Awaited<ReturnType<typeof apply>>>()
  const [includeCompensated, setIncludeCompensated] = useState(false)
  if (outcome.data) {
    return (
      <div class="stack">
        <Notice tone="good">Applied to {plural(outcome.data.done.length, 'execution')}.</Notice>
        <Refused results={outcome.data.refused} />
      </div>
    )
  }
  const ids = plan.data?.done.filter((id) => includeCompensated || !plan.data?.compensated.has(id)) ?? []
  const query = ids.length === plan.data?.done.length ? plan.data.query : ''
  return (
    <Form onSubmit={() => outcome.attempt(() => apply(ids, { verb, reason, requestId }).finally(onDone))}>
      <p>This applies to each execution. {plainVerbs[label]}</p>
      <Loaded live={plan}>
        {({ refused, more, compensated }) => (
          <>
            <Notice tone="active">
              Dry run: this would apply to {plural(ids.length, 'execution')}.
              {more &&
                ' More executions may match than the console can change at once. Use the command to change all of them.'}
            </Notice>
            {compensated.size > 0 && (
              <Notice tone="warn">
                <p>
                  The failure workflow has already run for {plural(compensated.size, 'execution')}. Running such an
                  execution again does not undo its compensation, and another failure repeats it. These executions are
                  skipped unless you include them.
                </p>
                <label class="confirm">
                  <input
                    type="checkbox"
                    checked={includeCompensated}
                    onChange={() => setIncludeCompensated(!includeCompensated)}
                  />{' '}
                  Include executions whose failure workflow has already run
                </label>
              </Notice>
            )}
            <Refused results={refused} />
          </>
        )}
      </Loaded>
      {inputs}
      <Failure error={outcome.error} />
      <footer>
        <Copy
          named
          label="Copy as command"
          text={command(`execution ${label.toLowerCase()}`, query ? [] : ids, { query, reason })}
        />
        <Button
          operation={`Execution.${label}`}
          look={label === 'Terminate' || label === 'Delete' ? 'primary danger' : 'primary'}
          disabled={outcome.busy || !ids.length}
        >
          {label} {count(ids.length)}
        </Button>
      </footer>
    </Form>
  )
}

function Refused({ results }: { results: BulkResult[] }) {
  if (!results.length) return null
  return (
    <Notice tone="warn">
      Rejected for {plural(results.length, 'execution')}
      {results.length > 3 && ', for example'}:
      <ul>
        {results.slice(0, 3).map(({ executionId, error }) => (
          <li>
            <ExecutionLink id={executionId} /> {error?.message}
          </li>
        ))}
      </ul>
    </Notice>
  )
}
