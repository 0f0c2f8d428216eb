import { href } from '../address'
import { call } from '../api/call'
import { once, useLive } from '../api/live'
import type { Execution, Fold, Task } from '../api/types'
import { count, duration, millis } from '../format'
import { kindName } from '../graph/kinds'
import { asText, fieldsOf } from '../json'
import { executionOf, tasksWhere } from '../search/links'
import { ActionButton } from '../ui/action'
import { Facts, Loaded } from '../ui/page'
import { Json } from '../ui/payload'
import { Notice, Status, StatusIcon } from '../ui/status'
import { Copy, ExecutionLink, Time } from '../ui/text'
import { TaskError } from './failure'
import { attemptsOf, type Inspected, isOpen, onlyWaits, readyAt, shownStatus, timesOf } from './rows'
import { taskActions } from './verbs'
import { Why } from './why'

/** Reads what Inspect leaves out. The task may be one that it has folded away. */
async function readTask(taskId: string) {
  const [{ task = {} }, { lines = [] }] = await Promise.all([
    call('Task.Get', { taskId }),
    call('Task.Logs', { taskId }),
  ])
  return { task, lines, reasons: isOpen(task) ? (await call('Execution.Explain', { id: taskId })).reasons : [] }
}

/** Returns the task ID of the request that a wait has received, or that a reply has answered. */
async function requestOf({ kind, status, executionId, serial, retriedOf, ref }: Task) {
  if (status !== 'COMPLETED' || (kind !== '$receive' && kind !== '$reply')) return
  // The ID of a call is the serial number of its first attempt.
  const { journal } = await call('Function.Calls', { executionId, from: retriedOf ? 0 : serial })
  return journal?.calls?.find((record) => record.ref === ref)?.request
}

export function TaskDetail({ id, run, onAttempt }: { id: string; run: Inspected; onAttempt: (id: string) => void }) {
  const attempts = attemptsOf(run.tasks).find((chain) => chain.some((task) => task.id === id)) ?? []
  const listed = attempts.find((task) => task.id === id)
  // The remedy of a finished call identifies it by its first attempt.
  const remedies = run.reasons?.filter(({ remedy }) => remedy?.call === (attempts[0]?.id ?? id))
  const live = useLive(() => readTask(id), [id, listed?.status], listed && !isOpen(listed) ? 10_000 : 1000)
  return (
    <div class="stack">
      {attempts.length > 1 && (
        <div class="actions">
          {attempts.map((task, i) => (
            <button aria-pressed={task.id === id} onClick={() => onAttempt(task.id!)}>
              <StatusIcon of={shownStatus(task, run.execution)} />
              Attempt {1 + (run.execution?.forwardOnly ? (task.retry ?? 0) : (attempts[0].retry ?? 0) + i)}
            </button>
          ))}
        </div>
      )}
      <Loaded live={live}>
        {({ task, lines, reasons }) => (
          <>
            {task.reason && !reasons?.some(({ remedy, taskId }) => remedy && taskId === id) && (
              <TaskError task={task} run={run} />
            )}
            {task.changedArguments && (
              <Notice tone="warn">
                A replay made this call with other arguments. The input below is the recorded one.
              </Notice>
            )}
            <Why reasons={isOpen(task) ? reasons : remedies} execution={{ id: task.executionId }} compact />
            <TaskFacts
              task={task}
              now={millis(run.now)}
              execution={run.execution}
              fold={listed && run.folds?.find(({ serial }) => serial === task.serial)}
            />
            <div class="actions">
              {task.kind === 'HUMAN' && isOpen(task) && (
                <a class="button primary" href={href(['inbox'], { task: id })}>
                  Answer
                </a>
              )}
              {taskActions(run.execution ?? {}, task).map((action) => (
                <ActionButton key={action.label} action={action} />
              ))}
            </div>
            {task.checkpoint && <Json title="Checkpoint" text={task.checkpoint} />}
            <Json title="Input" text={task.input} />
            <Json title="Output" text={task.output} />
            <div class="json" role="group" aria-label="Logs">
              <div class="caption">Logs</div>
              <pre tabIndex={0}>
                {lines
                  .map(({ time, text }) => `${new Date(millis(time)).toLocaleTimeString('en-GB')}  ${text ?? ''}`)
                  .join('\n') || 'No log entries.'}
              </pre>
              {!lines.length && task.kind === '$step' && (
                <small>
                  To send logs here, use <code>TaskLogHandler</code> in Python, <code>attempt().log</code> in
                  TypeScript, or <code>NewTaskLogHandler</code> in Go.
                </small>
              )}
            </div>
          </>
        )}
      </Loaded>
    </div>
  )
}

function TaskFacts({ task, now, fold, execution }: { task: Task; now: number; fold?: Fold; execution?: Execution }) {
  const isCall = execution?.function
  const [made, begun, end] = timesOf(task, now)
  const ready = readyAt(task, now)
  const request = useLive(() => requestOf(task), [task.id, task.ended], once).data
  return (
    <Facts
      of={{
        Status: <Status of={shownStatus(task, execution)} />,
        Type: kindName(task.kind, isCall) + (task.compensation ? ' (compensation)' : ''),
        Queue: task.queue && <a href={href(['queues', task.queue])}>{task.queue}</a>,
        Settings: ['$step', '$function'].includes(task.kind ?? '') && (
          <a href={href(['task-types', task.name])}>Retries and timeouts</a>
        ),
        [task.kind === '$step' ? 'Step key' : 'Key']: task.key,
        Worker: task.worker,
        Scheduled: <Time of={task.scheduled} />,
        [task.retry ? 'Retry delay' : 'Start delay']: ready > made && duration(ready - made),
        'Queue wait': task.queue && duration(begun - ready),
        [task.kind === '$function' ? 'Duration' : onlyWaits(task) ? 'Wait time' : 'Run time']:
          task.started && duration(end - begun),
        'Last progress': task.progressed && <Time of={task.progressed} />,
        Request: request && <ExecutionLink id={executionOf(request)} />,
        Receiver: task.kind === '$send' && task.status === 'COMPLETED' && (
          <ExecutionLink id={asText(fieldsOf(task.output).workflowId)} />
        ),
        Child: task.childId && <ExecutionLink id={task.childId} />,
        [isCall ? 'Calls with this name' : 'Nested tasks']:
          fold &&
          Object.entries(fold.counts ?? {}).map(([status, n]) => (
            <p>
              <a
                href={tasksWhere({ workflowId: task.executionId, status, taskDefName: isCall ? task.name : undefined })}
              >
                {count(n)} <Status of={status} />
              </a>
            </p>
          )),
        ID: (
          <>
            <span class="mono">…{task.id?.slice(-8)}</span>
            <Copy text={task.id!} label="Copy task ID" />
          </>
        ),
      }}
    />
  )
}
