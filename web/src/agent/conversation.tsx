// Shows the calls of an agent as a conversation. A model's output is untrusted, so it never becomes markup or a link.
import type { ComponentChildren } from 'preact'
import { useMemo, useRef, useState } from 'preact/hooks'
import { go, here, useParams } from '../address'
import { useLive } from '../api/live'
import type { Task } from '../api/types'
import { hasFailed, type Inspected, isOpen } from '../execution/rows'
import { type Chunk, StreamFailure, useChunks } from '../execution/stream'
import { count, duration, millis, plural, sum } from '../format'
import { kindName } from '../graph/kinds'
import { asText } from '../json'
import { Icon } from '../ui/icon'
import { Facts, Loaded } from '../ui/page'
import { Failure, Notice, Status, StatusIcon } from '../ui/status'
import { ConversationReader, type Transcript } from './reader'
import type { Entry, ModelCall, Part, TextPart, ToolCall, Usage } from './records'

/** The interval in milliseconds at which the reader checks the page's data for changes. */
const checkInterval = 300
/** The number of characters that are rendered at first, of a message and of other data. */
const messageLength = 8000
const dataLength = 300
/** The number of parts of one response that are rendered. The output of the task has all of them. */
const maxParts = 200

export function Conversation({ run }: { run: Inspected }) {
  const wanted = Math.max(0, parseInt(useParams().part ?? '') || 0)
  const [reader] = useState(() => new ConversationReader())
  const latest = useRef(run)
  latest.current = run
  const live = useLive(() => reader.read(latest.current, wanted), wanted, checkInterval)
  const stream = useChunks(run, !!run.lastCursor && !run.execution?.ended)
  return (
    <Loaded live={live}>
      {(transcript) => (
        <>
          <Totals of={transcript} />
          <div class={`conversation ${wanted ? '' : 'latest'}`} role="group" aria-label="Conversation" tabIndex={0}>
            <div class="stack" key={transcript.page}>
              {transcript.entries.map((entry) => (
                <EntryView of={entry} chunks={stream.chunks} />
              ))}
              <Failure error={live.error} />
              <StreamFailure {...stream} />
            </div>
          </div>
        </>
      )}
    </Loaded>
  )
}

function Totals({ of: { usage, pages, page, partial } }: { of: Transcript }) {
  const total = (n: number) => (partial ? '≥ ' : '') + count(n)
  const show = (part: number) => go(here({ part: part < pages.length ? part : '' }))
  return (
    <div class="filter summary" role="group" aria-label="Totals" aria-busy={partial || undefined}>
      <Facts
        of={{
          'Model calls': total(sum(pages.map(({ turns }) => turns))),
          'Input tokens': total(usage.input),
          'Output tokens': total(usage.output),
          'Total tokens': total(usage.total),
        }}
      />
      {pages.length > 1 && (
        <div class="actions">
          <button disabled={page === 1} onClick={() => show(page - 1)}>
            Earlier
          </button>
          <select aria-label="Page" value={page} onChange={(event) => show(Number(event.currentTarget.value))}>
            {pages.map((_, i) => (
              <option value={i + 1}>
                {i + 1} of {pages.length}
              </option>
            ))}
          </select>
          <button disabled={page === pages.length} onClick={() => show(page + 1)}>
            Later
          </button>
        </div>
      )}
    </div>
  )
}

function EntryView({ of: entry, chunks }: { of: Entry; chunks: Chunk[] }) {
  switch (entry.type) {
    case 'model':
      return <Response of={entry} chunks={chunks} />
    case 'tool':
      return <Tool of={entry} />
    case 'message':
      return ['system', 'developer'].includes(entry.role) ? (
        <Collapsed title="Instructions" text={entry.text} />
      ) : (
        <article class="message">
          <small>{entry.role === 'user' ? 'User' : entry.role}</small>
          <Text of={entry.text} length={messageLength} />
        </article>
      )
    case 'call':
      return (
        <div class="actions">
          <StatusIcon of={entry.task.status} />
          <TaskLink to={entry.task}>{entry.task.name}</TaskLink>
          <small>{kindName(entry.task.kind, true)}</small>
        </div>
      )
  }
}

function Response({ of: { task, model, parts, usage, reason }, chunks }: { of: ModelCall; chunks: Chunk[] }) {
  const shown = useMemo(() => (isOpen(task) ? streamedParts(task, chunks) : parts), [task, chunks])
  return (
    <article aria-label={task.ref}>
      <div class="actions">
        <TaskLink to={task}>
          <strong>{task.name?.replace(/\.model$/, '')}</strong>
        </TaskLink>
        <small>{model}</small>
        {task.status !== 'COMPLETED' && <Status of={task.status} />}
        <Measures of={task} usage={usage} />
      </div>
      {reason && <Notice tone={hasFailed(task) ? 'bad' : 'quiet'}>{reason}</Notice>}
      {shown.slice(0, maxParts).map((part) => (
        <PartView of={part} streaming={isOpen(task)} />
      ))}
      {shown.length > maxParts && <TaskLink to={task}>{plural(shown.length - maxParts, 'more part')}</TaskLink>}
    </article>
  )
}

/** Joins the deltas of the newest run of an attempt. */
function streamedParts({ id }: Task, chunks: Chunk[]): TextPart[] {
  const own = chunks.filter(({ taskId }) => taskId === id)
  const start = own.findLastIndex(({ first }) => first)
  const parts: TextPart[] = []
  for (const { text, json } of own.slice(Math.max(start, 0))) {
    const { type, delta } = json ? (JSON.parse(text) ?? {}) : { type: 'text', delta: text }
    if (type !== 'text' && type !== 'reasoning') continue
    // The page keeps only the newest chunks, so the start of a long response may be missing.
    if (parts.at(-1)?.type !== type) parts.push({ type, text: start < 0 && !parts.length ? '…' : '' })
    parts.at(-1)!.text += asText(delta)
  }
  return parts
}

function PartView({ of: part, streaming }: { of: Part; streaming: boolean }) {
  if (part.type === 'tool') return <Tool of={part} />
  if (part.type === 'text') return <Text of={part.text} length={streaming ? Infinity : messageLength} />
  return <Collapsed title={part.type === 'reasoning' ? 'Reasoning' : 'Other output'} text={part.text} />
}

function Tool({ of: { name, arguments: args, task, usage, result } }: { of: ToolCall }) {
  const handledError = task?.status === 'COMPLETED' && result?.label === 'Error'
  return (
    <div class="tool" role="group" aria-label={`Tool ${name}`}>
      <div class="actions">
        {task ? <StatusIcon of={handledError ? 'COMPLETED_WITH_ERRORS' : task.status} /> : <Icon name="plug" />}
        {task ? <TaskLink to={task}>{name}</TaskLink> : <span>{name}</span>}
        <small>Tool call</small>
        {task && <Measures of={task} usage={usage} />}
      </div>
      <Facts
        of={{
          Arguments: args !== '{}' && <Text of={args} length={dataLength} />,
          ...(result && { [result.label]: <Text of={result.text} length={dataLength} /> }),
        }}
      />
    </div>
  )
}

function Measures({ of: { retry, started, ended }, usage }: { of: Task; usage?: Usage }) {
  const tokens = usage && `${count(usage.input)} in, ${count(usage.output)} out`
  const time = started && ended && duration(millis(ended) - millis(started))
  return <span class="took">{[retry && `attempt ${retry + 1}`, tokens, time].filter(Boolean).join(' · ')}</span>
}

const TaskLink = ({ to, children }: { to: Task; children: ComponentChildren }) => (
  <a href={here({ task: to.id, step: '' })} data-replace>
    {children}
  </a>
)

const Collapsed = ({ title, text }: { title: string; text: string }) => (
  <details class="muted">
    <summary>{title}</summary>
    <Text of={text} length={messageLength} />
  </details>
)

function Text({ of: text, length }: { of: string; length: number }) {
  const [factor, setFactor] = useState(1)
  const remaining = text.length - factor * length
  return (
    <p>
      {text.slice(0, factor * length)}
      {remaining > 0 && <button onClick={() => setFactor(factor * 8)}>Show more ({count(remaining)} left)</button>}
    </p>
  )
}
