import { useMemo, useState } from 'preact/hooks'
import { here, href, useParams } from '../address'
import { call } from '../api/call'
import { refresh, useLive } from '../api/live'
import { CallError } from '../api/request'
import { cause, count, duration, millis, sum } from '../format'
import { stepsOf } from '../graph/steps'
import { executionsWhere, tasksWhere } from '../search/links'
import { ActionButton } from '../ui/action'
import { Card, Facts, Page, Tabs } from '../ui/page'
import { Badge, Notice, Status } from '../ui/status'
import { command, Copy, Time } from '../ui/text'
import { Family, Selection, Trace, UnreadMessages } from './aside'
import { callSteps } from './calls'
import { CompensationOutcome, Compensations, hasCompensations } from './compensations'
import { FailureWorkflowLinks, Related } from './failure-workflow'
import { History } from './history'
import { Progress } from './progress'
import { hasFailed, type Inspected, type Row, rowsOf } from './rows'
import { Stream } from './stream'
import { executionActions } from './verbs'
import { Waterfall } from './waterfall'
import { Why } from './why'

/** So many children are read unasked. */
const firstChildren = 4

/** Reads an execution, its first children, and those that somebody has opened. */
async function read(executionId: string, opened: Set<string>) {
  const run = await call('Execution.Inspect', { executionId })
  const first = (run.tasks ?? [])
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
  return { run, nested, position: run.position }
}

export function ExecutionPage({ id }: { id: string }) {
  const { view = 'waterfall', task, step } = useParams()
  const [opened] = useState(new Set<string>())
  const [collapsed, setCollapsed] = useState(new Set<string>())
  const live = useLive(() => read(id, opened), id)
  const calls = live.data?.run.execution?.function ? live.data.run : undefined
  const steps = useMemo(
    () => (calls ? callSteps(calls) : stepsOf(live.data?.run.definition)),
    [calls, live.data?.run.definition],
  )
  const rows = useMemo(
    () => (live.data ? rowsOf(live.data.run, live.data.nested, collapsed) : []),
    [live.data, collapsed],
  )
  const parent: [string, string] = ['Executions', '/executions']
  if (!live.data) return <Page title="Execution" parent={parent} live={live} />

  function toggle({ id, expanded, task: { childId } }: Row) {
    const next = new Set(collapsed)
    next[expanded ? 'add' : 'delete'](id)
    setCollapsed(next)
    if (!childId) return
    opened[expanded ? 'delete' : 'add'](childId)
    refresh()
  }
  const { run, nested } = live.data
  const hidden = sum(run.folds?.map((fold) => fold.hidden) ?? [])
  return (
    <Page
      title={run.execution?.definition ?? ''}
      parent={parent}
      live={live}
      badge={
        <>
          <Status of={run.execution?.status} />
          <StateBadge run={run} />
        </>
      }
      actions={executionActions(run, hasCompensations(steps)).map((action) => (
        <ActionButton key={action.label} action={action} />
      ))}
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
                ...(run.lastCursor && { Stream: here({ view: 'stream' }) }),
              }}
            />
            {view === 'graph' ? (
              <>
                <Progress steps={steps} run={run} selection={{ task, step }} />
                <Compensations run={run} />
              </>
            ) : view === 'stream' ? (
              <Stream run={run} />
            ) : view === 'history' ? (
              <History run={run} />
            ) : (
              <Waterfall rows={rows} now={millis(run.now)} selected={task} onToggle={toggle} />
            )}
            {(run.more || hidden > 0) && view !== 'stream' && (
              <footer>
                <span class="muted">
                  {count(run.tasks?.length)} of {count(run.execution?.taskCount)} tasks are shown.
                </span>
                <a href={tasksWhere({ workflowId: id })}>View all tasks</a>
              </footer>
            )}
          </Card>
          <Trace run={run} />
        </div>
        <div class="column">
          <UnreadMessages run={run} />
          <Selection run={run} nested={nested} steps={steps} />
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
    failedTaskId,
    policy,
    policyKey,
    supersededBy,
  } = execution
  const failed = run.tasks?.find((task) => task.id === failedTaskId && task.kind !== '$function')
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
            Started: <Time of={created} />,
            'Started by': execution.startedBy,
            [ended ? 'Duration' : 'Elapsed']: duration(millis(ended ?? run.now) - millis(created)),
            'Idempotency key': execution.key,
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
        <Copy named label="Copy as command" text={command('execution get', [id], { tasks: true })} />
      </div>
      {supersededBy && (
        <Notice tone="quiet" icon="skipped">
          A newer start superseded this execution: <Related id={supersededBy} />
        </Notice>
      )}
      {ended && reason && !supersededBy && (
        <Notice tone={hasFailed(execution) ? 'bad' : 'quiet'}>
          {failed && (
            <strong>
              Step{' '}
              <a href={here({ task: failed.id })} data-replace>
                {failed.ref}
              </a>{' '}
              failed{failed.retry ? ` ${failed.retry + 1} times` : ''}:{' '}
            </strong>
          )}
          {cause(reason)}
        </Notice>
      )}
      <CompensationOutcome run={run} />
      {execution.changedArguments && (
        <Notice tone="warn">
          The code now makes these calls with other arguments, and received their recorded results:{' '}
          {execution.changedArguments.join(', ')}.
        </Notice>
      )}
      <FailureWorkflowLinks execution={execution} />
      {!ended && (
        <Why reasons={run.reasons?.filter(({ kind }) => kind !== 'failure_workflow' || execution.failedExecutionId)} />
      )}
    </>
  )
}
