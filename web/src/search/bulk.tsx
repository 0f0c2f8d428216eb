// The dialog of a bulk action. The action applies only to the executions of its dry run, and ignores later matches.
import { useLayoutEffect, useMemo, useReducer, useState } from 'preact/hooks'
import { hasFeature } from '../api/call'
import { once, refresh, useLive } from '../api/live'
import type { BulkResult } from '../api/types'
import { buildField } from '../deployment/field'
import { otherWarning, Plan } from '../execution/plan'
import { cancelEffect, plainVerbs, reusedKeyEffect } from '../execution/verbs'
import { count, plural } from '../format'
import { finalField } from '../forward/final'
import { retryEffect } from '../forward/retry'
import { Button, reasonField } from '../ui/action'
import { AdvisedText, withCode } from '../ui/advice'
import { Choice } from '../ui/dialog'
import { Form, useFields } from '../ui/form'
import { Failure, Notice } from '../ui/status'
import { command, Copy, ExecutionLink } from '../ui/text'
import type { BulkVerb, Targets } from './bulk-buttons'
import { type Bookmark, dryRun, idsOf, type Item, needsConfirmation, Run } from './bulk-requests'

const shownLinks = 8

const plansOf = (results: BulkResult[]) => results.flatMap(({ plan }) => plan ?? [])
const isAccepted = ({ error }: Item) => !error
const isRejected = ({ error, finished }: Item) => !!error && !finished

interface BulkProps {
  verb: BulkVerb
  targets: Targets
  /** Skips the classic executions among the targets. A retry would run one again if it had failed meanwhile. */
  forwardOnly?: boolean
  initialBuild?: string
  onDone?: () => void
}

function effectOf(verb: BulkVerb, hasClassic: boolean, hasForward: boolean, final: boolean): string {
  if (verb === 'Cancel')
    return final ? cancelEffect : `${cancelEffect} An execution that is already canceled gets no second request.`
  if (verb === 'Delete' && hasForward) return `${plainVerbs.Delete} ${reusedKeyEffect}`
  if (verb === 'Terminate') return `${plainVerbs.Terminate} Compensations do not run.`
  if (verb !== 'Retry') return plainVerbs[verb]
  if (hasClassic && hasForward) return `\nForward-only functions: ${retryEffect}\nOther executions: ${plainVerbs.Retry}`
  return hasClassic ? plainVerbs.Retry : hasForward ? retryEffect : ''
}

/** A large selection is reviewed and applied in several parts. */
export function Bulk(props: BulkProps) {
  const [from, setFrom] = useState<Bookmark>({})
  return <Part key={from.cursor} {...props} from={from} onNext={setFrom} />
}

function Part(props: BulkProps & { from: Bookmark; onNext: (from: Bookmark) => void }) {
  const { verb: label, initialBuild, forwardOnly, onDone, onNext } = props
  const verb = label.toUpperCase() as Uppercase<BulkVerb>
  // This outlasts the dry run, so that the build field stays while a new choice is checked.
  const [hasClassic, setHasClassic] = useState(!!initialBuild)
  // The dry run decides whether "Final" is offered and preselected.
  const [finalOption, setFinalOption] = useState<{ preselected: boolean }>()
  const {
    values: { build = '', reason, final: finalValue },
    inputs,
    requestId,
  } = useFields({
    ...(hasClassic &&
      (label === 'Retry' || label === 'Restart') && {
        build: { ...buildField({}, label === 'Restart'), initial: initialBuild },
      }),
    ...(finalOption && { final: finalField(finalOption.preselected) }),
    ...(label !== 'Delete' && { reason: reasonField }),
  })
  const final = !!finalValue
  const [checked, setChecked] = useState({ done: 0, total: 0 })
  // A dry run ends when the dialog closes or the build changes.
  const wanted = useMemo(() => new AbortController(), [build])
  useLayoutEffect(() => () => wanted.abort(), [wanted])
  const preview = useLive(
    async () => {
      const preview = await dryRun(props, { verb, build }, ({ items, total }) => {
        if (!wanted.signal.aborted) setChecked({ done: items.length, total })
        return !wanted.signal.aborted
      })
      // A classic function may rely on a clean-up that is not shielded, so a mixed selection is not final by default.
      if (label === 'Cancel' && (await hasFeature('cancel_final')))
        setFinalOption({ preselected: preview.items.filter(isAccepted).every((item) => item.forwardOnly) })
      return preview
    },
    [build],
    once,
  )
  const { items = [], rest, keyedChildren = [] } = preview.data ?? {}
  const hasForward = items.some((item) => item.forwardOnly)
  useLayoutEffect(() => {
    if (!forwardOnly && items.some((item) => !item.forwardOnly)) setHasClassic(true)
  }, [preview.data])
  const [run, setRun] = useState<Run>()
  const [, redraw] = useReducer<number, void>((n) => n + 1, 0)
  const [includeRisky, setIncludeRisky] = useState(false)
  useLayoutEffect(() => setIncludeRisky(false), [build])
  const [accepted, refused] = [items.filter(isAccepted), items.filter(isRejected)]
  // These warnings need no confirmation, because the operation repeats no work.
  const hasNote = (r: Item) => !!r.warning && (label === 'Cancel' || !!r.forwardOnly)
  const isRisky = (r: Item) => needsConfirmation(r) || (!!r.warning && !hasNote(r))
  const risky = accepted.filter(isRisky)
  async function start(run: Run) {
    setRun(run)
    await run.resume(redraw)
    onDone?.()
    refresh()
  }
  const nextPart = rest && (
    <footer>
      <button type="button" onClick={() => onNext(rest)}>
        Review the next executions
      </button>
    </footer>
  )
  if (run && run.state !== 'idle') return <Running run={run} onStop={() => (run.stop(), redraw())} />
  // The form stays after a rejection of the first request, so that the user can correct it.
  if (run && run.results.length + run.unknown.length > 0) {
    const done = run.results.filter(isAccepted)
    const changed = run.results.filter((r) => isRejected(r) && r.error?.plan)
    const isComplete = run.results.length === run.targets.length
    return (
      <>
        <div class="stack">
          {done.length > 0 && <Notice tone="good">Applied to {plural(done.length, 'execution')}.</Notice>}
          <Finished among={[...items, ...run.results]} />
          {!includeRisky && risky.length > 0 && (
            <Notice tone="warn">
              Skipped {plural(risky.length, 'execution')} without confirmation: <Links to={risky} />
            </Notice>
          )}
          <Notes results={done.filter(hasNote)} />
          <Refused
            results={[...(hasForward ? refused : []), ...run.results.filter((r) => isRejected(r) && !r.error?.plan)]}
          />
          {changed.length > 0 && (
            <Notice tone="bad">Skipped {plural(changed.length, 'execution')} whose plan has changed.</Notice>
          )}
          {isComplete ? nextPart : <Stopped run={run} onContinue={() => start(run)} />}
        </div>
        {isComplete && changed.length > 0 && (
          <Bulk verb={label} targets={idsOf(changed).map((id) => ({ id }))} initialBuild={build} onDone={onDone} />
        )}
      </>
    )
  }
  const safe = accepted.filter((result) => !isRisky(result))
  const chosen = includeRisky ? accepted : safe
  const query = chosen.length === accepted.length ? preview.data?.query : ''
  const request = { verb, build, final, reason, requestId, requireConfirmation: chosen.some(({ plan }) => plan) }
  const flags = { query, build, reason, final, once: label === 'Cancel' && !final }
  const compensated = risky.filter(otherWarning).length
  return (
    <Form onSubmit={() => start(new Run(chosen, request))}>
      <p class="description">This applies to each execution. {effectOf(label, hasClassic, hasForward, final)}</p>
      {!preview.data && !preview.error && <Bar label="Dry run: checked" {...checked} />}
      <Failure error={preview.error} />
      {preview.data && (
        <>
          <Notice tone="active">
            Dry run: this would apply to {plural(chosen.length, 'execution')}.
            {rest && ' More executions may match. You can review them afterwards.'}
          </Notice>
          <Finished among={items} />
          <Plan of={plansOf(safe)} />
          {risky.length > 0 && (
            <>
              <div>
                <strong>Confirmation is needed for {plural(risky.length, 'execution')}:</strong> <Links to={risky} />
              </div>
              <Plan of={plansOf(risky)} />
              {compensated > 0 && (
                <Notice tone="warn">
                  The failure workflow has already run for {plural(compensated, 'execution')}. Running such an execution
                  again does not undo its compensation, and another failure repeats it.
                </Notice>
              )}
              <label class="confirm">
                <input type="checkbox" checked={includeRisky} onChange={() => setIncludeRisky(!includeRisky)} /> Include
                executions that need confirmation
              </label>
            </>
          )}
          <Notes results={accepted.filter(hasNote)} />
          <KeyedChildren ids={keyedChildren} />
          <Refused results={refused} />
          {!chosen.length && nextPart}
        </>
      )}
      {inputs}
      <Failure error={run?.error} />
      <footer>
        <Copy
          named
          label="Copy as command"
          text={() => command(`execution ${label.toLowerCase()}`, query ? [] : idsOf(chosen), flags)}
        />
        <Choice decline={label === 'Cancel' || label === 'Terminate' ? 'Keep running' : undefined}>
          <Button
            operation={`Execution.${label}`}
            look={['Cancel', 'Terminate', 'Delete'].includes(label) ? 'primary danger' : 'primary'}
            disabled={!chosen.length}
          >
            {label} {plural(chosen.length, 'execution')}
          </Button>
        </Choice>
      </footer>
    </Form>
  )
}

/** The bar has no value while the total is unknown. */
function Bar({ label, done, total }: { label: string; done: number; total: number }) {
  const max = Math.max(done, total)
  return (
    <label class="field" aria-busy="true">
      <span>
        {label} {total > 0 ? `${count(done)} of ${plural(max, 'execution')}` : plural(done, 'execution')}
      </span>
      <progress {...(total > 0 && { value: done, max })} />
    </label>
  )
}

function Running({ run, onStop }: { run: Run; onStop: () => void }) {
  return (
    <div class="stack">
      <Bar label="Processed" done={run.results.length} total={run.targets.length} />
      <p class="muted">Keep this tab open. The action continues if you close the dialog.</p>
      <footer>
        <button type="button" disabled={run.state === 'stopping'} onClick={onStop}>
          Stop
        </button>
      </footer>
    </div>
  )
}

function Stopped({ run: { unknown, left, error }, onContinue }: { run: Run; onContinue: () => void }) {
  return (
    <>
      <Failure error={error} />
      {unknown.length > 0 && (
        <Notice tone="warn">
          The outcome is unknown for {plural(unknown.length, 'execution')}. It is safe to continue now, because the
          cluster recognizes a repeated request.
          <Links to={unknown} />
        </Notice>
      )}
      {left.length > 0 && (
        <Notice tone="active">
          Stopped with {plural(left.length, 'execution')} left.
          <Links to={left} />
        </Notice>
      )}
      <footer>
        <Choice decline="Do not continue">
          <button type="button" class="primary" onClick={onContinue}>
            Continue
          </button>
        </Choice>
      </footer>
    </>
  )
}

function Finished({ among }: { among: Item[] }) {
  const { length } = among.filter(({ finished }) => finished)
  if (!length) return null
  return <Notice tone="good">No retry is needed for {plural(length, 'execution')} that finished meanwhile.</Notice>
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

/** Lists the executions for which the server returns a warning. */
function Notes({ results }: { results: BulkResult[] }) {
  const [skipped, others] = [results.filter((r) => r.skippedCalls), results.filter((r) => !r.skippedCalls)]
  return (
    <>
      {skipped.length > 0 && (
        <Notice tone="warn">
          Calls that need your decision are skipped in {plural(skipped.length, 'execution')}. Open each execution to
          resolve them:
          <Links to={skipped} />
        </Notice>
      )}
      {others.length > 0 && (
        <Notice tone="warn">
          There is a warning for {plural(others.length, 'execution')}. The first one is: {withCode(others[0].warning!)}
          <Links to={others} />
        </Notice>
      )}
    </>
  )
}

function KeyedChildren({ ids }: { ids: string[] }) {
  if (!ids.length) return null
  return (
    <Notice tone="warn">
      <strong>
        The selection has {count(ids.length)} keyed {ids.length === 1 ? 'child' : 'children'}.
      </strong>{' '}
      After the deletion, the next call with such a key does the work again. To allow a new attempt of a failed child
      safely, keep it, and follow the advice on its page.
      <Links to={ids.map((executionId) => ({ executionId }))} />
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
            <ExecutionLink id={executionId} /> <AdvisedText text={error?.message} advice={error?.advice} />
          </li>
        ))}
      </ul>
      {results.length > 3 && <Copy named label="Copy rejected IDs" text={() => idsOf(results).join(' ')} />}
    </Notice>
  )
}
