import { useLayoutEffect, useMemo, useState } from 'preact/hooks'
import { here } from '../address'
import type { Task } from '../api/types'
import { count, duration, sum } from '../format'
import { kindName, title } from '../graph/kinds'
import { Icon } from '../ui/icon'
import { look, StatusIcon, statusWords } from '../ui/status'
import { useViewport } from '../ui/viewport'
import { ticksOf } from './axis'
import { BatchLabel, ItemLabel } from './batch-label'
import { compensatedStep } from './compensations'
import { hasFailed, isOpen, onlyWaits, readyAt, type Row, shownStatus, spanOf, timesOf, took } from './rows'
import { idleSpans, type Scale, scaleOf, type Span } from './scale'

const rowHeight = 32
/** Rows that are drawn beyond the view on either side. */
const overscan = 10
/** The brush shows no more lines than this. */
const brushLines = 100

/** A collapsed item can contain a whole batch, so a row draws only its newest tasks. */
const maxBars = 200

const legend = [
  ['delayed', 'Retry or start delay'],
  ['queued', 'Queued'],
  ['ran active', 'Running'],
  ['ran active waits', 'Waiting'],
  ['ran good', 'Completed'],
  ['ran bad', 'Failed'],
  ['fold', 'Idle time (collapsed)'],
]

interface WaterfallProps {
  rows: Row[]
  now: number
  selected?: string
  onToggle: (row: Row) => void
}

export function Waterfall({ rows, now, selected, onToggle }: WaterfallProps) {
  const view = useViewport()
  const [zoom, setZoom] = useState<Span>()
  const [folding, setFolding] = useState(true)
  const { whole, idle } = useMemo(() => extent(rows, now), [rows, now])
  const scale = scaleOf(zoom ?? whole, folding ? idle : [])
  useLayoutEffect(() => {
    const first = rows.findIndex(
      ({ task, group }) =>
        !group && (selected ? task.id === selected : task.kind !== '$function' && (hasFailed(task) || isOpen(task))),
    )
    view.ref.current!.scrollTop = (first - overscan) * rowHeight
  }, [])
  const first = Math.max(0, Math.floor(view.top / rowHeight) - overscan)
  const drawn = rows.slice(first, first + Math.ceil(view.height / rowHeight) + 2 * overscan)
  return (
    <div class="waterfall">
      <div class="line head">
        <label>
          <input type="checkbox" checked={folding} onChange={() => setFolding(!folding)} /> Collapse idle time
        </label>
        <Brush rows={rows} now={now} scale={scaleOf(whole, folding ? idle : [])} zoom={zoom} onZoom={setZoom} />
        {zoom && <button onClick={() => setZoom(undefined)}>Reset</button>}
      </div>
      <div class="line axis">
        <span>{rows.some(({ task }) => task.kind === '$function') ? 'Call' : 'Step'}</span>
        <Axis scale={scale} start={whole[0]} />
        <span class="took">Duration</span>
      </div>
      <div class="rows" ref={view.ref}>
        <div style={{ height: `${rows.length * rowHeight}px`, paddingTop: `${first * rowHeight}px` }}>
          {drawn.map((row) => (
            <div
              key={row.id}
              class={`line ${!row.group && row.attempts.some(({ id }) => id === selected) ? 'selected' : ''}`}
              data-row
            >
              <Label row={row} onToggle={onToggle} />
              {hasBars(row) && (
                <div class="track">
                  {scale.folds.slice(0, brushLines).map((fold) => (
                    <i
                      class="fold"
                      style={stretch(scale, fold)}
                      title={`${duration(fold[1] - fold[0])} idle (collapsed)`}
                    />
                  ))}
                  {row.attempts.slice(-maxBars).map((task) => (
                    <Bar task={task} now={now} scale={scale} numbered={!row.group && row.attempts.length > 1} />
                  ))}
                </div>
              )}
              <span class="took">{duration(took(row.attempts, now))}</span>
            </div>
          ))}
        </div>
      </div>
      <p class="key">
        {legend.map(([style, meaning]) => (
          <span>
            <i class={style} /> {meaning}
          </span>
        ))}
      </p>
    </div>
  )
}

function extent(rows: Row[], now: number): { whole: Span; idle: Span[] } {
  const busy = rows
    .flatMap((row) => row.attempts)
    .flatMap((task): Span[] => {
      const [made, begun, end] = timesOf(task, now)
      return [
        [made, made],
        [onlyWaits(task) ? end : begun, end],
      ]
    })
  const whole = busy.reduce<Span>(
    ([from, to], [start, end]) => [Math.min(from, start), Math.max(to, end)],
    busy[0] ?? [now, now],
  )
  return { whole, idle: idleSpans(whole, busy) }
}

function Axis({ scale, start }: { scale: Scale; start: number }) {
  const { ref, width } = useViewport()
  return (
    <div class="track" ref={ref}>
      {ticksOf(scale, start, width).map(({ place, label, shift }) => (
        <span style={{ left: percent(place), translate: percent(-shift) }}>{label}</span>
      ))}
    </div>
  )
}

const percent = (share: number): string => `${100 * share}%`

const stretch = (scale: Scale, [from, to]: Span) => ({
  left: percent(scale.at(from)),
  width: percent(scale.at(to) - scale.at(from)),
})

/** The label of a batch or an expanded item also uses the space of the bars. */
const hasBars = ({ group, expanded }: Row): boolean => !group || ('item' in group && !expanded)

function Label({ row, onToggle }: { row: Row; onToggle: (row: Row) => void }) {
  const { task, group } = row
  const name = !group ? task.ref : 'item' in group ? `item ${group.item}` : 'the batch'
  return (
    <span
      class={`label ${hasBars(row) ? '' : 'heading'}`}
      style={{ paddingLeft: `${Math.min(row.depth, 6) * 14 + (row.expandable ? 0 : 24)}px` }}
    >
      {row.expandable && (
        <button
          class="plain"
          aria-label={`Steps within ${name}`}
          aria-expanded={row.expanded}
          onClick={() => onToggle(row)}
        >
          <Icon name={row.expanded ? 'down' : 'right'} />
        </button>
      )}
      <StatusIcon
        of={group?.status ?? (task.kind === '$compensation' ? 'REGISTERED' : shownStatus(task, row.execution))}
      />
      {!group ? (
        <TaskLabel row={row} />
      ) : 'item' in group ? (
        <ItemLabel of={group} tasks={row.attempts} expanded={row.expanded} />
      ) : (
        <BatchLabel of={group} />
      )}
    </span>
  )
}

function TaskLabel({ row: { task, attempts, fold, execution } }: { row: Row }) {
  // The later attempts of a forward-only call reuse one task.
  const total = execution?.forwardOnly ? (task.retry ?? 0) + 1 : attempts.length
  // The reference name of a JSON step's compensation already says that it is one.
  const kind =
    task.compensation && !compensatedStep(task)
      ? 'Compensation'
      : task.parked
        ? statusWords(shownStatus(task, execution))
        : task.suspended
          ? 'Suspended'
          : task.kind === '$compensation'
            ? 'Registered'
            : !['SIMPLE', '$step'].includes(task.kind ?? '') && kindName(task.kind, execution?.function)
  return (
    <>
      <a href={here({ task: task.id, step: '' })} title={task.ref} data-replace>
        {title(task)}
      </a>
      {kind && !fold && <small class="kind">{kind}</small>}
      {attempts.length > 1 && !task.parked && <small title="Attempts">×{total}</small>}
      {fold && (
        <small title={`${count(fold.hidden)} tasks are not listed`}>
          {count(sum(Object.values(fold.counts ?? {})))}{' '}
          {task.kind === 'DO_WHILE' || task.type === 'FORK' ? 'tasks' : 'calls'}
        </small>
      )}
    </>
  )
}

function Bar({ task, now, scale, numbered }: { task: Task; now: number; scale: Scale; numbered: boolean }) {
  const [made, begun, end] = timesOf(task, now)
  if (end < scale.time(0) || made > Math.ceil(scale.time(1))) return null
  const attempt = (task.retry ?? 0) + 1
  const ready = readyAt(task, now)
  const delay = ready > made ? `${duration(ready - made)} delayed, ` : ''
  const summary = `Attempt ${attempt}: ${statusWords(shownStatus(task))}; ${delay}${duration(begun - ready)} queued, ${duration(end - begun)} ${onlyWaits(task) ? 'waiting' : 'running'}`
  return (
    <a href={here({ task: task.id, step: '' })} title={summary} tabIndex={-1} aria-hidden="true" data-replace>
      {delay && <i class="delayed" style={stretch(scale, [made, ready])} />}
      <i class={task.parked ? 'ran warn waits' : 'queued'} style={stretch(scale, [ready, begun])} />
      {task.status !== 'SCHEDULED' && (
        <i class={`ran ${look(task.status)[0]} ${onlyWaits(task) ? 'waits' : ''}`} style={stretch(scale, [begun, end])}>
          {numbered && attempt}
        </i>
      )}
    </a>
  )
}

interface BrushProps {
  rows: Row[]
  now: number
  scale: Scale
  zoom?: Span
  onZoom: (zoom?: Span) => void
}

/** By how much of the shown width a key moves its left and its right end. */
const brushKeys: Partial<Record<string, [number, number]>> = {
  '+': [0.25, -0.25],
  '-': [-0.5, 0.5],
  ArrowLeft: [-0.2, -0.2],
  ArrowRight: [0.2, 0.2],
}

/** The whole execution in small. Dragging over a part of it zooms in on that. */
function Brush({ rows, now, scale, zoom, onZoom }: BrushProps) {
  const [anchor, setAnchor] = useState<number>()
  const select = (a: number, b: number) =>
    onZoom(a === b ? undefined : [scale.time(Math.min(a, b)), scale.time(Math.max(a, b))])
  function placeOf(event: PointerEvent): number {
    const strip = event.currentTarget as Element
    const { left, width } = strip.getBoundingClientRect()
    strip.setPointerCapture(event.pointerId)
    return (event.clientX - left) / width
  }
  function press(event: KeyboardEvent) {
    const move = brushKeys[event.key]
    const [a, b] = zoom?.map(scale.at) ?? [0, 1]
    if (move) select(a + move[0] * (b - a), b + move[1] * (b - a))
  }
  const lines = rows
    .filter((_, i) => i % Math.ceil(rows.length / brushLines) === 0)
    .map(({ attempts }) => spanOf(attempts, now))
    .map(([from, to], i, all) => `M${100 * scale.at(from)} ${(100 * (i + 1)) / (all.length + 1)}H${100 * scale.at(to)}`)
  return (
    <div
      class="brush"
      role="group"
      tabIndex={0}
      title="Drag to zoom, or press +, - and the arrow keys"
      onKeyDown={press}
      onPointerDown={(event) => setAnchor(placeOf(event))}
      onPointerMove={(event) => anchor !== undefined && select(anchor, placeOf(event))}
      onLostPointerCapture={() => setAnchor(undefined)}
    >
      <span>Overview: drag to zoom</span>
      <svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
        <path d={lines.join('')} />
      </svg>
      {zoom && <i style={stretch(scale, zoom)} />}
    </div>
  )
}
