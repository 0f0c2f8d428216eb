import { readFileSync } from 'node:fs'
import { type Duration, toMillis } from '../duration.js'
import { messageOf } from '../errors.js'
import { resolveNamespace } from './namespace.js'

/** Allows a failover from a frozen node within two seconds. */
export const defaultKeepaliveMillis = 1400

/** Selects the cluster and the credentials. Each default comes from an environment variable. */
export interface ConnectionOptions {
  /** The addresses of the nodes, as a list or separated by commas. Default: PAWL_ADDR, or else 127.0.0.1:8080. */
  address?: string | readonly string[]
  /**
   * The namespace of all requests. Default: PAWL_NAMESPACE. With an empty name, the cluster uses the namespace of the
   * caller's account, or else `default`. Requests fail with the code `no_namespace` if it does not exist, and with
   * `namespaces_unsupported` if the cluster is too old.
   */
  namespace?: string
  /** An access token or a JWT. Default: PAWL_TOKEN. */
  token?: string
  /** A file with the token, which may be replaced at any time. Default: PAWL_TOKEN_FILE. */
  tokenFile?: string
  /** The CAs to trust, in PEM format. Addresses without a scheme then use TLS. Default: PAWL_CA_FILE. */
  caFile?: string
  /** A client certificate in PEM format. Default: PAWL_CLIENT_CERT_FILE. */
  certFile?: string
  /** The key of the client certificate. Default: PAWL_CLIENT_KEY_FILE. */
  keyFile?: string
  /** Also use the addresses that the nodes advertise. Default: PAWL_DISCOVERY, or else true. */
  discovery?: boolean
  /**
   * The time after which a connection that does not answer pings is closed. 0 turns pings off.
   * Default: PAWL_KEEPALIVE_TIMEOUT, or else 1.4 seconds.
   */
  keepaliveTimeout?: Duration
}

/** Connection options with their defaults. They can be passed to another thread. */
export type Settings = Required<Omit<ConnectionOptions, 'keepaliveTimeout'>> & {
  address: string[]
  keepaliveMillis: number
}

export function resolveSettings(options: ConnectionOptions, env = process.env): Settings {
  const address = options.address ?? (env.PAWL_ADDR || '127.0.0.1:8080')
  // Servers read their join token from PAWL_TOKEN too, so other values are ignored.
  const envToken = /^pawl_|\./.test(env.PAWL_TOKEN?.trim() ?? '') ? env.PAWL_TOKEN?.trim() : ''
  const token = options.token ?? (options.tokenFile === undefined ? envToken : '') ?? ''
  const discovery = env.PAWL_DISCOVERY || 'true'
  if (!/^(1|0|t|f|true|false)$/i.test(discovery)) {
    throw new TypeError(`PAWL_DISCOVERY: found "${discovery}", want true or false`)
  }
  return {
    address: (typeof address === 'string' ? address.split(',') : address).map((a) => a.trim()).filter(Boolean),
    namespace: resolveNamespace(options.namespace, env),
    token,
    tokenFile: options.tokenFile ?? (token || options.token === '' ? '' : (env.PAWL_TOKEN_FILE ?? '')),
    caFile: options.caFile ?? env.PAWL_CA_FILE ?? '',
    certFile: options.certFile ?? env.PAWL_CLIENT_CERT_FILE ?? '',
    keyFile: options.keyFile ?? env.PAWL_CLIENT_KEY_FILE ?? '',
    discovery: options.discovery ?? /^[1t]/i.test(discovery),
    keepaliveMillis: keepaliveMillis(options.keepaliveTimeout, env.PAWL_KEEPALIVE_TIMEOUT),
  }
}

function keepaliveMillis(option: Duration | undefined, variable: string | undefined): number {
  if (String(option).startsWith('-')) throw new TypeError(`keepaliveTimeout is ${option}, but must not be negative`)
  if (option !== undefined) return toMillis(option)
  if (!variable) return defaultKeepaliveMillis
  // All SDKs read this variable, so it uses Go's duration syntax, such as 1m30s.
  const parts: string[] = variable.match(/\d+(\.\d+)?(ms|s|m|h)/g) ?? []
  if (variable !== '0' && parts.join('') !== variable) {
    throw new TypeError(
      `PAWL_KEEPALIVE_TIMEOUT: found "${variable}", want a duration such as 30s, or 0 to turn pings off`,
    )
  }
  return parts.reduce((sum, part) => sum + toMillis(part as Duration), 0)
}

export interface TlsFiles {
  ca?: string
  cert?: string
  key?: string
}

/** How long a token is used before its file is read again. */
const reloadMillis = 1000

/** Holds the token and the TLS files, and reloads them so that they can be rotated without a restart. */
export class Credentials {
  private token: string
  private files: TlsFiles
  private loadedAt = performance.now()
  private failing = false

  constructor(
    private readonly settings: Settings,
    private readonly warn: (message: string) => void,
  ) {
    if (!settings.certFile !== !settings.keyFile) {
      throw new TypeError('client certificate: set both the certificate file and the key file')
    }
    this.token = this.readToken()
    this.files = this.readFiles()
  }

  /** Reports whether the identity can change while the process runs. */
  get renewable(): boolean {
    return Boolean(this.settings.tokenFile || this.settings.certFile)
  }

  /** Returns the value of the Authorization header, or an empty string. */
  authorization(): string {
    if (performance.now() - this.loadedAt > reloadMillis) this.reload()
    return this.token && `Bearer ${this.token}`
  }

  tls(): TlsFiles {
    this.reload()
    return this.files
  }

  reload(): void {
    this.loadedAt = performance.now()
    try {
      this.token = this.readToken()
      this.files = this.readFiles()
      this.failing = false
    } catch (error) {
      if (!this.failing) this.warn(`failed to reload credentials; keeping the previous ones: ${messageOf(error)}`)
      this.failing = true
    }
  }

  private readToken(): string {
    const { token, tokenFile } = this.settings
    if (!token && !tokenFile) return ''
    const text = token || readFileSync(tokenFile, 'utf8').trim()
    if (!/^[!-~]{1,32768}$/.test(text)) {
      throw new TypeError(`${token ? 'token' : tokenFile}: the token must be one word of ASCII characters`)
    }
    return text
  }

  private readFiles(): TlsFiles {
    const read = (path: string) => {
      const text = path ? readFileSync(path, 'utf8') : undefined
      if (text?.includes('-----BEGIN') === false) throw new TypeError(`${path} is not a PEM file`)
      return text
    }
    return { ca: read(this.settings.caFile), cert: read(this.settings.certFile), key: read(this.settings.keyFile) }
  }
}
