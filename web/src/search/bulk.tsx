// One verb for many executions. A dry run comes first, and the verb is then done to just those that
// it named: what comes to match the query meanwhile is left alone.
import { useLayoutEffect, useState } from 'preact/hooks'
import { call } from '../api/call'
import { once, useLive } from '../api/live'
import type { BulkExecutionsRequest, BulkResult, ListExecutionsRequest } from '../api/types'
import { buildField } from '../deployment/field'
import { otherWarning, Plan } from '../execution/plan'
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
const shownLinks = 8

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

/** Sends the request for each execution, with the digest of its plan if that needs confirmation. */
async function apply(targets: BulkResult[], request: BulkExecutionsRequest) {
  const results: BulkResult[] = []
  for (let from = 0; from < targets.length; from += batch) {
    const part = targets.slice(from, from + batch)
    const response = await call('Execution.Bulk', {
      ...request,
      requestId: request.requestId && `${request.requestId}-${from}`,
      executionIds: idsOf(part),
      confirm: Object.fromEntries(part.filter(needsConfirmation).map((r) => [r.executionId!, r.plan!.digest!])),
    })
    results.push(...(response.results ?? []))
  }
  return { done: results.filter(({ error }) => !error), refused: results.filter(({ error }) => error) }
}

const idsOf = (results: BulkResult[]): string[] => results.map(({ executionId }) => executionId!)
const plansOf = (results: BulkResult[]) => results.flatMap(({ plan }) => plan ?? [])
const needsConfirmation = ({ plan }: BulkResult): boolean => !!plan?.needsConfirmation
const isRisky = (result: BulkResult): boolean => needsConfirmation(result) || !!result.warning

interface BulkProps {
  verb: PlainVerb
  targets: Targets
  initialBuild?: string
  onDone: () => void
}

function Bulk({ verb: label, targets, initialBuild, onDone }: BulkProps) {
  const verb = label.toUpperCase() as Uppercase<PlainVerb>
  const {
    values: { build, reason },
    inputs,
    requestId,
  } = useFields({
    ...((label === 'Retry' || label === 'Restart') && {
      build: { ...buildField({}, label === 'Restart'), initial: initialBuild },
    }),
    ...(label !== 'Delete' && { reason: reasonField }),
  })
  const preview = useLive(
    async () => {
      const { ids, more, query } = await gather(targets)
      return {
        more,
        query,
        ...(await apply(
          ids.map((executionId) => ({ executionId })),
          { verb, build, dryRun: true },
        )),
      }
    },
    [build],
    once,
  )
  const outcome = useAttempt<Awaited<ReturnType<typeof apply>>>()
  const [includeRisky, setIncludeRisky] = useState(false)
  useLayoutEffect(() => setIncludeRisky(false), [build])
  const { done: accepted = [], refused = [], more } = preview.data ?? {}
  const risky = accepted.filter(isRisky)
  if (outcome.data) {
    const changed = outcome.data.refused.filter(({ error }) => error?.plan)
    return (
      <>
        <div class="stack">
          {outcome.data.done.length > 0 && (
            <Notice tone="good">Applied to {plural(outcome.data.done.length, 'execution')}.</Notice>
          )}
          {!includeRisky && risky.length > 0 && (
            <Notice tone="warn">
              Skipped {plural(risky.length, 'execution')} without confirmation: <Links to={risky} />
            </Notice>
          )}
          <Refused results={outcome.data.refused.filter(({ error }) => !error?.plan)} />
          {changed.length > 0 && (
            <Notice tone="bad">Skipped {plural(changed.length, 'execution')} whose plan has changed.</Notice>
          )}
        </div>
        {changed.length > 0 && <Bulk verb={label} targets={idsOf(changed)} initialBuild={build} onDone={onDone} />}
      </>
    )
  }
  const safe = accepted.filter((result) => !isRisky(result))
  const chosen = includeRisky ? accepted : safe
  const query = chosen.length === accepted.length ? preview.data?.query : ''
  const request = { verb, build, reason, requestId, requireConfirmation: chosen.some(({ plan }) => plan) }
  const compensated = risky.filter(otherWarning).length
  return (
    <Form onSubmit={() => outcome.attempt(() => apply(chosen, request).finally(onDone))}>
      <p>This applies to each execution. {plainVerbs[label]}</p>
      <Loaded live={preview}>
        {() => (
          <>
            <Notice tone="active">
              Dry run: this would apply to {plural(chosen.length, 'execution')}.
              {more &&
                ' More executions may match than the console can change at once. Use the command to change all of them.'}
            </Notice>
            <Plan of={plansOf(safe)} />
            {risky.length > 0 && (
              <>
                <div>
                  <strong>Confirmation is needed for {plural(risky.length, 'execution')}:</strong> <Links to={risky} />
                </div>
                <Plan of={plansOf(risky)} />
                {compensated > 0 && (
                  <Notice tone="warn">
                    The failure workflow has already run for {plural(compensated, 'execution')}. Running such an
                    execution again does not undo its compensation, and another failure repeats it.
                  </Notice>
                )}
                <label class="confirm">
                  <input
                    type="checkbox"
                    checked={includeRisky}
                    disabled={outcome.busy}
                    onChange={() => setIncludeRisky(!includeRisky)}
                  />{' '}
                  Include executions that need confirmation
                </label>
              </>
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
          text={command(`execution ${label.toLowerCase()}`, query ? [] : idsOf(chosen), { query, build, reason })}
        />
        <Button
          operation={`Execution.${label}`}
          look={label === 'Terminate' || label === 'Delete' ? 'primary danger' : 'primary'}
          disabled={outcome.busy || !chosen.length}
        >
          {label} {count(chosen.length)}
        </Button>
      </footer>
    </Form>
  )
}

function Links({ to }: { to: BulkResult[] }) {
  return (
    <div class="actions">
      {to.slice(0, shownLinks).map(({ executionId }) => (
        <ExecutionLink id={executionId} />
      ))}
      {to.length > shownLinks && `and ${count(to.length - shownLinks)} more`}
      <Copy label="Copy execution IDs" text={() => idsOf(to).join(' ')} />
    </div>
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
