import { useLayoutEffect, useMemo, useState } from 'preact/hooks'
import { count } from '../format'
import { Icon, icons } from '../ui/icon'
import { look, statusWords, type Tone } from '../ui/status'
import { useViewport } from '../ui/viewport'
import { caption, kindIcon, outline, title } from './kinds'
import { type Box, layout, type Node, overlaps } from './layout'
import type { Step } from './steps'

/** What is known of a step beyond its definition. */
export interface Mark {
  status?: string
  /** For a step without a status. */
  tone?: Tone
  note?: string
  /** Of a folded fork: its tasks by status. */
  counts?: Record<string, number>
  href?: string
  selected?: boolean
}

interface GraphProps {
  steps: Step[]
  mark?: (step: Step) => Mark
  /** The step that is in view at first. */
  startAt?: string
}

/** A graph is initially scaled to fit only as far as its text stays legible. */
const legible = 0.6
const minZoom = 0.1

/** The maximum height of the canvas, as a share of the window's height. */
const heightShare = 0.78

/** Drawn beyond the view, so that scrolling and the Tab key find something there. */
const overscan = 400

export function Graph({ steps, mark, startAt }: GraphProps) {
  const picture = useMemo(() => layout(steps), [steps])
  const view = useViewport()
  const [chosen, setChosen] = useState<{ zoom: number; x: number; y: number }>()
  const maxHeight = Math.floor(heightShare * innerHeight)
  const fitWidth = Math.min(1, (view.width - 1) / picture.width)
  const fit = Math.max(minZoom, Math.min(fitWidth, (maxHeight - 1) / picture.height))
  const zoom = chosen?.zoom ?? (fit >= legible ? fit : Math.max(legible, fitWidth))
  useLayoutEffect(() => {
    const node = picture.nodes.find(({ step }) => step.ref === startAt)
    const { x, y } = chosen ?? (node ? { x: node.x + node.width / 2, y: node.y } : { x: picture.width / 2, y: 0 })
    const element = view.ref.current!
    element.scrollTo(x * zoom - element.clientWidth / 2, y * zoom - element.clientHeight / 2)
  }, [chosen, view.width > 0])
  const zoomBy = (factor: number) =>
    setChosen({
      zoom: Math.max(minZoom, Math.min(2, zoom * factor)),
      x: Math.min((view.left + view.width / 2) / zoom, view.left / zoom + picture.width / 2),
      y: (view.top + view.height / 2) / zoom,
    })
  function fitToView() {
    setChosen({ zoom: fit, x: picture.width / 2, y: 0 })
    view.ref.current!.parentElement!.scrollIntoView({ block: 'nearest' })
  }
  const area = {
    x: view.left / zoom - overscan,
    y: view.top / zoom - overscan,
    width: view.width / zoom + 2 * overscan,
    height: view.height / zoom + 2 * overscan,
  }
  const inView = (box: Box) => overlaps(box, area)
  const edges = picture.edges.filter(inView)
  const drag = (event: PointerEvent) =>
    event.buttons === 1 &&
    event.pointerType === 'mouse' &&
    view.ref.current?.scrollBy(-event.movementX, -event.movementY)
  return (
    <div class="graph">
      <div class="actions">
        <button aria-label="Zoom in" onClick={() => zoomBy(1.25)}>
          +
        </button>
        <button aria-label="Zoom out" onClick={() => zoomBy(0.8)}>
          −
        </button>
        <button aria-label="Fit to view" title="Fit to view" onClick={fitToView}>
          <Icon name="fit" />
        </button>
      </div>
      <div
        class="canvas"
        ref={view.ref}
        style={{ maxHeight: `${maxHeight}px` }}
        tabIndex={0}
        role="group"
        aria-label="Graph"
      >
        <svg
          width={picture.width * zoom}
          height={picture.height * zoom}
          viewBox={`0 0 ${picture.width} ${picture.height}`}
          onPointerMove={drag}
        >
          {picture.frames.filter(inView).map((frame) => (
            <rect class="frame" rx="12" {...frame} />
          ))}
          <path class="edges" d={edges.map((edge) => edge.path).join('')} />
          <path class="arrows" d={edges.map((edge) => edge.arrow).join('')} />
          {picture.labels.filter(inView).map(({ x, y, width, text }) => (
            <text class="case" x={x + width / 2} y={y + 14}>
              {cut(text, width / 7)}
            </text>
          ))}
          {picture.nodes.filter(inView).map((node) => (
            <StepNode key={`${node.x} ${node.y}`} node={node} mark={mark?.(node.step) ?? {}} />
          ))}
        </svg>
      </div>
    </div>
  )
}

function StepNode({ node: { step, x, y, width, height, folded }, mark }: { node: Node; mark: Mark }) {
  const [tone, icon] = mark.status ? look(mark.status) : [mark.tone ?? '']
  const left = 38
  const textWidth = width - left - (icon ? 28 : 10)
  const note = mark.note ?? caption(step)
  const counted = Object.entries(mark.counts ?? {})
    .sort(([a, m], [b, n]) => Number(look(b)[0] === 'bad') - Number(look(a)[0] === 'bad') || n - m)
    .map(([status, n]) => `${count(n)} ${statusWords(status).toLowerCase()}`)
  const lines = counted.length
    ? counted
    : [step.branches.length ? `${count(step.branches.length)} branches` : 'branches from input']
  const picture = (
    <>
      <title>
        {[title(step), statusWords(mark.status), note, ...(folded ? lines : [])].filter(Boolean).join(', ')}
      </title>
      {folded && <path class="shape" transform="translate(5 5)" d={outline(step.type, width, height)} />}
      <path class="shape" d={outline(step.type, width, height)} />
      <path class="icon kind" transform="translate(14 15)" d={icons[kindIcon(step.type)]} />
      {icon && <path class="icon" transform={`translate(${width - 28} 15)`} d={icons[icon]} />}
      <text class="name" x={left} y="20">
        {cut(title(step), textWidth / 7.6)}
      </text>
      <text x={left} y="36">
        {cut(note, textWidth / 6)}
      </text>
      {folded &&
        lines.slice(0, 3).map((line, i) => (
          <text x={left} y={59 + 16 * i}>
            {line}
          </text>
        ))}
    </>
  )
  return (
    <g class={`node ${tone} ${mark.selected ? 'selected' : ''}`} transform={`translate(${x} ${y})`} data-row>
      {mark.href ? (
        <a href={mark.href} data-replace>
          {picture}
        </a>
      ) : (
        picture
      )}
    </g>
  )
}

const cut = (text: string, length: number): string => (text.length > length ? text.slice(0, length - 1) + '…' : text)
