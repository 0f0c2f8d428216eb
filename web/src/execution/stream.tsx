import { useEffect, useState } from 'preact/hooks'
import { here } from '../address'
import { count } from '../format'
import { prefix } from '../namespace/selection'
import { Notice } from '../ui/status'
import type { Inspected } from './rows'

/** The page keeps only the newest chunks, up to this number and this total length. */
const maxChunks = 5000
const maxLength = 1_000_000
/** The time in milliseconds between two renderings of new chunks. */
const renderDelay = 50
/** The page reopens a failed stream at most this often, after a delay in milliseconds. */
const maxReopens = 100
const reopenDelay = 3000

export interface Chunk {
  cursor: number
  taskId: string
  ref: string
  attempt: number
  first?: boolean
  text: string
  /** The value is not a string, and text is its JSON. */
  json: boolean
}

/** Takes a value other than a string from the event's text, which keeps all digits of its numbers. */
function parseChunk(event: string): Chunk {
  const { data, ...chunk } = JSON.parse(event)
  const json = typeof data !== 'string'
  return { ...chunk, json, text: json ? event.slice(event.indexOf(',"data":') + 8, -1) : data }
}

/** Joins strings into one text, and puts any other value on its own line. */
const textOf = (run: Chunk[]): string =>
  run.map(({ text, json }, i) => (i && (json || run[i - 1].json) ? `\n${text}` : text)).join('')

/** Groups chunks by the run of a step that emitted them. */
function runsOf(chunks: Chunk[]): Chunk[][] {
  const runs: Chunk[][] = []
  const current = new Map<string, Chunk[]>()
  for (const chunk of chunks) {
    if (chunk.first || !current.has(chunk.taskId)) current.set(chunk.taskId, runs[runs.push([]) - 1])
    current.get(chunk.taskId)!.push(chunk)
  }
  return runs
}

/** Follows the stream of an execution. The browser reconnects and resumes after a failover. */
export function useChunks({ execution = {}, lastCursor = '0' }: Inspected, enabled = true) {
  const [chunks, setChunks] = useState<Chunk[]>([])
  const [failed, setFailed] = useState(false)
  const [reopened, setReopened] = useState(0)
  useEffect(() => {
    if (!enabled) return
    const after = Math.max(chunks.at(-1)?.cursor ?? 0, Number(lastCursor) - maxChunks)
    const events = new EventSource(`${prefix}/streams/${execution.id}?after=${after}`)
    const kept = [...chunks]
    let length = kept.reduce((total, { text }) => total + text.length, 0)
    let timer = 0
    events.onmessage = ({ data }) => {
      length += kept[kept.push(parseChunk(data)) - 1].text.length
      while (kept.length > maxChunks || length > maxLength) length -= kept.shift()!.text.length
      timer ||= window.setTimeout(() => {
        timer = 0
        setChunks([...kept])
      }, renderDelay)
    }
    events.onopen = events.onerror = () => {
      const closed = events.readyState === events.CLOSED
      setFailed(closed)
      // The browser does not reconnect after an error status, such as the 502 of a proxy whose node restarts.
      if (closed && reopened < maxReopens) setTimeout(setReopened, reopenDelay, reopened + 1)
    }
    events.addEventListener('end', () => events.close())
    return () => {
      events.close()
      clearTimeout(timer)
    }
  }, [execution.ended, reopened, enabled]) // A finished execution can run again.
  return { chunks, failed: failed && enabled, reconnects: reopened < maxReopens }
}

export function StreamFailure({ failed, reconnects }: { failed: boolean; reconnects: boolean }) {
  if (!failed) return null
  return reconnects ? (
    <Notice tone="warn">The stream was interrupted. Reconnecting…</Notice>
  ) : (
    <Notice tone="bad">The stream could not be read. Reload the page to try again.</Notice>
  )
}

export function Stream({ run }: { run: Inspected }) {
  const { chunks, failed, reconnects } = useChunks(run)
  const runs = runsOf(chunks)
  const newest = new Map(runs.map((run) => [run[0].ref, run]))
  return (
    <div class="stack stream">
      <StreamFailure failed={failed} reconnects={reconnects} />
      {!failed && !chunks.length && (
        <p class="muted">
          Waiting for chunks. If none appear, check that no proxy buffers the responses of <code>/streams/</code>.
        </p>
      )}
      {chunks[0]?.cursor > 1 && <p class="muted">The first {count(chunks[0].cursor - 1)} chunks are not shown.</p>}
      {runs.map((run) => {
        const [{ cursor, taskId, ref, attempt }] = run
        const replaced = newest.get(ref) !== run
        return (
          <div key={cursor} class="json" role="group" aria-label={`Stream of ${ref}, attempt ${attempt}`}>
            <div class="caption">
              <span>
                <a href={here({ task: taskId, step: '' })} data-replace>
                  {ref}
                </a>
                , attempt {attempt}
                {replaced && ' (replaced by a later run)'}
              </span>
            </div>
            <pre tabIndex={0} class={replaced ? 'muted' : ''}>
              {textOf(run)}
            </pre>
          </div>
        )
      })}
    </div>
  )
}
