// Verifies the leader's wake requests, which are signed as Standard Webhooks.
import { createHmac, timingSafeEqual } from 'node:crypto'

const maxBodyBytes = 4096
const toleranceSeconds = 300

/** A failure that the handler returns to the leader, with its HTTP status. */
export class WakeError extends Error {
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message)
  }
}

export interface WakeRequest {
  id: string
  build: string
  probe: boolean
}

export async function readBody(chunks: AsyncIterable<Uint8Array> | null): Promise<Buffer> {
  let body = Buffer.alloc(0)
  for await (const chunk of chunks ?? []) {
    body = Buffer.concat([body, chunk])
    if (body.length > maxBodyBytes) throw new WakeError(400, 'the body is not a wake request')
  }
  return body
}

/** Returns the request, or throws a WakeError. */
export function verify(secret: string | undefined, header: (name: string) => string, body: Buffer): WakeRequest {
  const advice = 'set PAWL_WAKE_SECRET to the secret of the integration'
  if (!secret) throw new WakeError(500, `the handler has no secret; ${advice}`)
  const id = header('webhook-id')
  const timestamp = header('webhook-timestamp')
  const received = header('webhook-signature')
    .split(' ')
    .map((signature) => Buffer.from(signature))
  const valid = signingKeys(secret).some((key) => {
    const digest = createHmac('sha256', key).update(`${id}.${timestamp}.`).update(body).digest('base64')
    const expected = Buffer.from(`v1,${digest}`)
    return received.some((signature) => signature.length === expected.length && timingSafeEqual(signature, expected))
  })
  if (!valid) throw new WakeError(401, `the signature is invalid; ${advice}`)
  if (!(Math.abs(Date.now() / 1000 - Number(timestamp)) <= toleranceSeconds)) {
    throw new WakeError(401, 'the request has expired; synchronize the clocks of the cluster and the platform')
  }
  const message = parse(body)
  if (message?.type !== 'pawl.wake' || typeof message.build !== 'string') {
    throw new WakeError(400, 'the body is not a wake request')
  }
  return { id, build: message.build, probe: message.probe === true }
}

function parse(body: Buffer): Record<string, unknown> | null {
  try {
    return JSON.parse(body.toString())
  } catch {
    return null
  }
}

function signingKeys(secret: string): Buffer[] {
  const encoded = /^whsec_\s*([\w+/-]{2,})=*\s*$/.exec(secret)?.[1]
  return [Buffer.from(secret), ...(encoded ? [Buffer.from(encoded, 'base64')] : [])]
}
