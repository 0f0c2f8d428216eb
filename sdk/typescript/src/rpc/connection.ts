import { randomUUID } from 'node:crypto'
import { create, fromBinary, toBinary } from '@bufbuild/protobuf'
import type { DescMessage, DescMethod, MessageInitShape, MessageShape } from '@bufbuild/protobuf'
import { MethodOptions_IdempotencyLevel as Idempotency } from '@bufbuild/protobuf/wkt'
import { messageOf } from '../errors.js'
import { ClusterService } from '../gen/cluster_pb.js'
import { ErrorDetailSchema, type GoElsewhere } from '../gen/common_pb.js'
import { currentTrace } from '../tracing.js'
import { Backoff, pause } from './backoff.js'
import { encodeMessage } from './encoder.js'
import { fromDownload, fromResponse, fromWire, PawlError, type WireError } from './error.js'
import { requireFeature } from './features.js'
import { frame, FrameReader } from './frames.js'
import { type Headers, Http1Link, Http2Link, type Receiver, type Sender } from './link.js'
import { isCustomNamespace, isScoped } from './namespace.js'
import { type Node, Nodes } from './nodes.js'
import { Credentials, type Settings } from './settings.js'

/** Limits the retries of a call. The cluster remembers a request id for ten minutes. */
const maxCallMillis = 300_000
const tryMillis = 10_000
const longTryMillis = 65_000
const statusMillis = 15_000
/** A proxy answers pings itself, so only missing response headers show that the node behind it has died. */
const headerMillis = 10_000
/** Exceeds the pause between two attempts of a worker, so that its next attempt uses another address. */
const avoidMillis = 4000
const maxTimerMillis = 2 ** 31 - 1
const leastBytesPerMilli = 64
const sendBufferBytes = 1 << 20
/** An outage is logged after this time, and then at the second interval. */
const firstWarningMillis = 2000
const warningMillis = 30_000
/** These streams can take long to produce their first message, so their response headers have no timeout. */
const slowStreams = new Set(['Backup', 'Export'])
/** These requests send the caller's trace context. */
const traced = new Set(['StartExecutionRequest', 'StartAndWaitRequest', 'SignalExecutionRequest', 'PublishRequest'])

/** Options of every request to the cluster. */
export interface CallOptions {
  /** Stops the call and its retries. The call then rejects with the signal's reason; a write may still be applied. */
  signal?: AbortSignal | undefined
}

export type Method<I extends DescMessage, O extends DescMessage> = DescMethod & { input: I; output: O }

/** One stream to one node. Its owner opens another one when it ends. */
export interface Stream<I extends DescMessage> {
  send(message: MessageInitShape<I>): void
  /** Reports whether the send buffer is full. If it is, writable is called once it has space again. */
  congested(writable: () => void): boolean
  /** Closes the sending side. The node then answers the remaining requests and ends the stream. */
  end(): void
  abort(): void
  /** Stops or resumes reading. */
  hold(held: boolean): void
  /** Resolves when the stream has ended, with its error if it has one. */
  readonly ended: Promise<PawlError | undefined>
}

/** Sends calls to the cluster. It follows the leader, and retries on other nodes without repeating a write. */
export class Connection {
  readonly credentials: Credentials
  /** The optional features that the cluster is known to support. */
  features: readonly string[] = []
  /** The namespace that the cluster has confirmed. It stays empty if none is selected and the cluster has only one. */
  reportedNamespace = ''
  private readonly nodes: Nodes
  /** The open requests, including those on draining connections. */
  private readonly senders = new Set<Sender>()
  private closed = false
  private warnedAt = -Infinity

  constructor(
    readonly settings: Settings,
    private readonly warn: (message: string) => void,
    /** Whether to continue with a restarted development server. Otherwise calls fail with cluster_replaced. */
    followsRestarts = false,
  ) {
    const replaced = () => {
      this.features = []
      warn('the development server has restarted with new data; earlier executions no longer exist')
    }
    this.nodes = new Nodes(settings, followsRestarts ? replaced : undefined)
    this.credentials = new Credentials(settings, warn)
  }

  /** The id of the only cluster that accepts this connection's requests. The first response sets it. */
  get cluster(): string {
    return this.nodes.cluster
  }

  set cluster(id: string) {
    if (id !== this.nodes.cluster) this.features = []
    this.nodes.cluster = id
  }

  /** Makes a unary call. It retries until the cluster responds, for at most five minutes. */
  async call<I extends DescMessage, O extends DescMessage>(
    method: Method<I, O>,
    init: MessageInitShape<I>,
    { signal }: CallOptions = {},
  ): Promise<MessageShape<O>> {
    const { body, reads, repeatable, limit } = prepare(method, init)
    const trace = traced.has(method.input.name) ? currentTrace() : undefined
    const send = (node: Node) => this.exchange(node, method, body, limit, signal, trace)
    const dryRun = 'dryRun' in init && init.dryRun === true
    return (await this.retry(method, send, { reads: reads || dryRun, repeatable, signal })).message
  }

  /** Returns the JSON body of a GET request. It retries like call, and its timeout restarts whenever data arrives. */
  download(path: string, { signal }: CallOptions = {}): Promise<Buffer> {
    const send = async (node: Node) => {
      signal?.throwIfAborted()
      const chunks: Buffer[] = []
      const { sender, done, timeOut } = this.request(node, path, 'application/json', (chunk) => {
        chunks.push(chunk)
        timer.refresh()
      })
      const timer = setTimeout(() => timeOut('timed out'), longTryMillis)
      const abort = () => sender.abort(new PawlError('canceled', 'the call was aborted', false))
      signal?.addEventListener('abort', abort)
      try {
        sender.end()
        if (String((await done)['content-type']).startsWith('application/json')) return Buffer.concat(chunks)
        throw new PawlError('unimplemented', `${node.host} does not serve ${path}; upgrade the servers`)
      } finally {
        clearTimeout(timer)
        signal?.removeEventListener('abort', abort)
      }
    }
    return this.retry(path, send, { reads: true, repeatable: true, signal })
  }

  private async retry<T>(
    target: DescMethod | string,
    send: (node: Node) => Promise<T>,
    { reads, repeatable, signal }: CallOptions & { reads: boolean; repeatable: boolean },
  ): Promise<T> {
    const backoff = new Backoff(5, 1000)
    const began = performance.now()
    for (let unknown = false, renewed = false; ;) {
      const authorization = this.credentials.authorization()
      try {
        const node = await this.pickFor(target, signal)
        const response = await send(node)
        this.nodes.responded(node)
        return response
      } catch (error) {
        signal?.throwIfAborted()
        if (!(error instanceof PawlError)) throw error
        unknown ||= !error.definite && !reads
        const expired = performance.now() - began > maxCallMillis
        if (error.code === 'unauthenticated' && !renewed && this.renewed(authorization)) {
          renewed = true
        } else if (error.temporary && (repeatable || !unknown) && !expired) {
          this.noteOutage(began, error)
          await pause(backoff.next(error.code === 'overloaded' ? error.retryAfterMillis : 0), signal)
        } else {
          // Only a response of the state machine also settles the outcome of earlier tries.
          const unsettled =
            /^(unauthenticated|permission_denied|wrong_cluster|tls|tls_required|closed|no_namespace|namespaces_unsupported)$/
          error.definite = error.temporary || unsettled.test(error.code) ? !unknown : error.definite || reads
          throw error
        }
      }
    }
  }

  /** Opens a stream. It throws no_streams for a bidirectional stream if the path does not support HTTP/2. */
  async open<I extends DescMessage, O extends DescMessage>(
    method: Method<I, O>,
    receive: (message: MessageShape<O>) => void,
    signal?: AbortSignal,
    decode = (bytes: Uint8Array) => fromBinary<O>(method.output, bytes),
  ): Promise<Stream<I>> {
    const node = await this.pickFor(method, signal)
    if (method.methodKind === 'bidi_streaming' && (node.unaryOnly || node.http1)) {
      if (method.name === 'Work') {
        node.verified = false // Reset connections can cause a downgrade, so the next attempt tries HTTP/2 again.
        this.nodes.failed(node, avoidMillis)
      }
      throw new PawlError(
        'no_streams',
        `a worker needs HTTP/2 from end to end, but the path to ${node.host} uses HTTP/1.1; ` +
          'use "listen … ssl http2" with grpc_pass in nginx, use an h2c:// server URL in Traefik, or connect to the nodes directly',
      )
    }
    let result: PawlError | undefined = new PawlError('unreachable', `${node.host}: the stream was cut off`, false)
    const reader = new FrameReader((bytes, last) => {
      if (last) {
        const { error } = JSON.parse(bytes.toString()) as { error?: WireError }
        result = error && fromWire(error)
        return
      }
      const message = decode(bytes)
      const { goElsewhere } = message as { goElsewhere?: GoElsewhere }
      if (goElsewhere) {
        this.nodes.learnLeader(goElsewhere.leaderAddress)
        this.nodes.failed(node)
      }
      receive(message)
    })
    const { sender, done, responded, timeOut } = this.request(node, method, 'application/connect+proto', (chunk) =>
      reader.push(chunk),
    )
    const limit = Math.min(Math.max(headerMillis, this.settings.keepaliveMillis), maxTimerMillis)
    const checkHeaders = () => responded() || timeOut(`no response headers within ${limit / 1000} seconds`)
    const timer = slowStreams.has(method.name) ? undefined : setTimeout(checkHeaders, limit)
    let buffered = 0
    let waiter: (() => void) | undefined
    const written = (bytes: number) => {
      buffered -= bytes
      if (!waiter || buffered > sendBufferBytes) return
      setImmediate(waiter)
      waiter = undefined
    }
    return {
      send: (message) => {
        const { input, methodKind } = method
        if (methodKind !== 'bidi_streaming') return sender.end(frame(toBinary(input, create<I>(input, message))))
        const bytes = frame(encodeMessage<I>(input, message))
        buffered += bytes.length
        sender.write(bytes, () => written(bytes.length))
      },
      congested: (writable) => {
        if (buffered > sendBufferBytes) waiter = writable
        return buffered > sendBufferBytes
      },
      end: () => sender.end(),
      abort: () => sender.abort(new PawlError('canceled', 'the stream was closed', false)),
      hold: (held) => sender.hold(held),
      ended: done
        .finally(() => clearTimeout(timer))
        .then(
          () => result && this.note(node, result),
          (error: PawlError) => error,
        ),
    }
  }

  /** Reloads the credentials, and reports whether they differ from those that the cluster refused. */
  renewed(refused: string): boolean {
    this.credentials.reload()
    return this.credentials.authorization() !== refused
  }

  /** Logs an outage that has lasted for some time. */
  noteOutage(since: number, error: PawlError): void {
    if (error.code === 'canceled') return // The client has closed the stream itself.
    const now = performance.now()
    if (now - since < firstWarningMillis || now - this.warnedAt < warningMillis) return
    this.warnedAt = now
    const problem = error.code === 'conflict' ? 'the cluster refuses the request' : 'the cluster is unavailable'
    this.warn(`${problem}; retrying: ${error.message}`)
  }

  /** Closes all connections. Open and later calls fail. */
  close(): void {
    this.closed = true
    for (const node of this.nodes.all) node.link?.close()
    for (const sender of this.senders) sender.abort(new PawlError('unreachable', 'the connection was closed', false))
  }

  private needsConfirmation(target: DescMethod | string): boolean {
    return isCustomNamespace(this.settings.namespace) && !this.features.includes('namespaces') && isScoped(target)
  }

  /** Like pick, but throws if the cluster would ignore the namespace of the request. */
  private pickFor(target: DescMethod | string, signal: AbortSignal | undefined): Promise<Node> {
    return this.needsConfirmation(target) ? this.confirmNamespace(signal) : this.pick(signal)
  }

  private async confirmNamespace(signal: AbortSignal | undefined): Promise<Node> {
    await this.pick(signal) // During an outage, this fails without a retry, so the caller's own limits apply.
    try {
      await requireFeature(this, 'namespaces', { signal })
    } catch (error) {
      if (!(error instanceof PawlError) || error.code !== 'unimplemented') throw error
      const advice = `namespace "${this.settings.namespace}" needs Pawl 0.6.0 or later on every server`
      const unsupported = new PawlError('namespaces_unsupported', `the cluster does not support namespaces; ${advice}`)
      throw Object.assign(unsupported, { fromProxy: error.fromProxy })
    }
    return this.pick(signal)
  }

  /** Returns a node of the client's cluster. Its errors are definite, because the request has not been sent. */
  private async pick(signal: AbortSignal | undefined): Promise<Node> {
    signal?.throwIfAborted()
    if (this.closed) throw new PawlError('closed', 'the client is closed')
    const node = this.nodes.pick()
    for (const other of this.nodes.all) {
      // A silent node delays each call by seconds, so it gets none until it has answered a probe.
      if (other.silent && other !== node && performance.now() >= other.downUntil) this.verify(other).catch(() => {})
    }
    if (!node.verified) await abortable(this.verify(node), signal)
    return node
  }

  private verify(node: Node): Promise<void> {
    node.verifying ??= this.status(node)
      .catch((error: PawlError) => {
        this.nodes.failed(node)
        const untried = this.nodes.all.some((other) => other.verified || other.failedAt === 0)
        const elsewhere = !/^(wrong_cluster|cluster_replaced)$/.test(error.code) && (!node.given || untried)
        const { code, message, cause, fromProxy } = error
        throw Object.assign(new PawlError(elsewhere ? 'unreachable' : code, message, true, { cause }), { fromProxy })
      })
      .finally(() => (node.verifying = undefined))
    return node.verifying
  }

  /** Finds out the node's cluster, its peers and the HTTP version of the path. */
  private async status(node: Node): Promise<void> {
    const ask = (http1: boolean) => {
      if (http1 !== node.http1) {
        node.link?.close()
        node.link = undefined
        node.http1 = http1
      }
      return this.exchange(node, ClusterService.method.status, new Uint8Array(), statusMillis)
    }
    const { message, headers } = await ask(false).catch(async (error: PawlError) => {
      const refused = (error.cause as NodeJS.ErrnoException | undefined)?.syscall === 'connect'
      if (error.code !== 'unreachable' || refused || node.silent) throw error
      await ask(true).catch((other: PawlError) => Promise.reject(other.temporary ? error : other))
      // A node that has just restarted also fails once, and must not be downgraded.
      return ask(false).catch(() => ask(true))
    })
    node.unaryOnly = node.http1 || 'pawl-protocol' in headers
    this.nodes.identify(node, message.clusterId, isDevelopment(headers))
    this.nodes.responded(node)
    for (const member of message.members) this.nodes.discover(member.clientAddress)
  }

  /** Sends a unary request to one node, once. */
  private async exchange<I extends DescMessage, O extends DescMessage>(
    node: Node,
    method: Method<I, O>,
    body: Uint8Array,
    limit: number,
    signal?: AbortSignal,
    trace?: Record<string, string>,
  ): Promise<{ message: MessageShape<O>; headers: Headers }> {
    signal?.throwIfAborted()
    const chunks: Buffer[] = []
    const { sender, done, timeOut } = this.request(
      node,
      method,
      'application/proto',
      (chunk) => chunks.push(chunk),
      trace,
    )
    const abort = () => sender.abort(new PawlError('canceled', 'the call was aborted', false))
    const timer = setTimeout(() => timeOut('timed out'), limit)
    signal?.addEventListener('abort', abort)
    try {
      sender.end(body)
      const headers = await done
      return { headers, message: fromBinary<O>(method.output, Buffer.concat(chunks)) }
    } catch (error) {
      throw error instanceof PawlError ? error : invalidResponse(node, error)
    } finally {
      clearTimeout(timer)
      signal?.removeEventListener('abort', abort)
    }
  }

  /** Starts an RPC, or a GET request for a path. done resolves with the response headers after the last data. */
  private request(
    node: Node,
    target: DescMethod | string,
    contentType: string,
    data: (chunk: Buffer) => void,
    extra?: Record<string, string>,
  ) {
    const headers: Record<string, string> = { 'content-type': contentType, 'connect-protocol-version': '1', ...extra }
    const authorization = this.credentials.authorization()
    if (authorization) headers.authorization = authorization
    if (this.nodes.cluster) headers['pawl-cluster'] = this.nodes.cluster
    if (this.settings.namespace) headers['pawl-namespace'] = this.settings.namespace
    else headers['pawl-namespace-aware'] = 'true'
    if (this.closed) throw new PawlError('closed', 'the client is closed')
    // The connection may have adopted another cluster since pickFor.
    if (this.needsConfirmation(target)) throw new PawlError('unreachable', 'the development server has restarted')
    if (!node.link?.usable) {
      const tls = () => this.credentials.tls()
      node.link = node.http1 ? new Http1Link(node, tls) : new Http2Link(node, tls(), this.settings.keepaliveMillis)
    }
    const link = node.link
    const toError = typeof target === 'string' ? fromDownload : fromResponse
    let status = 0
    let sender!: Sender
    const done = new Promise<Headers>((resolve, reject) => {
      let received: Headers = {}
      const page: Buffer[] = []
      const guarded = (action: () => void) => {
        try {
          action()
        } catch (error) {
          sender.abort(error instanceof PawlError ? error : invalidResponse(node, error))
        }
      }
      const pageError = () => {
        const body = Buffer.concat(page)
        const fromProxy = !('pawl-cluster' in received) && !body.includes(ErrorDetailSchema.typeName)
        return Object.assign(toError(node.host, status, body), { fromProxy })
      }
      const receiver: Receiver = {
        response: (code, response) => {
          status = code
          received = response
          guarded(() => this.readHeaders(node, response))
        },
        data: (chunk) => (status === 200 ? guarded(() => data(chunk)) : page.push(chunk)),
        end: (error) => {
          this.senders.delete(sender)
          if (!error && status === 200) resolve(received)
          else reject(this.note(node, error ?? pageError()))
        },
      }
      sender =
        typeof target === 'string'
          ? link.request(target, headers, receiver, 'GET')
          : link.request(`/${target.parent.typeName}/${target.name}`, headers, receiver)
      this.senders.add(sender)
    })
    const timeOut = (problem: string) => {
      link.drain()
      sender.abort(new PawlError('unreachable', `${node.host}: ${problem}`, false))
    }
    return { sender, done, timeOut, responded: () => status !== 0 }
  }

  private readHeaders(node: Node, headers: Headers): void {
    const { 'pawl-cluster': cluster, 'pawl-leader': leader, 'pawl-namespace': namespace } = headers
    if (typeof namespace === 'string') this.reportedNamespace = namespace
    if (typeof cluster === 'string') this.nodes.identify(node, cluster, isDevelopment(headers))
    if (typeof leader === 'string') this.nodes.learnLeader(leader)
  }

  /** Records the consequences of an error for the selection of nodes. */
  private note(node: Node, error: PawlError): PawlError {
    this.nodes.learnLeader(error.leaderAddress)
    const unusable = /^(draining|unavailable|not_leader|no_leader|unreachable|tls|tls_required|foreign)$/
    if (error.fromProxy || unusable.test(error.code)) this.nodes.failed(node)
    // After a first response, a failed handshake is temporary, because certificates are replaced at run time.
    return error.code === 'tls' && node.verified ? new PawlError('unreachable', error.message) : error
  }
}

/** Encodes a request with a request id, and determines how it may be retried. */
function prepare<I extends DescMessage>(method: Method<I, DescMessage>, init: MessageInitShape<I>) {
  const fields: Record<string, unknown> = { ...init }
  const id = method.name === 'Publish' ? 'messageId' : 'requestId'
  const hasId = id in method.input.field
  if (hasId) fields[id] ||= randomUUID()
  let body: Uint8Array
  try {
    body = toBinary(method.input, create<I>(method.input, fields as MessageInitShape<I>))
  } catch (cause) {
    throw new PawlError('malformed', messageOf(cause), true, { cause })
  }
  const reads = method.idempotency === Idempotency.NO_SIDE_EFFECTS
  const slow = 'timeoutMillis' in method.input.field || method.name === 'Erase' || method.name === 'DeleteTree'
  const limit = (slow ? longTryMillis : tryMillis) + body.length / leastBytesPerMilli
  return { body, reads, limit, repeatable: reads || hasId || method.idempotency === Idempotency.IDEMPOTENT }
}

function isDevelopment(headers: Headers): boolean {
  return headers['pawl-development'] === 'true'
}

function invalidResponse(node: Node, cause: unknown): PawlError {
  return new PawlError('unreachable', `${node.host}: invalid response: ${messageOf(cause)}`, false, { cause })
}

function abortable(promise: Promise<void>, signal: AbortSignal | undefined): Promise<void> {
  if (!signal) return promise
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal.reason)
    signal.addEventListener('abort', abort)
    void promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort))
  })
}
