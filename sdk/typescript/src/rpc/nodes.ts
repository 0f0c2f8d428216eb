import { Backoff } from './backoff.js'
import { PawlError } from './error.js'
import { KeepaliveBackoff } from './keepalive.js'
import type { Link } from './link.js'
import type { Settings } from './settings.js'

/** Limits the addresses that are learned from responses. */
const maxNodes = 64

/** One address of the cluster. */
export class Node {
  link: Link | undefined
  /** The node has reported the id of the client's cluster. */
  verified = false
  verifying: Promise<void> | undefined
  /** It reported the id of another cluster. */
  foreign = false
  /** The address does not accept HTTP/2. */
  http1 = false
  /** A part of the path uses HTTP/1.1, so bidirectional streams do not work. */
  unaryOnly = false
  /** It has stopped responding without closing its connection. */
  silent = false
  /** The number of consecutive connections on which it never responded. */
  timeouts = 0
  failedAt = 0
  downUntil = 0
  readonly backoff = new Backoff(250, 30_000)
  readonly keepalive = new KeepaliveBackoff()

  constructor(
    readonly scheme: string,
    readonly host: string,
    /** The address comes from the user, and not from a node. */
    readonly given: boolean,
  ) {}

  get up(): boolean {
    return !this.silent && performance.now() >= this.downUntil
  }
}

/** Knows the addresses of the cluster, and selects the one to use. */
export class Nodes {
  readonly all: Node[] = []
  /** The id of the cluster that responded first. */
  cluster = ''
  /** That cluster is a development server. */
  private development = false
  private leader: Node | undefined
  private readonly discovery: boolean
  private readonly hasCredentials: boolean

  constructor(
    settings: Settings,
    private readonly replaced?: () => void,
  ) {
    const tlsFiles = Boolean(settings.caFile || settings.certFile)
    this.hasCredentials = tlsFiles || Boolean(settings.token || settings.tokenFile)
    this.discovery = settings.discovery
    for (const address of settings.address) {
      const [, scheme, host] = /^(?:(https?):\/\/)?([^/@\s]+)\/?$/.exec(address) ?? []
      if (!host || !URL.canParse(`http://${host}`)) {
        throw new TypeError(`address "${address}": want host:port, http://host:port or https://host:port`)
      }
      const secure = tlsFiles || (this.hasCredentials && !isLoopback(host))
      this.all.push(new Node(scheme ?? (secure ? 'https' : 'http'), host, true))
    }
    if (this.all.length === 0) throw new TypeError('no cluster address was given')
  }

  /** Returns the leader, or else a node that has not failed recently, or else the one that failed longest ago. */
  pick(): Node {
    if (this.leader?.up) return this.leader
    const better = (a: Node, b: Node) => ((a.silent === b.silent ? b.failedAt < a.failedAt : a.silent) ? b : a)
    return this.all.find((node) => node.up) ?? this.all.reduce(better)
  }

  responded(node: Node): void {
    node.backoff.reset()
    node.downUntil = 0
    node.silent = false
  }

  failed(node: Node, atLeastMillis = 0): void {
    // All requests on a broken connection fail together, which counts once.
    const now = performance.now()
    if (now >= node.downUntil) node.downUntil = now + node.backoff.next(atLeastMillis)
    node.failedAt = now
    if (this.leader === node) this.leader = undefined
  }

  learnLeader(host: string): void {
    if (host && host !== this.leader?.host) this.leader = this.discover(host) ?? this.leader
  }

  /** Returns the node at an advertised address, unless that address must not be used. */
  discover(host: string): Node | undefined {
    const known = this.all.find((node) => node.host === host)
    const [first] = this.all
    const usable = /^[^/@\s]+:\d+$/.test(host) && !/^(0\.0\.0\.0|\[::\]):/.test(host) && URL.canParse(`http://${host}`)
    if (known || !first || !usable || !this.discovery || this.all.length >= maxNodes) return known
    // Plain text to loopback, such as through a tunnel, does not allow plain text to other hosts.
    const secure = this.hasCredentials && isLoopback(first.host) && !isLoopback(host)
    const node = new Node(secure ? 'https' : first.scheme, host, false)
    this.all.push(node)
    return node
  }

  /** Records the cluster id of a node, and throws if it is the id of another cluster. */
  identify(node: Node, id: string, development: boolean): void {
    // Background probes discard their errors, so a call must be able to select this node and see the new id.
    if (id && this.cluster && id !== this.cluster) node.silent = false
    if (node.given && id) {
      if (!this.cluster) [this.cluster, this.development] = [id, development]
      else if (id !== this.cluster && development && this.development) this.followRestart(id)
    }
    node.foreign = Boolean(id && this.cluster) && id !== this.cluster
    node.verified = !node.foreign
    if (node.verified) return
    this.failed(node)
    const text = `${node.host} belongs to cluster ${id}, but this client is connected to cluster ${this.cluster}`
    if (this.all.some((other) => !other.foreign && (other.given || other.up))) throw new PawlError('unreachable', text)
    throw new PawlError('wrong_cluster', `${text}; if the cluster was replaced or restored, restart this program`)
  }

  /** Handles a new development server. It always throws, because that server has refused the current request. */
  private followRestart(id: string): never {
    const text = 'the development server has restarted with new data'
    if (!this.replaced) throw new PawlError('cluster_replaced', text)
    this.cluster = id
    this.leader = undefined
    for (const node of this.all.splice(0)) {
      if (node.given) this.all.push(node)
      else node.link?.close()
    }
    this.replaced()
    throw new PawlError('unreachable', text)
  }
}

function isLoopback(host: string): boolean {
  return /^(localhost|127(\.\d+){3}|\[::1\])(:\d+)?$/i.test(host)
}
