// Definitions are nested, so their layout is a recursion: sequences stack, branches stand side by side,
// loops get a frame. A change within one branch rearranges no other.
import { parallel, type Step } from './steps'

export interface Box {
  x: number
  y: number
  width: number
  height: number
}

export interface Node extends Box {
  step: Step
  /** The node stands for all branches of its fork, and shows them as counts. */
  folded: boolean
}

export interface Edge extends Box {
  path: string
  /** The path of the arrowhead; empty if the edge does not end at a step. */
  arrow: string
}

export interface Layout {
  width: number
  height: number
  nodes: Node[]
  edges: Edge[]
  frames: Box[]
  labels: (Box & { text: string })[]
}

const nodeWidth = 208
const nodeHeight = 46
const foldedHeight = 104
const gap = 24
/** Room for edges to spread out, or to come together. */
const fan = 32
const labelHeight = 26
const emptyWidth = 90
/** Forks with more branches are folded. */
const widest = 20

/** A part whose size is known. It is entered at the middle of its top and left at that of its bottom. */
interface Block {
  width: number
  height: number
  place(out: Layout, middle: number, top: number): void
}

export function layout(steps: Step[]): Layout {
  const block = sequence(steps)
  const out: Layout = {
    width: block.width + 2 * gap,
    height: block.height + 2 * gap,
    nodes: [],
    edges: [],
    frames: [],
    labels: [],
  }
  block.place(out, out.width / 2, gap)
  return out
}

function sequence(steps: Step[]): Block {
  const blocks = steps.map(blockOf)
  return {
    width: blocks.reduce((most, block) => Math.max(most, block.width), emptyWidth),
    height: Math.max(
      0,
      blocks.reduce((total, block) => total + block.height + gap, -gap),
    ),
    place(out, middle, top) {
      blocks.forEach((block, i) => {
        const entry = edge(middle, top - gap, middle, top)
        if (i > 0) out.edges.push(steps[i].type === parallel ? entry : withArrow(entry, middle))
        block.place(out, middle, top)
        top += block.height + gap
      })
    },
  }
}

function blockOf(step: Step): Block {
  if (step.type === 'FORK_JOIN_DYNAMIC' || (step.type === 'FORK_JOIN' && step.branches.length > widest))
    return node(step, true)
  if (step.type === 'DO_WHILE') return loop(step)
  return step.branches.length ? branches(step) : node(step, step.repeated)
}

function node(step: Step, folded = false): Block {
  const size = { width: nodeWidth, height: folded ? foldedHeight : nodeHeight }
  return { ...size, place: (out, middle, y) => out.nodes.push({ ...size, x: middle - nodeWidth / 2, y, step, folded }) }
}

function loop(step: Step): Block {
  const body = sequence(step.branches[0].steps)
  const width = Math.max(body.width, nodeWidth) + 2 * gap
  const height = nodeHeight + body.height + 2 * gap
  return {
    width,
    height,
    place(out, middle, top) {
      out.frames.push({ x: middle - width / 2, y: top + nodeHeight / 2, width, height: height - nodeHeight / 2 })
      out.edges.push(
        withArrow(edge(middle, top + nodeHeight, middle, top + nodeHeight + gap), middle),
        edge(middle, top + height - gap, middle, top + height),
      )
      node(step).place(out, middle, top)
      body.place(out, middle, top + nodeHeight + gap)
    },
  }
}

function branches(step: Step): Block {
  const blocks = step.branches.map((branch) => sequence(branch.steps))
  const across = blocks.reduce((total, block) => total + block.width + gap, -gap)
  const own = step.type === parallel ? 0 : nodeHeight
  const head = own + fan + (step.type === 'FORK_JOIN' || !own ? 0 : labelHeight)
  const height = head + Math.max(...blocks.map((block) => block.height)) + gap
  return {
    width: Math.max(across, nodeWidth),
    height,
    place(out, middle, top) {
      if (own) node(step).place(out, middle, top)
      let left = middle - across / 2
      blocks.forEach((block, i) => {
        const { label, steps } = step.branches[i]
        const x = left + block.width / 2
        const entry = edge(middle, top + own, x, top + head, top + own + (own ? fan / 2 : corner))
        out.edges.push(steps.length ? withArrow(entry, x) : entry)
        if (label)
          out.labels.push({
            x: left,
            y: top + head - labelHeight - 8,
            width: block.width,
            height: labelHeight,
            text: label,
          })
        block.place(out, x, top + head)
        if (steps.at(-1)?.type !== 'TERMINATE')
          out.edges.push(edge(x, top + head + block.height, middle, top + height, top + height - corner))
        left += block.width + gap
      })
    },
  }
}

const corner = 7

/** Goes down, across at the height of turn, and down again. */
function edge(x1: number, y1: number, x2: number, y2: number, turn = y1): Edge {
  const r = Math.min(corner, Math.abs(x2 - x1) / 2)
  const side = Math.sign(x2 - x1) * r
  const across = r ? `V${turn - r}q0 ${r} ${side} ${r}H${x2 - side}q${side} 0 ${side} ${r}` : ''
  return {
    x: Math.min(x1, x2),
    y: y1,
    width: Math.abs(x2 - x1),
    height: y2 - y1,
    path: `M${x1} ${y1}${across}V${y2}`,
    arrow: '',
  }
}

/** Adds an arrowhead to an edge whose lower end is at x. */
const withArrow = (edge: Edge, x: number): Edge => ({ ...edge, arrow: `M${x} ${edge.y + edge.height}l-4.5 -8h9Z` })

export const overlaps = (a: Box, b: Box): boolean =>
  a.x <= b.x + b.width && b.x <= a.x + a.width && a.y <= b.y + b.height && b.y <= a.y + a.height
