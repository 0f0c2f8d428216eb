// Reads a conversation incrementally. The reader keeps a summary of every task for the totals and the page boundaries,
// and the payloads of only one page.
import { call } from '../api/call'
import type { Task } from '../api/types'
import { sum } from '../format'
import { type Inspected, isModelCall, isOpen } from '../execution/rows'
import { entriesOf, type Entry, isMessage, isUsageReport, type Usage, usageOf } from './records'

/** A page ends after this many model calls, tasks or characters of payloads. One response can hold a page. */
const pageTurns = 20
const pageTasks = 500
const pageLength = 4_000_000
/** One update sends at most this many requests for summaries. The next update continues from there. */
const maxRequests = 5

interface Summary extends Pick<Task, 'ref' | 'status' | 'ended'> {
  serial: number
  length: number
  open: boolean
  startsTurn: boolean
  message: boolean
  usage?: Usage
}

export interface PageRange {
  firstSerial: number
  tasks: number
  turns: number
  length: number
}

export interface Transcript {
  entries: Entry[]
  pages: PageRange[]
  /** The page that the entries belong to, counted from 1. */
  page: number
  usage: Usage
  /** Some tasks have not been read yet. */
  partial: boolean
}

export class ConversationReader {
  private readonly summaries = new Map<number, Summary>()
  /** The serial number at which reading continues, or Infinity if the summaries are up to date. */
  private from = 1
  private run?: Inspected
  private transcript?: Transcript
  private pending: Promise<unknown> = Promise.resolve()

  /** Returns a page, or the latest page for 0. It sends requests only if the page or a task has changed. */
  read(run: Inspected, page: number): Promise<Transcript> {
    const update = () => this.update(run, page)
    return (this.pending = this.pending.then(update, update))
  }

  private async update(run: Inspected, wanted: number): Promise<Transcript> {
    if (run !== this.run && this.from === Infinity) this.from = this.firstChanged(run)
    this.run = run
    for (let i = 0; i < maxRequests && this.from < Infinity; i++) await this.readSummaries(run)
    const pages = this.transcript?.pages ?? paginate(this.summaries.values())
    const page = Math.min(wanted || Infinity, pages.length)
    if (this.transcript?.page === page) return this.transcript
    const { tasks = [] } = await readTasks(run, pages[page - 1].firstSerial, pages[page - 1].tasks)
    const entries = entriesOf(tasks, page === 1 ? run.execution?.input : undefined)
    return (this.transcript = { entries, pages, page, usage: this.usage(), partial: this.from < Infinity })
  }

  private firstChanged({ execution, tasks = [] }: Inspected): number {
    const listed = new Set(tasks.map(({ serial }) => serial))
    const known = [...this.summaries.values()]
    const changed = tasks.find(({ kind, serial, status, ended }) => {
      const summary = this.summaries.get(serial!)
      return kind !== '$function' && summary && (summary.status !== status || summary.ended !== ended)
    })
    // Inspect omits older calls, so an open call that it does not list may have ended.
    const omitted = known.find(({ open, serial }) => open && !listed.has(serial))
    const next = (known.at(-1)?.serial ?? 0) + 1
    const resized = execution?.taskCount !== known.length || (tasks.at(-1)?.serial ?? 0) >= next
    return Math.min(changed?.serial ?? Infinity, omitted?.serial ?? Infinity, resized ? next : Infinity)
  }

  private async readSummaries(run: Inspected) {
    const { execution, tasks = [], nextSerial = Infinity } = await readTasks(run, this.from)
    for (const task of tasks) this.summaries.set(task.serial!, summarize(task))
    this.from = nextSerial
    this.transcript = undefined
    // A rerun, a restart or a continuation has deleted tasks.
    if (this.summaries.size > (execution?.taskCount ?? 0)) {
      this.summaries.clear()
      this.from = 1
    }
  }

  /** Sums the newest attempt of each call, because a rerun with a result adds a second completed attempt. */
  private usage(): Usage {
    const calls = [...new Map(Array.from(this.summaries.values(), ({ ref, usage }) => [ref, usage])).values()]
    const total = (field: keyof Usage) => sum(calls.map((usage) => usage?.[field]))
    return { input: total('input'), output: total('output'), total: total('total') }
  }
}

function readTasks({ execution, position }: Inspected, firstSerial: number, taskLimit?: number) {
  const range = { tasks: true, pageBySize: true, firstSerial, taskLimit }
  return call('Execution.Get', { executionId: execution?.id, read: { atLeast: position }, ...range })
}

function summarize(task: Task): Summary {
  const { serial = 0, ref, status, ended, input = '', output = '' } = task
  return {
    serial,
    ref,
    status,
    ended,
    length: input.length + output.length,
    open: isOpen(task),
    startsTurn: isModelCall(task) && !task.retriedOf && !isUsageReport(task),
    message: isMessage(task),
    usage: usageOf(task),
  }
}

/** Returns at least one page. If the limits allow it, a model call stays on one page with its tool calls. */
function paginate(summaries: Iterable<Summary>): PageRange[] {
  let page: PageRange = { firstSerial: 1, tasks: 0, turns: 0, length: 0 }
  const pages = [page]
  for (const { serial, length, startsTurn, message } of summaries) {
    const full = page.tasks === pageTasks || (page.tasks > 0 && page.length + length > pageLength)
    if (full || (page.turns === pageTurns && (startsTurn || message)))
      pages.push((page = { firstSerial: serial, tasks: 0, turns: 0, length: 0 }))
    page.tasks++
    page.turns += Number(startsTurn)
    page.length += length
  }
  return pages
}
