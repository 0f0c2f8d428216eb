// What stands beside the steps of an execution.
import { go, here, useParams } from '../address'
import { count, millis, relative, words } from '../format'
import { title } from '../graph/kinds'
import { flatten, type Step } from '../graph/steps'
import { stringify } from '../json'
import { executionOf, executionsWhere, taskHref } from '../search/links'
import { ActionButton } from '../ui/action'
import { Icon } from '../ui/icon'
import { Card } from '../ui/page'
import { Json } from '../ui/payload'
import { StatusIcon } from '../ui/status'
import { ExecutionLink, Time } from '../ui/text'
import type { Inspected } from './rows'
import { TaskDetail } from './task'
import { skip } from './verbs'

/** The task or step that the address selects; without one, the data of the execution. */
export function Selection({ run, nested, steps }: { run: Inspected; nested: Map<string, Inspected>; steps: Step[] }) {
  const params = useParams()
  const { execution = {} } = run
  const close = (
    <a class="button plain" href={here({ task: '', step: '' })} aria-label="Close" data-replace>
      <Icon name="close" />
    </a>
  )
  const id = params.task ?? (params.step && run.tasks?.findLast((task) => task.step === params.step)?.id)
  if (id) {
    const owner = nested.get(executionOf(id)) ?? run
    return (
      <Card title={title(owner.tasks?.find((task) => task.id === id) ?? { ref: 'Task' })} actions={close}>
        <TaskDetail id={id} run={owner} onAttempt={(task) => go(here({ task }), true)} />
      </Card>
    )
  }
  const step = params.step && flatten(steps).find(({ ref }) => ref === params.step)
  if (step) {
    return (
      <Card title={step.ref} actions={close}>
        <div class="stack">
          <p>
            {run.more
              ? 'The tasks of this step are not loaded on this page.'
              : 'The execution has not reached this step.'}
          </p>
          {execution.status === 'RUNNING' && !execution.function && !execution.compensating && (
            <div class="actions">
              <ActionButton action={skip(execution.id!, step.ref)} />
            </div>
          )}
          <Json title="Definition" text={stringify(step.own)} />
        </div>
      </Card>
    )
  }
  return (
    <Card title="Data">
      <div class="stack">
        {execution.context && <Json title="Request context" text={stringify(execution.context)} />}
        <Json title="Input" text={execution.input} />
        <Json
          title={execution.requestFunction && execution.status === 'COMPLETED' ? 'Reply' : 'Output'}
          text={execution.output}
        />
        {(execution.variables ?? '{}') !== '{}' && (
          <Json title={execution.function ? 'State' : 'Variables'} text={execution.variables} />
        )}
      </div>
    </Card>
  )
}

/** The others are in the list that the card links to. */
const childrenShown = 8

export function Family({ run: { execution = {}, tasks = [] } }: { run: Inspected }) {
  const starters = tasks.filter((task) => task.childId)
  if (!execution.parentTaskId && !starters.length) return null
  return (
    <Card
      title="Related executions"
      actions={starters.length > 0 && <a href={executionsWhere({ parentWorkflowId: execution.id })}>All children</a>}
    >
      <ul>
        {execution.parentTaskId && (
          <li class="entry">
            <a href={taskHref(execution.parentTaskId)}>Parent</a>
            <span class="remark" />
            <ExecutionLink id={executionOf(execution.parentTaskId)} />
          </li>
        )}
        {starters.slice(0, childrenShown).map((task) => (
          <li class="entry">
            <StatusIcon of={task.status} />
            <span class="remark">{task.ref}</span>
            <ExecutionLink id={task.childId} />
          </li>
        ))}
      </ul>
    </Card>
  )
}

const messagesShown = 20

export function UnreadMessages({ run: { execution, unreadMessages } }: { run: Inspected }) {
  if (!unreadMessages) return null
  const total = execution?.unreadMessageCount ?? 0
  const signals = unreadMessages.filter(({ name }) => name).length
  const requests = unreadMessages.filter(({ requestExecutionId }) => requestExecutionId).length
  const others =
    execution?.function || signals === unreadMessages.length ? 'signals' : signals ? 'signals and messages' : 'messages'
  const noun = requests === unreadMessages.length ? 'requests' : requests ? 'requests and signals' : others
  return (
    <Card title={`Unread ${noun}`} actions={<span class="muted">{count(total)}</span>}>
      <div class="stack">
        <p class="muted">
          These {noun} are kept until{' '}
          {execution?.function
            ? 'the function waits for'
            : signals
              ? 'a step receives'
              : 'a PULL_WORKFLOW_MESSAGES step reads'}{' '}
          them.
        </p>
        {unreadMessages.slice(0, messagesShown).map(({ id, name, received, body, requestExecutionId }) => (
          <div key={id}>
            <Json title={`${name ? `${name}, received` : 'Received'} ${relative(millis(received))}`} text={body} />
            {requestExecutionId && (
              <small>
                Request <ExecutionLink id={requestExecutionId} />
              </small>
            )}
          </div>
        ))}
        {total > messagesShown && (
          <p class="muted">
            Showing the oldest {messagesShown} {noun}.
          </p>
        )}
      </div>
    </Card>
  )
}

export function Trace({ run: { interventions } }: { run: Inspected }) {
  if (!interventions) return null
  return (
    <Card title="Trace">
      <ul>
        {interventions.toReversed().map(({ verb, ref, assignee, reason, time, by }) => (
          <li class="entry">
            <strong>
              {words(verb)} {ref}
              {assignee && ` to ${assignee}`}
            </strong>
            <span class="remark">{reason}</span>
            {by && <span>by {by}</span>}
            <Time of={time} />
          </li>
        ))}
      </ul>
    </Card>
  )
}
