import { useState } from 'preact/hooks'
import type { Intervention, Task } from '../api/types'
import { cause, count, duration, millis, plural, words } from '../format'
import { title } from '../graph/kinds'
import { Icon } from '../ui/icon'
import { StatusIcon } from '../ui/status'
import { attemptsOf, type Inspected, timesOf, took } from './rows'
import { TaskDetail } from './task'

/** Lines are drawn so many at a time. */
const batch = 200

/** What happened, in order: a line for each step, whatever its attempts, and for what people did. */
export function History({ run }: { run: Inspected }) {
  const [shown, setShown] = useState(batch)
  const now = millis(run.now)
  const lines = [
    ...(run.interventions ?? []).map((what) => ({ at: millis(what.time), line: <Intervened what={what} /> })),
    ...attemptsOf(run.tasks).map((attempts) => ({
      at: timesOf(attempts[0], now)[0],
      line: <StepLine key={attempts[0].id} attempts={attempts} run={run} />,
    })),
  ].sort((a, b) => a.at - b.at)
  return (
    <>
      <ol class="history">{lines.slice(0, shown).map(({ line }) => line)}</ol>
      {lines.length > shown && (
        <footer>
          <button onClick={() => setShown(shown + batch)}>Show more ({count(lines.length - shown)} left)</button>
        </footer>
      )}
    </>
  )
}

const clock = (at: Date) => `${at.toTimeString().slice(0, 8)}.${String(at.getMilliseconds()).padStart(3, '0')}`

const Clock = ({ at }: { at: number }) => (
  <time class="mono muted" title={String(new Date(at))}>
    {clock(new Date(at))}
  </time>
)

function Intervened({ what }: { what: Intervention }) {
  return (
    <li class="entry">
      <Clock at={millis(what.time)} />
      <Icon name="person" />
      <em>
        {words(what.verb)} {what.ref}
        {what.by && ` by ${what.by}`}
      </em>
      <span class="remark">{what.reason}</span>
    </li>
  )
}

function StepLine({ attempts, run }: { attempts: Task[]; run: Inspected }) {
  const [open, setOpen] = useState(false)
  const [chosen, setChosen] = useState<string>()
  const [task, now] = [attempts.at(-1)!, millis(run.now)]
  const remarks = [attempts.length > 1 && plural(attempts.length, 'attempt'), cause(task.reason)]
  return (
    <li data-row>
      <details onToggle={(event) => setOpen(event.currentTarget.open)}>
        <summary class="entry">
          <Clock at={timesOf(attempts[0], now)[0]} />
          <StatusIcon of={task.status} />
          <strong>{title(task)}</strong>
          <span class="remark">{remarks.filter(Boolean).join(' · ')}</span>
          <span class="took">{duration(took(attempts, now))}</span>
          <Icon name={open ? 'down' : 'right'} />
        </summary>
        {open && <TaskDetail id={chosen ?? task.id!} run={run} onAttempt={setChosen} />}
      </details>
    </li>
  )
}
