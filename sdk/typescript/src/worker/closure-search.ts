// Finds the closure for a queued attempt of an inline step. docs/internals/protocol.md specifies the rules.
import { Activation, type History } from '../activation.js'
import { CallKind, type InlineCaller } from '../gen/function_pb.js'
import { silent } from '../log.js'
import { type Closure, scope } from '../replay/branch.js'
import type { CallRecord } from '../replay/journal.js'
import { isLoaded } from '../replay/records.js'
import { queueOf } from '../spec.js'
import type { Page, RunEvent } from '../work-stream/messages.js'
import type { Dispatcher } from './dispatcher.js'
import type { StepRun } from './step-run.js'

export type ReadResponse = Extract<RunEvent, { type: 'page' | 'rejected' }>

/** This worker cannot run the closure. If terminal is set, the task is not an inline call, so no worker can. */
export class MissingClosure extends Error {
  constructor(
    message: string,
    readonly terminal = false,
  ) {
    super(message)
  }
}

/** Reads the records of a function under the lease of its inline step, and replays it up to that step. */
export class ClosureSearch {
  /** Receives the response to the current read. */
  receive: ((response: ReadResponse) => void) | undefined

  constructor(
    private readonly dispatcher: Dispatcher,
    private readonly step: StepRun,
  ) {}

  /** Returns the closure, or throws MissingClosure. */
  async find(): Promise<Closure> {
    const { dispatcher, step } = this
    const run = dispatcher.options.hooks.replayClosures ? undefined : dispatcher.loadedFunction(step.task.executionId)
    let page = await this.read(0, run?.task.lease)
    if (page.caller?.loaded) {
      const code = run?.activation
      const record = code?.journal.open.get(step.task.ref)
      if (code && record?.slot && (isLoaded(record) ? record.slot.verified : !record.unsent)) {
        if (code.cancellation.interrupts(record.slot)) step.requestCancel()
        return closureOf(code, record)
      }
      page = await this.read(0)
    }
    if (!page.caller) throw new MissingClosure('the node does not support inline steps; upgrade the servers')
    return this.replay(page.caller, page)
  }

  /** Reads the input and all records of the function. A replay task uses it too. */
  async readHistory(first?: Page): Promise<History> {
    let page = first ?? (await this.read(0))
    const { entries: known, rules, beganMillis, calls, caller, fieldOrigins } = page
    while (page.next > 0) {
      page = await this.read(page.next)
      for (const call of page.calls) calls.push(call)
    }
    const { task } = this.step
    const { executionId, context } = task
    const valueSeed = Buffer.from(caller?.valueSeed ?? []).toString('hex')
    const input = caller?.input ?? ''
    return {
      executionId,
      context,
      input,
      calls,
      known,
      rules,
      beganMillis,
      valueSeed,
      fieldOrigins,
      traceContext: task,
    }
  }

  private async replay(caller: InlineCaller, page: Page): Promise<Closure> {
    const { catalog, now, options } = this.dispatcher
    const { task } = this.step
    const target = catalog.queues.get(queueOf(caller))
    if (!target)
      throw new MissingClosure(`the worker does not serve version ${caller.version} of the function ${caller.name}`)
    const recorded = await this.readHistory(page)
    const { calls, known } = recorded
    const index = calls.findIndex(({ ref }) => ref === task.ref)
    if (index < 0) throw new MissingClosure('the node has no record of the call')
    const run = async (stopsAtCall: boolean) => {
      const copies = calls.map((call) => ({ ...call })) // A run modifies its records.
      const record = copies[index] as CallRecord
      const history = { ...recorded, calls: copies }
      const { declares, declaresStrict } = catalog
      const config = { declares, declaresStrict, now, stopAt: stopsAtCall ? record : undefined }
      const body = options.hooks.mocks?.get(queueOf(target)) ?? target.body
      const code = new Activation({ ...target, body }, history, config, silent)
      await new Promise((idle) => scope.run(undefined, () => code.run(idle, known)))
      code.unload() // This runs no finally block, so the function's resources stay open for the closure.
      return { code, record }
    }
    const partial = await run(true)
    // After a rerun or a deployment, the verification can depend on calls that follow later results.
    const { code, record } = partial.code.faultKind === 'mismatch' ? await run(false) : partial
    if (code.fault !== undefined) throw new MissingClosure(code.fault)
    const canceled = calls.some(({ kind, id }) => kind === CallKind.CANCELLATION && id > record.id)
    if (canceled && record.slot && !record.slot.call.shielded) this.step.requestCancel()
    return closureOf(code, record)
  }

  private async read(from: number, functionLease?: bigint): Promise<Page> {
    const { step } = this
    const { claims } = this.dispatcher
    claims.rest(step.task.handle)
    this.dispatcher.send({ type: 'read', handle: step.task.handle, from, aboveEntry: 0, functionLease, inputs: true })
    const response = await new Promise<ReadResponse>((resolve) => (this.receive = resolve))
    this.receive = undefined
    if (!claims.claim(step.task.handle) || (response.type === 'rejected' && response.stale)) step.lose()
    step.attempt.signal.throwIfAborted()
    if (response.type === 'page') return response.page
    if (response.code !== 'conflict') throw new MissingClosure(response.message)
    throw new MissingClosure(
      'it was started as a job, a JSON task, a compensation or an ordinary step; declare it with pawl.step',
      true,
    )
  }
}

function closureOf({ records, target }: Activation, { name, slot, compensatedBy }: CallRecord): Closure {
  if (!slot?.options.closure) {
    throw new MissingClosure(
      `the replay of ${target.name} does not make this call; restore the earlier code, or guard the change with pawl.since`,
    )
  }
  const isChangedRegistration = ({ kind, slot }: CallRecord) => kind === CallKind.COMPENSATION && slot?.byPlace
  if (slot.byPlace && (compensatedBy || records.loaded.some(isChangedRegistration))) {
    throw new MissingClosure(
      'its input has changed, but its compensation would get the recorded arguments; ' +
        'restore the input, or guard the change with pawl.since',
    )
  }
  // A deployment may change an agent's model or prompt.
  if (slot.byPlace && !name.endsWith('.model')) {
    throw new MissingClosure(
      'its input has changed, so other work would use its idempotency key; ' +
        'restore the input, or guard the change with pawl.since',
    )
  }
  return slot.options.closure
}
