import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, type TestContext } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import * as pawl from '../dist/esm/index.js'
import { startServer } from '../dist/esm/server-process.js'

export const binary = process.env.PAWL_BINARY || 'pawl'

/** A logger that keeps its lines. */
export function recorder(): pawl.Logger & { lines: string[] } {
  const lines: string[] = []
  const add = (line: unknown) => void lines.push(String(line))
  return { lines, debug: add, info: add, warn: add, error: add }
}

/** Starts a cluster for all tests of a file, and returns its addresses. */
export async function cluster(nodes = 1) {
  const sandbox = await startServer(['sandbox', '--skip-time', '--nodes', String(nodes)])
  after(() => sandbox.stop())
  const { addr: address, control } = sandbox.ready
  return { address, control, client: new pawl.Client({ address, logger: recorder() }) }
}

/** Overrides the hooks of a test kit, so that a function stays loaded and runs its inline steps locally. */
export const productionHooks = { replayClosures: false, eagerReplay: false, checkReplay: false, keepMillis: 60_000 }

/** Starts a worker that is killed when the test ends. */
export function work(t: TestContext, options: pawl.WorkerOptions): pawl.Worker {
  const worker = new pawl.Worker({ logger: recorder(), ...options })
  t.after(() => worker.kill().catch(() => {}))
  return worker
}

/** Creates a directory that is deleted when the test ends. */
export function temporaryDirectory(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), 'pawl-test-'))
  t.after(() => rmSync(directory, { recursive: true }))
  return directory
}

/** Waits for a condition, for at most a minute. */
export async function until(condition: () => unknown): Promise<void> {
  for (const deadline = Date.now() + 60_000; !(await condition()); await setTimeout(10)) {
    if (Date.now() > deadline) throw new Error(`timed out: ${condition}`)
  }
}

export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list = []
  for await (const item of items) list.push(item)
  return list
}

/** Returns a promise and the function that resolves it. */
export function gate(): { opened: Promise<void>; open: () => void } {
  let open!: () => void
  return { opened: new Promise((resolve) => (open = resolve)), open }
}
