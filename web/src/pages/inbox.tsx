import { useMemo } from 'preact/hooks'
import { go, here, useParams } from '../address'
import { waitingTask } from '../api/access'
import { call } from '../api/call'
import { useCall } from '../api/live'
import type { HumanTask } from '../api/types'
import { shortId } from '../format'
import { members, objectOf } from '../json'
import { taskHref } from '../search/links'
import { type Action, ActionButton, Button, reasonField, useAttempt } from '../ui/action'
import { Form, useFields } from '../ui/form'
import { Card, Empty, Facts, Loaded, Page } from '../ui/page'
import { Json } from '../ui/payload'
import { Badge, Failure, Problems } from '../ui/status'
import { Pager, Table } from '../ui/table'
import { Time } from '../ui/text'
import { answerForm } from './answer'

export function InboxPage() {
  const { assignee, cursor, task } = useParams()
  const live = useCall('Human.List', { assignee, cursor })
  const filter = (
    <input
      key={assignee}
      type="search"
      aria-label="Assigned to"
      placeholder="Assigned to"
      defaultValue={assignee}
      onChange={(event) => go(here({ assignee: event.currentTarget.value, cursor: '' }))}
    />
  )
  return (
    <Page title="Human tasks" live={live} actions={filter}>
      {live.data && (
        <div class={task ? 'split' : undefined}>
          <Card>
            <Table
              rows={live.data.tasks}
              id={(h) => h.task?.id}
              empty={
                <Empty>
                  No open tasks{assignee && ` are assigned to ${assignee}`}. <a href="/docs/tasks/human">HUMAN</a> steps
                  appear here while they wait for an answer.
                </Empty>
              }
              columns={[
                [
                  'Task',
                  (h) => (
                    <a href={here({ task: h.task?.id })} aria-current={h.task?.id === task}>
                      {h.title} <span class="mono muted">{shortId(h.task?.executionId)}</span>
                    </a>
                  ),
                ],
                ['Assigned to', (h) => h.assignee ?? 'Unassigned'],
                ['Created', (h) => <Time of={h.task?.scheduled} />],
                [
                  'Escalation',
                  (h) =>
                    h.overdue ? (
                      <Badge tone="bad" icon="clock">
                        Overdue
                      </Badge>
                    ) : (
                      h.due && (
                        <>
                          {h.nextAssignee ? `to ${h.nextAssignee}` : 'due'} <Time of={h.due} />
                        </>
                      )
                    ),
                ],
              ]}
            />
            <Pager next={live.data.next} />
          </Card>
          {task && <Selected key={task} id={task} />}
        </div>
      )}
    </Page>
  )
}

/** The task may be on any page of the list. */
function Selected({ id }: { id: string }) {
  return (
    <Loaded live={useCall('Human.List', { cursor: id, limit: 1 })}>
      {({ tasks }) =>
        tasks?.[0].task?.id === id ? (
          <Answer human={tasks[0]} />
        ) : (
          <Card>
            <Empty>
              This task is no longer open. <a href={taskHref(id)}>View its execution</a>.
            </Empty>
          </Card>
        )
      }
    </Loaded>
  )
}

/** Limits on the input fields that are listed above the form. */
const maxFacts = 20
const maxFactLength = 500

/** Splits the input of a task into short values for a list, and a JSON object with all other fields. */
function splitInput(input: string): { facts: Record<string, string>; rest?: string } {
  const fields = members(input).filter(([name]) => !name.startsWith('__'))
  const short = fields
    .filter(([name, json]) => name.length + json.length <= maxFactLength && !'{['.includes(json[0]))
    .slice(0, maxFacts)
  const others = fields.filter((field) => !short.includes(field))
  return {
    facts: Object.fromEntries(short.map(([name, json]) => [name, json[0] === '"' ? JSON.parse(json) : json])),
    rest: others.length ? objectOf(others) : undefined,
  }
}

function Answer({ human }: { human: HumanTask }) {
  const { id: taskId, input = '{}' } = human.task ?? {}
  const form = useMemo(() => answerForm(human.schema), [human.schema])
  const { values, inputs, requestId } = useFields(form.fields)
  const { busy, error, attempt } = useAttempt()
  async function submit() {
    const { ignored } = await call('Task.Update', {
      taskId,
      status: 'COMPLETED',
      output: form.answer(values),
      requestId,
    })
    if (ignored) throw new Error('Your answer was not saved because the task has already finished.')
    go(here({ task: '' }))
  }
  const { facts, rest } = useMemo(() => splitInput(input), [input])
  return (
    <Card title={human.title}>
      <Form onSubmit={() => attempt(submit)}>
        <Facts of={{ Execution: <a href={taskHref(taskId)}>{human.definition}</a>, ...facts }} />
        {rest && <Json title="Input" text={rest} />}
        {human.problems && <Problems of={human.problems} />}
        {inputs}
        <Failure error={error} />
        <div class="actions">
          <Button operation="Task.Update" target={waitingTask} look="primary" disabled={busy}>
            Submit
          </Button>
          <ActionButton action={assign(human)} />
          {human.nextAssignee && <ActionButton action={escalate(human)} />}
        </div>
      </Form>
    </Card>
  )
}

function assign({ task, title }: HumanTask): Action {
  return {
    label: 'Assign',
    subject: title,
    operation: 'Human.Assign',
    says: 'Assigns the task to another person.',
    fields: { assignee: { label: 'Assignee', hint: 'Leave empty to unassign the task.' }, reason: reasonField },
    run: ({ assignee, reason }, requestId) => call('Human.Assign', { taskId: task?.id, assignee, reason, requestId }),
  }
}

function escalate({ task, title, nextAssignee }: HumanTask): Action {
  return {
    label: 'Escalate',
    subject: title,
    operation: 'Human.Escalate',
    says: `Reassigns the task to ${nextAssignee} now.`,
    fields: { reason: reasonField },
    run: ({ reason }, requestId) => call('Human.Escalate', { taskId: task?.id, reason, requestId }),
  }
}
