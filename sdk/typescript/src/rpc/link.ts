import http from 'node:http'
import http2 from 'node:http2'
import https from 'node:https'
import type { Readable, Writable } from 'node:stream'
import { fromNetwork, type PawlError } from './error.js'
import { Probe } from './keepalive.js'
import type { Node } from './nodes.js'
import { defaultKeepaliveMillis, type TlsFiles } from './settings.js'

// Silence is counted in ticks and not in elapsed time, so that a blocked event loop does not look like a dead node.
const tickMillis = 200
/** A ping is sent after this fraction of the keepalive timeout. */
const pingFraction = 1 / 4
/** On a slow network, the response to a ping waits behind the data that was sent before it. */
const leastBytesPerTick = 13_000
const idleMillis = 60_000
const windowBytes = 4 << 20
/** A blocked write must end within ten minutes. That is enough for a full window at the lowest rate that a node accepts. */
const maxBlockedTicks = 600_000 / tickMillis

export type Headers = Record<string, string | string[] | undefined>

/** Receives the events of one HTTP request. end is called exactly once. */
export interface Receiver {
  response(status: number, headers: Headers): void
  data(chunk: Buffer): void
  end(error?: PawlError): void
}

/** The sending side of one HTTP request. */
export interface Sender {
  /** Calls written when the chunk has left the send buffer of this process. */
  write(chunk: Uint8Array, written?: () => void): void
  end(chunk?: Uint8Array): void
  /** Ends the request, and passes the error to its receiver. */
  abort(error: PawlError): void
  /** Stops or resumes reading the response. */
  hold(held: boolean): void
}

/** The connection to one node. It keeps the process alive only while a request is open. */
export interface Link {
  readonly usable: boolean
  request(path: string, headers: Record<string, string>, receiver: Receiver, method?: 'GET' | 'POST'): Sender
  /** Keeps new requests off a connection that may be dead. Open requests continue. */
  drain(): void
  close(): void
}

export class Http2Link implements Link {
  private readonly session: http2.ClientHttp2Session
  private readonly senders = new Map<Sender, Writable>()
  private readonly timer = setInterval(() => this.tick(), tickMillis).unref()
  private readonly ticksUntilDead: number
  private failed = false
  private draining = false
  private connected = false
  private responded = false
  private quietTicks = 0
  private idleTicks = 0
  private sentBytes = 0
  private bytesRead = 0
  private pinging = false
  private blockedTicks = 0
  private probe: Probe | undefined

  constructor(
    private readonly node: Node,
    private readonly tls: TlsFiles,
    private readonly keepaliveMillis: number,
  ) {
    // The first tick can follow a response immediately, so it does not count.
    this.ticksUntilDead = Math.ceil((keepaliveMillis || defaultKeepaliveMillis) / tickMillis) + 1
    const options = { ...tls, maxSessionMemory: 256, settings: { initialWindowSize: windowBytes } }
    this.session = http2.connect(`${node.scheme}://${node.host}`, options)
    this.session.on('connect', () => {
      this.connected = true
      if (!this.session.destroyed) this.session.setLocalWindowSize(4 * windowBytes)
    })
    this.session.on('remoteSettings', () => this.heard())
    this.session.on('error', (error: Error) => this.fail(error))
    this.session.on('close', () => this.fail(new Error('the connection was closed')))
  }

  get usable(): boolean {
    // Node marks a session as closed when it receives a GOAWAY, and lets the open streams finish.
    return !this.draining && !this.session.closed && !this.session.destroyed
  }

  request(path: string, headers: Record<string, string>, receiver: Receiver, method = 'POST'): Sender {
    const stream = this.session.request({ ':method': method, ':path': path, ...headers })
    const finish = (error?: PawlError) => {
      if (!this.senders.delete(sender)) return
      if (this.senders.size === 0) this.session.unref()
      if (error || !stream.writableEnded) stream.close(http2.constants.NGHTTP2_CANCEL)
      receiver.end(error)
    }
    const sender = createSender(
      stream,
      () => stream,
      finish,
      (bytes) => (this.sentBytes += bytes),
    )
    if (this.senders.set(sender, stream).size === 1) this.session.ref()
    const broken = (error: Error) => {
      // The server has not processed a refused stream, such as one that was sent just before a GOAWAY arrived.
      const refused =
        stream.rstCode === http2.constants.NGHTTP2_REFUSED_STREAM &&
        (error as NodeJS.ErrnoException).code === 'ERR_HTTP2_STREAM_ERROR'
      finish(fromNetwork(this.node.host, error, this.connected && !refused))
    }
    let complete = false
    // Deno emits the data of a network read before the response headers of that read.
    const early: Buffer[] = []
    const deliver = (chunk: Buffer) => this.senders.has(sender) && receiver.data(chunk)
    stream.on('response', (response) => {
      this.heard()
      complete = true
      receiver.response(Number(response[':status']), response)
      early.splice(0).forEach(deliver)
    })
    stream.on('data', (chunk: Buffer) => {
      this.heard()
      if (complete) deliver(chunk)
      else early.push(chunk)
    })
    // Node also emits "end" for a stream that was cut off.
    stream.on('end', () => complete && !stream.rstCode && !this.session.destroyed && finish())
    stream.on('error', broken)
    stream.on('close', () => this.senders.has(sender) && broken(new Error('the connection was closed')))
    return sender
  }

  drain(): void {
    this.draining = true
  }

  close(): void {
    this.fail(new Error('the connection was closed'))
  }

  private heard(): void {
    this.quietTicks = this.blockedTicks = 0
    if (!this.responded) this.node.timeouts = 0
    this.responded = true
    this.sentBytes = 0
  }

  private tick(): void {
    this.probeWhileBlocked()
    if (this.senders.size === 0) {
      this.quietTicks = 0
      if (!this.usable || ++this.idleTicks * tickMillis > idleMillis) this.close()
      return
    }
    this.idleTicks = 0
    if (this.keepaliveMillis === 0 && this.responded) return // Without pings, only the handshake has a timeout.
    // During a long upload, the only signs of life are window updates, for which Node has no event.
    const bytesRead = this.responded && !this.session.destroyed ? this.session.socket.bytesRead : 0
    if (bytesRead > this.bytesRead) this.heard()
    this.bytesRead = bytesRead
    // A node that has never responded may be far away, so each new connection waits longer.
    const factor = Math.max(2 ** Math.min(this.node.timeouts, 3), this.node.keepalive.factor())
    const limit = this.ticksUntilDead * factor + this.sentBytes / leastBytesPerTick
    if (++this.quietTicks >= limit) {
      this.node.silent = true
      if (this.responded) this.node.keepalive.timedOut()
      else this.node.timeouts++
      this.fail(new Error(`no response for ${(this.quietTicks * tickMillis) / 1000} seconds`))
    } else if (this.keepaliveMillis > 0 && this.quietTicks >= this.ticksUntilDead * pingFraction) {
      this.ping()
    }
  }

  /**
   * While a write waits for space in the kernel's send buffer, pings wait behind it, and older versions of Node.js stop
   * reading. During a slow upload, a healthy node therefore looks silent. Pings on a second connection distinguish it
   * from a dead node.
   */
  private probeWhileBlocked(): void {
    const quiet = this.responded && this.quietTicks > 0
    if (!quiet && !this.probe) return
    const blocked = [...this.senders.values()].some((stream) => stream.writableLength > 0)
    if (blocked && ++this.blockedTicks <= maxBlockedTicks && !this.probe?.closed) {
      this.probe ??= new Probe(this.node, this.tls, () => (this.quietTicks = 0))
      this.probe.ping()
    } else {
      this.probe?.close()
      this.probe = undefined
    }
  }

  private ping(): void {
    if (!this.connected || this.pinging || this.session.destroyed) return
    this.pinging = true
    const acknowledged = (error: Error | null) => {
      this.pinging = false
      if (!error) this.heard()
    }
    // Node refuses to send a PING after a GOAWAY. The server must also acknowledge an empty SETTINGS frame.
    if (this.session.closed) this.session.settings({}, acknowledged)
    else this.session.ping(acknowledged)
  }

  private fail(error: Error): void {
    if (this.failed) return
    this.failed = true
    clearInterval(this.timer)
    this.probe?.close()
    this.session.destroy()
    for (const sender of this.senders.keys()) sender.abort(fromNetwork(this.node.host, error, this.connected))
  }
}

/** The link to a proxy without HTTP/2. It has no pings, so only the timeout of a call detects a dead node. */
export class Http1Link implements Link {
  readonly usable = true
  private readonly client: typeof http | typeof https
  private readonly agent: http.Agent

  constructor(
    private readonly node: Node,
    private readonly tls: () => TlsFiles,
  ) {
    this.client = node.scheme === 'https' ? https : http
    this.agent = new this.client.Agent({ keepAlive: true })
  }

  request(path: string, headers: Record<string, string>, receiver: Receiver, method = 'POST'): Sender {
    const { scheme, host } = this.node
    const options = { method, headers, agent: this.agent, ...(scheme === 'https' && this.tls()) }
    const request = this.client.request(`${scheme}://${host}${path}`, options)
    let open = true
    let body: Readable | undefined
    const finish = (error?: PawlError) => {
      if (!open) return
      open = false
      if (error) request.destroy()
      receiver.end(error)
    }
    const broken = (error: NodeJS.ErrnoException) => finish(fromNetwork(host, error, error.syscall !== 'connect'))
    request.on('error', broken)
    request.on('response', (response) => {
      body = response
      receiver.response(response.statusCode ?? 0, response.headers)
      response.on('data', (chunk: Buffer) => open && receiver.data(chunk))
      response.on('end', () => finish())
      response.on('error', broken)
    })
    return createSender(request, () => body, finish)
  }

  drain(): void {
    // An aborted request destroys its own socket, so no other request can use that socket.
  }

  close(): void {
    this.agent.destroy()
  }
}

function createSender(
  body: Writable,
  response: () => Readable | undefined,
  abort: (error: PawlError) => void,
  count?: (bytes: number) => void,
): Sender {
  const writable = () => !body.writableEnded && !body.destroyed
  return {
    write(chunk, written) {
      count?.(chunk.length)
      if (writable()) body.write(chunk, written)
    },
    end(chunk) {
      count?.(chunk?.length ?? 0)
      if (writable()) body.end(chunk)
    },
    abort,
    hold: (held) => (held ? response()?.pause() : response()?.resume()),
  }
}
