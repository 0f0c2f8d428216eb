import { create, type MessageInitShape, toBinary } from '@bufbuild/protobuf'
import type { ErrorDetail } from '../gen/common_pb.js'
import { type AdvanceResult, FunctionRules } from '../gen/function_pb.js'
import type { LeasedTask } from '../gen/task_pb.js'
import { type ReportResult, ReportSchema, type WorkRequestSchema, type WorkResponse } from '../gen/worker_pb.js'
import { Backoff } from '../rpc/backoff.js'
import { fromDetail } from '../rpc/error.js'
import { Claims } from './claims.js'
import { LoopMonitor } from './loop-monitor.js'
import type {
  Advance,
  Command,
  Commands,
  WorkStreamConfig,
  WorkStreamEvent,
  Receipt,
  Task,
  Verdict,
} from './messages.js'
import { lateMillis, protocol } from './messages.js'

/** The limit for the reports of one message, and for the leases that a hello can list. */
const maxBatch = 1000
/** A message is full once its payloads exceed this size. */
const batchBytes = 1 << 20
/** New credit gets a message of its own if it exceeds this fraction of the node's remaining credit. */
const creditFraction = 16
/** The interval of the check for due renewals. The shortest lease is one second. */
const renewalCheckMillis = 100
/** The interval of renewals for a step that has waited for lateMillis. They show whether it has timed out. */
const confirmMillis = 250
/** A node stops dispatching after six silent intervals. */
const heartbeatMillis = 500
/** A proxy's body limit can cut every stream that carries a large report, so other reports get a head start. */
const largeReportBytes = 512 << 10
const largeReportDelayMillis = 3000

type Request = MessageInitShape<typeof WorkRequestSchema>
type Body = NonNullable<MessageInitShape<typeof ReportSchema>['what']>

interface Lease {
  handle: number
  taskId: string
  lease: bigint
  millis: number
  /** The time of the next renewal. */
  due: number
  /** The lease came with a receipt. It uses no credit, and a hello does not revoke it. */
  local: boolean
  renewing: boolean
  released: boolean
  /** The main thread waits for the response to this renewal, or to a later one. */
  awaitedRenewal?: bigint | undefined
  /** The step has requested a renewal before its start, and has sent no read since. */
  confirming: boolean
  /** The time since the lease arrived, counted in heartbeat intervals. */
  age: number
  /** The time of the lease's arrival, or of the request for a local step. */
  since: number
  /** The shortest timeout that the step declares, or Infinity. */
  timeoutMillis: number
  /** This thread has returned the task. */
  returned: boolean
  /** The task belongs to a forward-only execution. */
  forwardOnly: boolean
  /** The function of a local step. */
  caller: Lease | undefined
  /** An advance or a read is unanswered. */
  requesting: boolean
  /** The highest journal entry that a function has used, and the highest that the node has mentioned. */
  known: number
  entries: number
}

/** A report that the cluster has not answered finally. */
interface Report {
  call: bigint
  lease: Lease
  what: Body
  bytes: number
  /** The step that an advance completes. */
  done?: Lease | undefined
  firstSent: number
  /** The report is the result of a step, which keeps its slot until the response arrives. */
  holdsSlot?: boolean
  /** The number of streams on which the report was sent since its last response. */
  unanswered: number
  warned?: boolean
  backoff?: Backoff
}

export interface RpcStream {
  send(message: Request): void
  /** Reports whether the send buffer is full. If it is, writable is called once it has space again. */
  congested(writable: () => void): boolean
  /** Closes the sending side. The node may still dispatch tasks until it has ended the stream. */
  close(): void
}

/** Holds a worker's leases and unanswered reports, and continues on a new RPC stream after a reconnect. */
export class WorkStream {
  private readonly drain = new AbortController()
  /** Aborted when the worker is leaving and nothing is left to report. */
  readonly drained: AbortSignal = this.drain.signal
  private readonly leases = new Map<number, Lease>()
  private readonly dispatched = new Map<string, Lease>()
  private readonly reports = new Map<number, Report>()
  private readonly queue = new Set<Report>()
  /** Queued renewals, which must not wait for the upload of results. */
  private readonly renewals = new Set<Report>()
  /**
   * Results that have not been sent on this stream. The credit for a result's slot travels with the result, so one
   * commit can store the result and dispatch the next task. That task waits in the backlog for the acknowledgement.
   */
  private readonly uncredited = new Set<Report>()
  private readonly loop = new LoopMonitor()
  /** The shortest declared timeout of each step, in milliseconds. */
  private readonly timeouts = new Map<string, number>()
  private events: WorkStreamEvent[] = []
  private stream: RpcStream | undefined
  private lastHandle = 0
  private lastCall = 0
  private streams = 0
  private capacity = 0
  private received = 0
  /** The leases that a hello must list. */
  private listed = 0
  /** The credit that the node has on this stream. */
  private credit = 0
  /** The responses on this stream. */
  private responses = 0
  private heartbeatDue = false
  private leaving = false

  constructor(
    private readonly config: WorkStreamConfig,
    private readonly post: (events: WorkStreamEvent[]) => void,
    private readonly claims = new Claims(),
  ) {
    for (const { name, defaults } of config.registration.steps) {
      const seconds = [defaults?.timeoutSeconds, defaults?.totalTimeoutSeconds, defaults?.progressTimeoutSeconds]
      this.timeouts.set(name, 1000 * Math.min(...seconds.map((value) => Number(value) || Infinity)))
    }
    setInterval(() => {
      this.watchUnstarted()
      this.renewDue()
    }, renewalCheckMillis)
    setInterval(() => {
      this.heartbeatDue = true
      if (this.loop.tick(heartbeatMillis)) this.events.push({ type: 'ping' })
      this.returnWaiting()
      this.flush()
    }, heartbeatMillis)
  }

  /** Starts to use a new stream. It lists the leases, and sends all unanswered reports again. */
  attach(connected: RpcStream): void {
    this.stream = connected
    this.streams++
    this.responses = 0
    this.queue.clear()
    this.renewals.clear()
    for (const [call, report] of this.reports) {
      if (report.what.case === 'extend') this.reports.delete(call)
      else this.resend(report)
    }
    const held = []
    for (const lease of this.leases.values()) {
      if (lease.local && lease.released) continue
      const report = this.renew(lease)
      if (lease.local) continue
      this.renewals.delete(report)
      held.push(heldLease(lease, report.call))
    }
    const local = [...this.leases.values()].filter((lease) => lease.local).map((lease) => heldLease(lease))
    const { name: worker, queues, sharedSteps, leaseMillis, leaseOverrides } = this.config
    const { application } = this.config.registration
    const stream = BigInt(this.streams)
    const hello = { worker, queues, held, stream, returnOthers: true, leaseMillis: BigInt(leaseMillis), leaseOverrides }
    this.credit = this.spareCredit()
    connected.send({
      hello: {
        ...hello,
        local,
        sharedSteps,
        application,
        functionProtocol: protocol,
        heartbeatMillis: BigInt(heartbeatMillis),
      },
      credit: this.credit,
    })
    if (this.streams === 1) this.events.push({ type: 'ready' })
    else this.markStale()
    this.flush()
  }

  /** Stops sending. Later reports wait for the next stream. */
  closeStream(): void {
    this.stream?.close()
    this.stream = undefined
  }

  streamEnded(): void {
    this.stream = undefined
    this.credit = 0
    this.flush()
  }

  /** Handles a message of the main thread. */
  execute({ commands, capacity }: Commands): void {
    this.capacity = capacity
    if (this.loop.blockedMillis) this.heartbeatDue = true // It reports the end of the block.
    this.loop.heard()
    for (const command of commands) this.apply(command)
    this.flush()
  }

  /** Handles a message of the node. */
  receive(message: WorkResponse): void {
    this.responses++
    if (message.skippedMillis) this.events.push({ type: 'skipped', millis: Number(message.skippedMillis) })
    for (const result of message.results) this.answered(result)
    for (const { taskId, entries, calls } of message.journals) {
      const lease = this.dispatched.get(taskId)
      if (!lease) continue
      lease.entries = Math.max(lease.entries, entries)
      this.events.push({ type: 'push', handle: lease.handle, page: { entries, calls, next: 0 } })
    }
    if (message.journalsDropped) this.markStale()
    for (const task of message.tasks) this.accept(task)
    this.flush()
  }

  /** Notifies the functions that they may have missed a result. */
  private markStale(): void {
    for (const lease of this.dispatched.values()) lease.entries = Math.max(lease.entries, lease.known + 1)
    this.events.push({ type: 'stale' })
  }

  /**
   * Returns the tasks that have waited too long to start. While the event loop is blocked, it also returns the loaded
   * functions, except those that only wait for a running local step.
   */
  private returnWaiting(): void {
    const { claims, loop } = this
    const callers = new Set<Lease | undefined>()
    for (const lease of this.leases.values()) {
      if (lease.released) continue
      lease.age += heartbeatMillis
      const late = Math.max(lease.age - heartbeatMillis, loop.silentMillis) >= loop.patience(lease.taskId)
      if (late && claims.takeUnstarted(lease.handle)) this.giveBack(lease)
      else if (claims.isRunning(lease.handle)) callers.add(lease.caller)
    }
    if (!loop.blockedMillis) return
    for (const lease of this.leases.values()) {
      if (lease.released || lease.requesting || (callers.has(lease) && lease.entries <= lease.known)) continue
      if (loop.silentMillis >= loop.patience(lease.taskId) && claims.takeResting(lease.handle)) this.giveBack(lease)
    }
  }

  /** Returns the unstarted steps whose timeouts approach, and renews the other late tasks early. */
  private watchUnstarted(): void {
    const now = performance.now()
    for (const lease of this.leases.values()) {
      if (lease.released || !this.isUnstarted(lease)) continue
      const waited = now - lease.since
      if (waited >= this.loop.startLimit(lease.taskId, lease.timeoutMillis) && this.take(lease)) {
        this.giveBack(lease)
        this.loop.suspect()
        this.heartbeatDue = true
        this.events.push({ type: 'ping' })
      } else if (waited >= lateMillis) {
        lease.due = Math.min(lease.due, now + confirmMillis)
      }
    }
  }

  /** A step that has requested a confirmation of its lease has not started either. */
  private isUnstarted({ handle, confirming }: Lease): boolean {
    return confirming ? !this.claims.isRunning(handle) : this.claims.isUnstarted(handle)
  }

  /** Takes an unstarted task from the main thread, and reports whether that has succeeded. */
  private take({ handle, confirming }: Lease): boolean {
    return this.claims.takeUnstarted(handle) || (confirming && this.claims.takeResting(handle))
  }

  private giveBack(lease: Lease): void {
    lease.released = lease.returned = true
    this.loop.noteReturn(lease.taskId)
    this.report(lease, { case: 'return', value: {} }, 0)
    this.events.push({ type: 'returned', handle: lease.handle })
  }

  private apply(command: Command): void {
    if (command.type === 'pong') return
    if (command.type === 'leave') {
      this.leaving = true
      if (this.credit > 0) this.closeStream() // Credit cannot be revoked, but it ends with its stream.
      return
    }
    const lease = this.leases.get(command.handle)
    if (!lease || lease.returned) {
      if (command.type === 'release' && command.holdsSlot) this.events.push({ type: 'acknowledged' })
      return
    }
    if (command.type === 'advance') {
      this.advance(lease, command.advance)
    } else if (command.type === 'read') {
      const { from, aboveEntry, functionLease, inputs } = command
      lease.requesting = true
      lease.confirming = false
      const value = { from, aboveEntry, functionLease, inputs, protocol, orderedInbox: true }
      this.report(lease, { case: 'read', value }, 0)
    } else if (command.type === 'renew') {
      lease.awaitedRenewal = this.renew(lease).call
      lease.confirming = !this.claims.isRunning(lease.handle)
    } else if (command.verdict) {
      lease.released = true
      const report = this.report(lease, command.verdict, payloadBytes(command.verdict))
      report.holdsSlot = command.holdsSlot ?? false
      if (report.holdsSlot) this.uncredited.add(report)
    } else {
      this.remove(lease)
    }
  }

  private advance(lease: Lease, advance: Advance): void {
    const { known, done, calls, drops, interrupts, notes, partial, ending, rules, strict, codeOrder } = advance
    lease.requesting = true
    lease.known = known + (done ? 1 : 0)
    const step = done && this.leases.get(done.handle)
    const result = step && { taskId: step.taskId, lease: step.lease, output: done.output }
    let bytes = 3 * (done?.output.length ?? 0) + (ending ? payloadBytes(ending) : 0)
    for (const { input, ref, name, key = '', repeats = '', mayRepeat = '', location = '', branch } of calls) {
      bytes += 3 * (input.length + ref.length + name.length + key.length + repeats.length + mayRepeat.length)
      bytes += 3 * location.length
      bytes += 32 * (branch?.length ?? 0)
    }
    for (const ref of [...drops, ...interrupts]) bytes += 3 * ref.length
    for (const { ref, reason = '' } of notes) bytes += 3 * (ref.length + reason.length)
    const value = {
      known,
      done: result,
      calls,
      drops,
      interrupts,
      notes,
      partial,
      protocol,
      rules,
      strict,
      codeOrder,
      clockMillis: advance.clockMillis,
      then: ending,
    }
    this.report(lease, { case: 'advance', value }, bytes).done = step
  }

  private accept(task: LeasedTask): void {
    this.credit = Math.max(this.credit - 1, 0)
    this.received++
    this.listed++
    const held = this.hold(task, performance.now())
    held.timeoutMillis = this.timeouts.get(task.type) ?? Infinity
    held.forwardOnly = task.rules === FunctionRules.V0_6
    this.dispatched.set(task.taskId, held)
    this.events.push({ type: 'task', task: taskOf(task, held.handle) })
  }

  private hold(grant: { taskId: string; lease: bigint; responseMillis: bigint }, since: number, caller?: Lease): Lease {
    const { taskId, lease } = grant
    const millis = Number(grant.responseMillis) || Infinity
    const handle = (this.lastHandle = this.claims.offer(this.lastHandle))
    const held = {
      handle,
      taskId,
      lease,
      millis,
      due: since + millis / 3,
      local: caller !== undefined,
      renewing: false,
      released: false,
      confirming: false,
      age: 0,
      since,
      timeoutMillis: Infinity,
      returned: false,
      forwardOnly: caller?.forwardOnly ?? false,
      caller,
      requesting: false,
      known: 0,
      entries: 0,
    }
    this.leases.set(handle, held)
    return held
  }

  private remove(lease: Lease): void {
    this.claims.remove(lease.handle)
    if (!this.leases.delete(lease.handle) || lease.local) return
    this.listed--
    if (this.dispatched.get(lease.taskId) === lease) this.dispatched.delete(lease.taskId)
  }

  private report(lease: Lease, what: Body, bytes: number): Report {
    const call = BigInt(++this.lastCall)
    const report = { call, lease, what, bytes, done: undefined, firstSent: 0, unanswered: 0 }
    this.reports.set(this.lastCall, report)
    this.enqueue(report)
    return report
  }

  private enqueue(report: Report): void {
    if (report.what.case === 'extend') this.renewals.add(report)
    else this.queue.add(report)
  }

  private renew(lease: Lease): Report {
    lease.renewing = true
    return this.report(lease, { case: 'extend', value: {} }, 0)
  }

  private renewDue(): void {
    const now = performance.now()
    for (const lease of this.leases.values()) {
      if (lease.due - renewalCheckMillis > now || lease.renewing || lease.released) continue
      lease.due = now + lease.millis / 3
      this.renew(lease)
    }
    this.flush()
  }

  private answered({ call, error, advance, journal, cancelRequested, dropped }: ReportResult): void {
    const report = this.reports.get(Number(call))
    if (!report) return
    report.unanswered = 0
    const { lease, what } = report
    const { handle } = lease
    const stale = error?.code === 'stale_lease' || error?.code === 'not_found'
    const request = what.case === 'advance' || what.case === 'read'
    if (error && !stale && mustRepeat(error)) return this.repeat(report, Number(error.retryAfterMillis))
    this.reports.delete(Number(call))
    if (request) lease.requesting = false
    if (report.holdsSlot) this.events.push({ type: 'acknowledged' })
    if (what.case === 'extend') {
      lease.renewing = false
      const awaited = lease.awaitedRenewal !== undefined && call >= lease.awaitedRenewal
      if (awaited) lease.awaitedRenewal = undefined
      if (!stale && (awaited || cancelRequested || dropped)) {
        this.events.push({ type: 'renewed', handle, cancelRequested, dropped })
      }
      if (!stale || lease.released) return
      lease.due = Infinity
      this.take(lease) // A blocked main thread would start the step before it sees the event.
      this.events.push({ type: 'lost', handle })
    } else if (!request) {
      this.concluded(report, error, stale)
    } else if (error) {
      this.events.push({ type: 'rejected', handle, stale, code: error.code, message: fromDetail(error).message })
    } else if (advance) {
      this.advanced(report, advance)
    } else {
      const { entries = 0, calls = [], next = 0, caller, rules, beganMillis, codeOrder, fieldOrigins } = journal ?? {}
      const page = { entries, calls, next, caller, rules, beganMillis, codeOrder, fieldOrigins }
      this.events.push({ type: 'page', handle, page })
    }
  }

  private advanced(report: Report, { calls, entries, released }: AdvanceResult): void {
    if (report.done) this.remove(report.done)
    report.lease.entries = Math.max(report.lease.entries, entries)
    const sent = report.what.case === 'advance' ? report.what.value.calls : undefined
    const receipts = calls.map((receipt, index): Receipt => {
      const { id, taskId, lease, idempotencyKey, traceparent, warning } = receipt
      if (warning) this.events.push({ type: 'callWarning', message: warning })
      if (!taskId) return { id }
      const held = this.hold(receipt, report.firstSent, report.lease)
      held.timeoutMillis = this.timeouts.get(sent?.[index]?.name ?? '') ?? Infinity
      const { handle, millis } = held
      const age = performance.now() - report.firstSent
      if (age >= Math.min(millis, report.lease.millis)) this.events.push({ type: 'late', handle })
      return { id, local: { handle, taskId, lease, idempotencyKey, traceparent } }
    })
    this.events.push({ type: 'advanced', handle: report.lease.handle, entries, released, receipts })
    if (released) this.remove(report.lease) // A blocked main thread would leave it listed, and therefore overdue.
  }

  /** Handles the response to a verdict. */
  private concluded({ lease, what }: Report, error: ErrorDetail | undefined, stale: boolean): void {
    if (error && what.case === 'complete') {
      this.events.push({
        type: 'warning',
        message: `the result of task ${lease.taskId} was rejected: ${error.message}`,
      })
      if (!stale && error.code !== 'permission_denied') {
        // Without an acceptable verdict, the task would be dispatched again and again.
        const kind = lease.forwardOnly ? { codeMismatch: true, unusableResult: true } : { terminal: true }
        this.report(lease, { case: 'fail', value: { reason: `output refused: ${error.message}`, ...kind } }, 0)
        return
      }
    }
    this.remove(lease)
  }

  /** Queues a report for a new stream. A large report that was interrupted twice is delayed instead. */
  private resend(report: Report): void {
    if (report.holdsSlot) this.uncredited.add(report)
    if (report.unanswered < 2 || !isLarge(report)) return void this.queue.add(report)
    this.repeat(report, largeReportDelayMillis)
    if (report.warned) return
    report.warned = true
    const message =
      `a large report for task ${report.lease.taskId} was interrupted repeatedly; ` +
      'the connection is unstable, or a proxy limits request bodies (client_max_body_size in nginx)'
    this.events.push({ type: 'warning', message })
  }

  /** Sends a report again after a delay. Its lease makes that safe. */
  private repeat(report: Report, atLeast: number): void {
    const { streams } = this
    report.backoff ??= new Backoff(20, 1000)
    setTimeout(() => {
      if (streams !== this.streams) return // A new stream has sent it already.
      this.enqueue(report)
      this.flush()
    }, report.backoff.next(atLeast))
  }

  private spareCredit(): number {
    if (this.leaving || this.loop.blockedMillis) return 0
    const free = this.capacity - this.received - this.uncredited.size
    return Math.max(Math.min(free, maxBatch - this.listed) - this.credit, 0)
  }

  private readonly flush = (): void => {
    if (this.events.length > 0) {
      this.post(this.events)
      this.events = []
    }
    // Reports are encoded only as fast as the link takes them. Encoding all at once would keep the stream silent.
    while (this.stream && this.hasMessage() && !this.stream.congested(this.flush)) {
      const reports = this.takeBatch()
      const credit = this.spareCredit()
      this.credit += credit
      this.stream.send({ credit, reports, heartbeat: this.takeHeartbeat() })
    }
    if (this.leaving && this.leases.size + this.credit === 0) this.drain.abort()
  }

  private hasMessage(): boolean {
    const reports = this.queue.size + this.renewals.size
    return reports > 0 || this.heartbeatDue || this.spareCredit() * creditFraction > this.credit
  }

  private takeHeartbeat() {
    if (!this.heartbeatDue) return undefined
    this.heartbeatDue = false
    const leases = Array.from(this.leases.values(), ({ lease }) => lease)
    return { received: BigInt(this.responses), leases, blockedMillis: BigInt(this.loop.blockedMillis) }
  }

  private takeBatch(): Request['reports'] {
    const batch = []
    const now = performance.now()
    let bytes = 0
    for (const report of [...this.renewals, ...this.queue]) {
      if (batch.length === maxBatch || bytes > batchBytes) break
      if (!this.queue.delete(report)) this.renewals.delete(report)
      bytes += report.bytes
      report.firstSent ||= now
      this.uncredited.delete(report)
      report.unanswered++
      batch.push({ call: report.call, taskId: report.lease.taskId, lease: report.lease.lease, what: report.what })
    }
    return batch
  }
}

function taskOf(task: LeasedTask, handle: number): Task {
  return {
    handle,
    taskId: task.taskId,
    executionId: task.executionId,
    lease: task.lease,
    type: task.type,
    ref: task.ref,
    retry: task.retry,
    input: task.input,
    idempotencyKey: task.idempotencyKey,
    replay: task.replay,
    step: task.step,
    inline: task.inline,
    rules: task.rules,
    valueSeed: Buffer.from(task.valueSeed).toString('hex'),
    compensatedKey: task.compensatedKey,
    context: task.context,
    checkpoint: task.checkpoint,
    entityState: task.entityState,
    fieldOrigins: task.fieldOrigins || undefined,
    secrets: Object.keys(task.runtimeMetadata).length > 0 ? task.runtimeMetadata : undefined,
    traceparent: task.traceparent || undefined,
    tracestate: task.traceparent ? task.tracestate : undefined,
  }
}

/** Returns an upper bound for the size of the texts in a verdict or an ending. */
function payloadBytes({ value }: Verdict | NonNullable<Advance['ending']>): number {
  let bytes = 0
  for (const field of Object.values(value)) {
    if (typeof field === 'string') bytes += 3 * field.length
    else if (Array.isArray(field)) for (const text of field) bytes += 3 * text.length
  }
  return bytes
}

function isLarge({ bytes, what }: Report): boolean {
  return bytes > largeReportBytes && toBinary(ReportSchema, create(ReportSchema, { what })).length > largeReportBytes
}

function mustRepeat(error: ErrorDetail): boolean {
  // The next stream may have a new token.
  return error.code === 'unauthenticated' || !error.definite || fromDetail(error).temporary
}

function heldLease({ taskId, lease, millis }: Lease, call = 0n) {
  return { call, taskId, lease, responseMillis: BigInt(millis === Infinity ? 0 : millis) }
}
