import { fromBinary } from '@bufbuild/protobuf'
import { type Advice, adviceOf } from '../advice.js'
import { type ErrorDetail, ErrorDetailSchema } from '../gen/common_pb.js'
import { type RepairPlan, repairPlan } from '../repair-plan.js'

/** Includes every code that docs/codes.md marks with "Retry". */
const temporaryCodes = new Set([
  ...['no_leader', 'not_leader', 'overloaded', 'draining', 'unavailable', 'unsearched', 'unreachable'],
  ...['busy', 'unproven', 'unknown_outcome', 'deadline', 'canceled', 'deadline_exceeded'],
])

/** The error of a request to the cluster. */
export class PawlError extends Error {
  override name = 'PawlError'
  /** The name of the invalid request field, if any. */
  field = ''
  /** All problems of an invalid document. */
  problems: { path: string; message: string }[] = []
  /** The execution that the error concerns, such as the one that holds an execution key. */
  executionId = ''
  /** The minimum delay before a retry. */
  retryAfterMillis = 0
  /** The plan of a repair that was rejected only because this plan was not confirmed. */
  plan?: RepairPlan
  /** The CLI commands that the message recommends for a forward-only function or a build, if there are any. */
  declare advice?: Advice[]
  /** @internal */
  leaderAddress = ''
  /** @internal The HTTP response does not identify a Pawl node. */
  fromProxy = false

  constructor(
    /** A stable code, such as not_found, already_exists or unreachable. */
    readonly code: string,
    message: string,
    /** True if the write was not applied and never will be. False if the outcome is unknown. */
    public definite = true,
    options?: { cause?: unknown },
  ) {
    super(message, options)
  }

  /** Reports whether the same request may succeed later. */
  get temporary(): boolean {
    return temporaryCodes.has(this.code)
  }

  /** Reports whether a start was refused because the namespace has reached its quota of open executions. */
  get quotaExceeded(): boolean {
    return this.code === 'exhausted' && this.field === 'max_open'
  }
}

export function fromDetail(detail: ErrorDetail): PawlError {
  const problems = detail.problems.map(({ path, message }) => ({ path, message }))
  const texts = problems.map((p) => (p.path ? `${p.path}: ${p.message}` : p.message))
  const message = [detail.message, ...texts.filter((text) => !detail.message.includes(text))].join('; ')
  const { field, executionId, leaderAddress } = detail
  const retryAfterMillis = Number(detail.retryAfterMillis)
  const error = new PawlError(detail.code, message, detail.definite)
  if (detail.plan) error.plan = repairPlan(detail.plan)
  if (detail.advice.length > 0) error.advice = detail.advice.map(adviceOf)
  return Object.assign(error, { field, executionId, leaderAddress, problems, retryAfterMillis })
}

/** An error in the JSON form of the Connect protocol. */
export interface WireError {
  code?: unknown
  message?: unknown
  details?: { type: string; value: string }[]
}

const refusals = /^(invalid_argument|not_found|permission_denied|unauthenticated|unimplemented|resource_exhausted)$/

export function fromWire({ code, message, details }: WireError): PawlError {
  const detail = details?.find((d) => d.type === ErrorDetailSchema.typeName)
  if (detail) return fromDetail(fromBinary(ErrorDetailSchema, Buffer.from(detail.value, 'base64')))
  return new PawlError(String(code), String(message ?? code), refusals.test(String(code)))
}

/** Converts a response with an error status, which may come from a proxy. */
export function fromResponse(host: string, status: number, body: Buffer): PawlError {
  try {
    const wire = JSON.parse(body.toString()) as WireError
    if (typeof wire.code === 'string') return fromWire(wire)
  } catch {
    // The body is an error page.
  }
  switch (status) {
    case 401:
    case 403:
      return new PawlError(status === 401 ? 'unauthenticated' : 'permission_denied', `${host}: HTTP ${status}`)
    case 404:
      return new PawlError(
        'unimplemented',
        `${host} does not have this call; it is not a Pawl node, or it runs an older version and must be upgraded`,
      )
    case 413:
      return new PawlError(
        'too_large',
        `the proxy at ${host} rejected the request as too large (HTTP 413); raise its limit, which is client_max_body_size in nginx`,
      )
    default:
      return new PawlError('unreachable', `${host}: HTTP ${status}`, false)
  }
}

const downloadCodes: Record<number, string> = {
  400: 'malformed',
  401: 'unauthenticated',
  403: 'permission_denied',
  404: 'not_found',
  500: 'internal',
}

/** Like fromResponse, but for a path that is not an RPC. A node describes its error in plain text. */
export function fromDownload(host: string, status: number, body: Buffer): PawlError {
  const code = downloadCodes[status]
  const text = body.toString().trim()
  const isErrorPage = /^([<{]|404 page not found|$)/.test(text)
  return code && !isErrorPage ? new PawlError(code, text) : fromResponse(host, status, body)
}

const tlsAdvice: [RegExp, string][] = [
  [/ALTNAME/, "the server's certificate is not valid for this address; connect by a name in the certificate"],
  [/CERT_HAS_EXPIRED|CERT_NOT_YET_VALID/, "the server's certificate has expired or is not valid yet; check the clocks"],
  [
    /SELF_SIGNED|UNABLE_TO_(GET|VERIFY)|CERT_SIGNATURE/,
    "the server's certificate is not signed by a trusted CA; set PAWL_CA_FILE to the cluster's current ca.pem",
  ],
  [
    /WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG/,
    'the server does not use TLS; start it with --keys, or write the address with http:// to connect without encryption',
  ],
  [/ALERT_.*(CERTIFICATE|UNKNOWN_CA)/, 'the server refused the client certificate; check PAWL_CLIENT_CERT_FILE'],
]

/** Converts the error of a socket or an HTTP stream. sent reports whether the request may have left. */
export function fromNetwork(host: string, error: Error, sent: boolean): PawlError {
  const cause = (error.cause instanceof Error ? error.cause : error) as NodeJS.ErrnoException
  if (cause instanceof PawlError) return cause
  const advice = tlsAdvice.find(([pattern]) => pattern.test(String(cause.code)))?.[1]
  if (advice) return new PawlError('tls', `${host}: ${advice}`, true, { cause })
  return new PawlError('unreachable', `${host}: ${cause.message || cause.code}`, !sent, { cause })
}
