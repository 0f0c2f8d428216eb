import http2 from 'node:http2'
import type { TlsFiles } from './settings.js'

/** This many timeouts do not change the keepalive timeout, so failover from a dead node stays fast. */
const toleratedTimeouts = 2
/** The default timeout must stay below the default lease. */
const maxDoublings = 2
const resetMillis = 600_000

/** Raises the keepalive timeout of a node whose connections keep timing out, so that a long transfer can finish. */
export class KeepaliveBackoff {
  private timeouts = 0
  private last = -Infinity

  /** Records the timeout of a connection on which the node had responded. */
  timedOut(now = performance.now()): void {
    this.timeouts = now - this.last > resetMillis ? 1 : this.timeouts + 1
    this.last = now
  }

  /** Returns the multiplier for the keepalive timeout. */
  factor(now = performance.now()): number {
    if (now - this.last > resetMillis) return 1
    return 2 ** Math.min(Math.max(this.timeouts - toleratedTimeouts, 0), maxDoublings)
  }
}

/** A connection that carries only pings. It calls responded for each response of the node. */
export class Probe {
  private readonly session: http2.ClientHttp2Session
  private waiting = true

  constructor(
    node: { scheme: string; host: string },
    tls: TlsFiles,
    private readonly responded: () => void,
  ) {
    this.session = http2.connect(`${node.scheme}://${node.host}`, { ...tls })
    this.session.once('remoteSettings', () => this.acknowledged())
    this.session.on('error', () => this.close())
    this.session.unref()
  }

  get closed(): boolean {
    return this.session.closed || this.session.destroyed
  }

  /** Sends a ping, unless the handshake or another ping is in flight. */
  ping(): void {
    if (this.waiting || this.closed) return
    this.waiting = true
    this.session.ping((error) => (error ? this.close() : this.acknowledged()))
  }

  close(): void {
    this.session.destroy()
  }

  private acknowledged(): void {
    this.waiting = false
    this.responded()
  }
}
