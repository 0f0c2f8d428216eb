import { useEffect, useMemo, useState } from 'preact/hooks'
import { address, here, href, useParams } from '../address'
import { call } from '../api/call'
import { refresh, useLive } from '../api/live'
import { CallError } from '../api/request'
import { count, duration, millis } from '../format'
import { stepsOf } from '../graph/steps'
import { PageScript } from '../scripts'
import { buildHref, entityHref, executionsWhere, tasksWhere } from '../search/links'
import { ActionButton } from '../ui/action'
import { Icon } from '../ui/icon'
import { Card, Empty, Facts, Page, Tabs } from '../ui/page'
import { Badge, ExecutionStatusBadge, Notice } from '../ui/status'
import { command, Copy, Time } from '../ui/text'
import { Family, Selection, Trace, UnreadMessages } from './aside'
import { CallPages, readCalls } from './call-pages'
import { callSteps } from './calls'
import { CompensationOutcome, Compensations, hasCompensations, RemainingEffects } from './compensations'
import { EndReason } from './failure'
import { FailureWorkflowLinks, Related } from './failure-workflow'
import { ParkedCalls } from './parked'
import { RequestButton } from './request'
import { type Inspected, isModelCall, type Row } from './rows'
import { rowsOf } from './tree'
import { executionActions } from './verbs'
import { Waterfall } from './waterfall'
import { Why } from './why'

/** So many children are read unasked. */
const firstChildren = 4

const selectedPage = () => Math.max(0, parseInt(address.value.searchParams.get('page') ?? '') || 0)

/**
 * Returns the reasons that Inspect omits: the results of cancellations, and the stalls of deep descendants and of the
 * holders of a lock or a permit.
 */
async function readOmittedReasons({ execution = {}, reasons = [], position }: Inspected) {
  const { forwardOnly, ended, canceling, canceled, caughtCancellations } = execution
  if (!execution.function || !((forwardOnly && !ended) || canceling || canceled || caughtCancellations)) return []
  const explained = await call('Execution.Explain', { id: execution.id, read: { atLeast: position } })
  const shown = new Set(reasons.map(({ taskId }) => taskId))
  return (explained.reasons ?? []).filter(({ kind, taskId }) =>
    kind === 'stalled' ? forwardOnly && !shown.has(taskId) : kind === 'caught_cancel' || kind === 'prevented_calls',
  )
}

/** Reads an execution, the selected page of its calls, its first children, and the children that the user expanded. */
async function read(executionId: string, opened: Set<string>) {
  const run = await call('Execution.Inspect', { executionId })
  run.reasons?.push(...(await readOmittedReasons(run)))
  const page = selectedPage()
  const calls = await readCalls(run, page)
  const listed: Inspected = calls ? { ...run, tasks: calls, folds: [] } : run
  const first = (listed.tasks ?? [])
    .flatMap((task) => (task.childId && !task.retried ? [task.childId] : []))
    .slice(0, firstChildren)
  const nested = new Map<string, Inspected>()
  await Promise.all(
    [...new Set([...first, ...opened])].map(async (id) => {
      try {
        nested.set(id, await call('Execution.Inspect', { executionId: id, read: { atLeast: run.position } }))
      } catch (error) {
        if (!(error instanceof CallError && error.final)) throw error // a child may have been deleted
      }
    }),
  )
  return { run, listed, page, nested, position: run.position }
}

export function ExecutionPage({ id }: { id: string }) {
  const { view = 'waterfall', task, step } = useParams()
  const [opened] = useState(new Set<string>())
  const [toggled, setToggled] = useState(new Map<string, boolean>())
  const live = useLive(() => read(id, opened), id)
  const stalePage = live.data && live.data.page !== selectedPage()
  useEffect(() => void (stalePage && refresh()), [stalePage])
  const calls = live.data?.run.execution?.function ? live.data.run : undefined
  const steps = useMemo(
    () => (calls ? callSteps(calls) : stepsOf(live.data?.run.definition)),
    [calls, live.data?.run.definition],
  )
  const rows = useMemo(
    () => (live.data ? rowsOf(live.data.listed, live.data.nested, { toggled, selected: task }) : []),
    [live.data, toggled, task],
  )
  const parent: [string, string] = ['Executions', '/executions']
  if (!live.data) return <Page title="Execution" parent={parent} live={live} />

  function toggle({ id, expanded, group, task: { childId } }: Row) {
    setToggled(new Map(toggled).set(id, !expanded))
    if (group || !childId) return
    opened[expanded ? 'delete' : 'add'](childId)
    refresh()
  }
  const { run, listed, page, nested } = live.data
  const shown = view === 'graph' ? run : listed
  const incomplete = calls
    ? (shown.tasks?.length ?? 0) < (run.execution?.taskCount ?? 0)
    : run.more || run.folds?.some((fold) => fold.hidden)
  return (
    <Page
      title={run.execution?.definition ?? ''}
      parent={parent}
      live={live}
      badge={
        <>
          <ExecutionStatusBadge of={run.execution} />
          <StateBadge run={run} />
        </>
      }
      actions={
        <>
          {calls && !run.execution?.ended && !run.execution?.entity && <RequestButton run={run} />}
          {executionActions(run, hasCompensations(steps)).map((action) => (
            <ActionButton key={action.label} action={action} />
          ))}
        </>
      }
    >
      <Summary run={run} />
      <div class="split">
        <div class="column">
          <Card>
            <Tabs
              label="Views"
              current={view}
              tabs={{
                Waterfall: here({ view: '' }),
                Graph: here({ view: 'graph' }),
                History: here({ view: 'history' }),
                ...((view === 'conversation' || run.tasks?.some(isModelCall)) && {
                  Conversation: here({ view: 'conversation' }),
                }),
                ...(run.lastCursor && { Stream: here({ view: 'stream' }) }),
              }}
            />
            {incomplete && view !== 'stream' && view !== 'conversation' && (
              <div class="filter omitted">
                <span class="muted">
                  {count(shown.tasks?.length)} of {count(run.execution?.taskCount)} tasks are shown.
                </span>
                {view !== 'graph' && <CallPages run={run} page={selectedPage()} />}
                <a href={tasksWhere({ workflowId: id })}>View all tasks</a>
              </div>
            )}
            {!run.tasks && (view === 'waterfall' || (calls && view === 'graph')) ? (
              <Empty>No step has started.</Empty>
            ) : view === 'graph' ? (
              <>
                <PageScript>{(s) => <s.Progress steps={steps} run={run} selection={{ task, step }} />}</PageScript>
                <Compensations run={run} />
              </>
            ) : view === 'stream' ? (
              <PageScript>{(s) => <s.Stream run={run} />}</PageScript>
            ) : view === 'conversation' ? (
              <PageScript>{(s) => <s.Conversation run={run} />}</PageScript>
            ) : view === 'history' ? (
              <PageScript>{(s) => <s.History run={listed} />}</PageScript>
            ) : (
              <Waterfall key={page} rows={rows} now={millis(run.now)} selected={task} onToggle={toggle} />
            )}
          </Card>
          <Trace run={run} />
        </div>
        <div class="column">
          <UnreadMessages run={run} />
          <Selection run={shown.tasks?.some((t) => t.id === task) ? shown : run} nested={nested} steps={steps} />
          <Family run={run} />
        </div>
      </div>
    </Page>
  )
}

/** Shows the state of an execution that its status does not express. */
function StateBadge({ run: { execution, reasons, tasks } }: { run: Inspected }) {
  if (execution?.supersededBy)
    return (
      <Badge tone="quiet" icon="skipped">
        Superseded
      </Badge>
    )
  if (execution?.stalled || reasons?.some(({ kind, depth }) => kind === 'stalled' && !depth))
    return <Badge tone="warn">Stalled</Badge>
  if (execution?.compensating)
    return (
      <Badge tone="warn" icon="loop">
        Compensating
      </Badge>
    )
  if (execution?.canceling)
    return (
      <Badge tone="warn" icon="stopped">
        Canceling
      </Badge>
    )
  if (execution?.delayedUntil && !execution.ended)
    return (
      <Badge tone="quiet" icon="clock">
        Delayed
      </Badge>
    )
  return tasks?.some((task) => task.suspended) ? (
    <Badge tone="quiet" icon="clock">
      Suspended
    </Badge>
  ) : null
}

/** Links to the trace if the node has a web address for it. Other schemes could run a script. */
function TraceLink({ id, url = '' }: { id: string; url?: string }) {
  return (
    <>
      {/^https?:\/\//i.test(url) ? (
        <a class="mono" href={url} target="_blank" rel="noreferrer">
          {id}
        </a>
      ) : (
        <span class="mono">{id}</span>
      )}
      <Copy text={id} label="Copy trace ID" />
    </>
  )
}

function Summary({ run }: { run: Inspected }) {
  const { execution = {} } = run
  const {
    id = '',
    definition,
    version,
    created,
    ended,
    correlation,
    reason,
    policy,
    policyKey,
    supersededBy,
  } = execution
  return (
    <>
      <div class="summary">
        <Facts
          of={{
            ID: (
              <>
                <span class="mono">{id}</span>
                <Copy text={id} label="Copy execution ID" />
              </>
            ),
            Definition: <a href={href(['definitions', definition], { version })}>version {version ?? 0}</a>,
            Application: execution.application && (
              <a href={buildHref(execution.application)}>{execution.application}</a>
            ),
            Build: execution.build && <a href={buildHref(execution.build)}>{execution.build}</a>,
            Entity: execution.entity && (
              <a href={entityHref(execution.entity, execution.entityKey)}>
                {execution.entity} {execution.entityKey}
              </a>
            ),
            'Request to': execution.requestTargetId ? (
              <Related id={execution.requestTargetId} />
            ) : (
              execution.requestFunction
            ),
            [execution.delayedUntil ? 'Created' : 'Started']: <Time of={created} />,
            Begins: !ended && execution.delayedUntil && <Time of={execution.delayedUntil} />,
            'Started by': execution.startedBy,
            [ended ? 'Duration' : 'Elapsed']: duration(millis(ended ?? run.now) - millis(created)),
            'Execution key': execution.key,
            'Correlation ID': correlation && (
              <a href={executionsWhere({ correlationId: correlation })}>{correlation}</a>
            ),
            Policy: policy && (
              <a href={href(['policies', policy], { key: policyKey })}>
                {policy}
                {policyKey && `, key ${policyKey}`}
              </a>
            ),
            Priority: execution.priority,
            'Trace ID': execution.traceId && <TraceLink id={execution.traceId} url={execution.traceUrl} />,
          }}
        />
        <div class="actions">
          <a
            class="button"
            href={href(['recordings', id], { children: 'true' })}
            aria-label="Download recording"
            title="Download a recording of this execution and its descendants"
            download
          >
            <Icon name="download" />
            Recording
          </a>
          <Copy named label="Copy as command" text={command('execution get', [id], { tasks: true })} />
        </div>
      </div>
      {supersededBy && (
        <Notice tone="quiet" icon="skipped">
          A newer start superseded this execution: <Related id={supersededBy} />
        </Notice>
      )}
      {ended && reason && !supersededBy && <EndReason run={run} />}
      {execution.forwardOnly ? (
        <RemainingEffects run={run} />
      ) : (
        <>
          <ParkedCalls run={run} />
          <CompensationOutcome run={run} />
        </>
      )}
      {(execution.uncertainCalls ||
        execution.unknownOutcomes ||
        execution.assumedRetries ||
        execution.differentInputs ||
        execution.remainingEffects ||
        execution.undeliveredCalls) && <PageScript>{(s) => <s.UncertainCalls run={run} />}</PageScript>}
      {execution.missingCompensations && <PageScript>{(s) => <s.MissingCompensations run={run} />}</PageScript>}
      {execution.changedArguments && (
        <Notice tone="warn">
          The code now makes these calls with other arguments, and received their recorded results:{' '}
          {execution.changedArguments.join(', ')}.
        </Notice>
      )}
      <FailureWorkflowLinks execution={execution} />
      <Why
        execution={execution}
        reasons={run.reasons?.filter(({ kind, depth, names, remedy }) =>
          kind === 'stalled'
            ? remedy || depth || !names // ParkedCalls shows the execution's own parked calls
            : kind !== 'failure_workflow' || execution.failedExecutionId,
        )}
      />
    </>
  )
}
