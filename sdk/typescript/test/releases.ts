// Deploys successive releases of a program with changed payload types.
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { z } from 'zod'
import * as pawl from '../dist/esm/index.js'
import type { Schema } from '../dist/esm/payload.js'
import { startServer } from '../dist/esm/server-process.js'
import { collect, recorder, until, work } from './support.js'

export interface Quote {
  total: number
  discount?: number
  rebate?: number
  coupon?: number
}
export type QuoteSchema = Schema<Quote>

// The versions of a payload. The stored quote costs 500 if its discount is read.
const cents = z.number().default(0)
export const Original = z.object({ total: z.number(), discount: cents })
export const Renamed = z.object({ total: z.number(), rebate: cents })
export const Both = Original.extend({ rebate: cents })
export const Noted = Original.extend({ note: z.string().default(''), lines: z.array(z.string()).default([]) })
export const stored = { total: 800, discount: 300 }

export function priceOf({ total, discount = 0, rebate = 0, coupon = 0 }: Quote): number {
  return total - discount - rebate - coupon
}

/** Returns the stored quote as a release would write it, with all defaults. */
export function quoteAs(schema: QuoteSchema): Quote {
  return (schema['~standard'].validate(stored) as { value: Quote }).value
}

export type Run = pawl.Execution<unknown>

/** A cluster for one test. It has no test kit, because a kit terminates an execution whose code stalls. */
export class Site {
  readonly logger = recorder()
  readonly client: pawl.Client
  /** The reasons of all stalls of function code. */
  readonly stalls: string[] = []
  private current: pawl.Worker | undefined

  private constructor(
    private readonly t: TestContext,
    private readonly address: string,
    private readonly control: string,
  ) {
    this.client = new pawl.Client({ address, logger: this.logger })
  }

  static async open(t: TestContext): Promise<Site> {
    const sandbox = await startServer(['sandbox', '--skip-time', '--nodes', '1'])
    const site = new Site(t, sandbox.ready.addr, sandbox.ready.control)
    t.after(async () => {
      site.client.close()
      await sandbox.stop()
    })
    await until(async () => (await site.client.api.functions.features()).features.includes('forward_only'))
    return site
  }

  /** Starts a worker that later deployments do not stop. */
  async serve(serve: pawl.Declaration[], options: pawl.WorkerOptions = {}): Promise<pawl.Worker> {
    const onStall = ({ message }: pawl.Stall) => this.stalls.push(message)
    const worker = work(this.t, { address: this.address, serve, onStall, ...options })
    await worker.ready
    return worker
  }

  /** Replaces the worker of the previous deployment. */
  async deploy(...serve: pawl.Declaration[]): Promise<void> {
    await this.current?.stop()
    this.current = await this.serve(serve)
  }

  async skip(by: string): Promise<void> {
    const response = await fetch(`${this.control}/skip?by=${by}`, { method: 'POST' })
    assert.ok(response.ok, await response.text())
  }

  /** Returns the findings of pawl.check, one on each line. */
  async findings(...serve: pawl.Declaration[]): Promise<string> {
    const findings = await pawl.check({ client: this.client, serve, logger: this.logger })
    return findings.map(({ stalls, reason }) => `${stalls ? 'stalls' : 'changes'}: ${reason}`).join('\n')
  }
}

/** Waits until the function has made a call. */
export function untilCall(run: Run, ref: string): Promise<void> {
  return until(async () => (await collect(run.tasks())).some((task) => task.ref === ref))
}

/** Waits for a stall with a reason. An earlier stall may have another reason. */
export function untilStall(run: Run, want: RegExp): Promise<void> {
  return until(async () => {
    const { ended, status, reason, stalled, stallReason } = await run.get()
    assert.ok(!ended, `got ${status} (${reason}), want a stall with ${want}`)
    return stalled && want.test(stallReason)
  })
}

/** Waits until why has a reason of a kind, and returns it. */
export async function untilReason(run: Run, kind: string) {
  let found: Awaited<ReturnType<Run['why']>>[number] | undefined
  await until(async () => (found = (await run.why()).find((reason) => reason.kind === kind)))
  return found as NonNullable<typeof found>
}

/** Retries stalled work, unless it has already continued. */
export async function retryIfStalled(run: Run): Promise<void> {
  await run.retry().catch((error: unknown) => assert.ok(error instanceof pawl.PawlError, String(error)))
}

/** Resolves a call. It repeats the request while a worker has the call. */
export function resolveWhenIdle(run: Run, call: string, resolution: pawl.Resolution): Promise<void> {
  return until(() =>
    run.resolve(call, resolution).then(
      () => true,
      (error: pawl.PawlError) => assert.equal(error.code, 'conflict', error.message),
    ),
  )
}
