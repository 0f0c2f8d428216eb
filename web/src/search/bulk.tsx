// One verb for many executions. A dry run comes first, and the verb is then done to just those that
// it named: what comes to match the query meanwhile is left alone.
import { useLayoutEffect, useState } from 'preact/hooks'
import { call } from '../api/call'
import { once, useLive } from '../api/live'
import type { BulkExecutionsRequest, BulkResult, Execution, ListExecutionsRequest } from '../api/types'
import { buildField } from '../deployment/field'
import { otherWarning, Plan, withCode } from '../execution/plan'
import { cancelEffect, plainVerbs } from '../execution/verbs'
import { count, plural } from '../format'
import { retryEffect } from '../forward/retry'
import { Button, reasonField, useAttempt } from '../ui/action'
import { Form, useFields } from '../ui/form'
import { Loaded } from '../ui/page'
import { Failure, Notice } from '../ui/status'
import { command, Copy, ExecutionLink } from '../ui/text'
import type { BulkVerb, Targets } from './bulk-buttons'

/** What one call takes. */
const batch = 1000
/** So many pages of a list are acted on at a time; the command line takes any number. */
const mostPages = 10
/** The limit for retrying the executions that share a stall. It is higher, because that retry repeats no effect. */
const maxStalledPages = 100
const shownLinks = 8

async function gather(
  targets: Targets,
  maxPages: number,
): Promise<{ found: Execution[]; more?: boolean; query?: string }> {
  if (Array.isArray(targets)) return { found: targets }
  const found: Execution[] = []
  let cursor: string | undefined = ''
  let mode: string | undefined
  for (let page = 0; cursor !== undefined && page < maxPages; page++) {
    const request: ListExecutionsRequest = { ...targets, cursor, limit: batch }
    const { executions = [], next, searchMode } = await call('Execution.List', request)
    found.push(...executions.map(({ id, forwardOnly }) => ({ id, forwardOnly })))
    cursor = next
    mode = searchMode
  }
  return { found, more: !!cursor, query: commandQuery(targets, mode) }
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

interface BulkProps {
  verb: BulkVerb
  targets: Targets
  /** Skips the classic executions among the targets. A retry would run one again if it had failed meanwhile. */
  forwardOnly?: boolean
  initialBuild?: string
  onDone?: () => void
}

const classicError = { message: 'The execution is not forward-only. Open it to retry it.' }

async function dryRun({ targets, forwardOnly }: BulkProps, request: BulkExecutionsRequest) {
  const { found, more, query } = await gather(targets, forwardOnly ? maxStalledPages : mostPages)
  const forwardIds = new Set(found.filter((e) => e.forwardOnly).map(({ id }) => id))
  const all = found.map(({ id }): BulkResult => ({ executionId: id }))
  const isIncluded = ({ executionId }: BulkResult) => !forwardOnly || forwardIds.has(executionId)
  const { done, refused } = await apply(all.filter(isIncluded), { ...request, dryRun: true })
  const excluded = all.filter((one) => !isIncluded(one)).map((one) => ({ ...one, error: classicError }))
  const hasClassic = !forwardOnly && forwardIds.size < found.length
  return { more, query, done, refused: [...refused, ...excluded], forwardIds, hasClassic }
}

function effectOf(verb: BulkVerb, hasClassic: boolean, hasForward: boolean): string {
  if (verb === 'Cancel') return cancelEffect
  if (verb !== 'Retry') return plainVerbs[verb]
  if (hasClassic && hasForward) return `\nForward-only functions: ${retryEffect}\nOther executions: ${plainVerbs.Retry}`
  return hasClassic ? plainVerbs.Retry : hasForward ? retryEffect : ''
}

export function Bulk(props: BulkProps) {
  const { verb: label, initialBuild, onDone } = props
  const verb = label.toUpperCase() as Uppercase<BulkVerb>
  // This outlasts the dry run, so that the build field stays while a new choice is checked.
  const [hasClassic, setHasClassic] = useState(!!initialBuild)
  const {
    values: { build = '', reason },
    inputs,
    requestId,
  } = useFields({
    ...(hasClassic &&
      (label === 'Retry' || label === 'Restart') && {
        build: { ...buildField({}, label === 'Restart'), initial: initialBuild },
      }),
    ...(label !== 'Delete' && { reason: reasonField }),
  })
  const preview = useLive(() => dryRun(props, { verb, build }), [build], once)
  useLayoutEffect(() => void (preview.data?.hasClassic && setHasClassic(true)), [preview.data])
  const outcome = useAttempt<Awaited<ReturnType<typeof apply>>>()
  const [includeRisky, setIncludeRisky] = useState(false)
  useLayoutEffect(() => setIncludeRisky(false), [build])
  const { done: accepted = [], refused = [], more, forwardIds } = preview.data ?? {}
  // These warnings need no confirmation, because the operation repeats no work.
  const hasNote = (r: BulkResult) => !!r.warning && (label === 'Cancel' || !!forwardIds?.has(r.executionId))
  const isRisky = (r: BulkResult) => needsConfirmation(r) || (!!r.warning && !hasNote(r))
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
          <Notes verb={label} results={outcome.data.done.filter(hasNote)} />
          <Refused
            results={[
              ...(forwardIds?.size ? refused : []),
              ...outcome.data.refused.filter(({ error }) => !error?.plan),
            ]}
          />
          {changed.length > 0 && (
            <Notice tone="bad">Skipped {plural(changed.length, 'execution')} whose plan has changed.</Notice>
          )}
        </div>
        {changed.length > 0 && (
          <Bulk verb={label} targets={idsOf(changed).map((id) => ({ id }))} initialBuild={build} onDone={onDone} />
        )}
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
      <p class="description">This applies to each execution. {effectOf(label, hasClassic, !!forwardIds?.size)}</p>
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
            <Notes verb={label} results={accepted.filter(hasNote)} />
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
          look={['Cancel', 'Terminate', 'Delete'].includes(label) ? 'primary danger' : 'primary'}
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

/** Lists the executions for which the server returns a warning. For a retry, it means that calls are skipped. */
function Notes({ verb, results }: { verb: BulkVerb; results: BulkResult[] }) {
  if (!results.length) return null
  const executions = plural(results.length, 'execution')
  return (
    <Notice tone="warn">
      {verb === 'Retry'
        ? `Calls that need your decision are skipped in ${executions}. Open each execution to resolve them:`
        : withCode(`There is a warning for ${executions}. The first one is: ${results[0].warning}`)}
      <Links to={results} />
    </Notice>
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
            <ExecutionLink id={executionId} /> {withCode(error?.message ?? '')}
          </li>
        ))}
      </ul>
      {results.length > 3 && <Copy named label="Copy rejected IDs" text={() => idsOf(results).join(' ')} />}
    </Notice>
  )
}
