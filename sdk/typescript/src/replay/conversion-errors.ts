// The errors with which the conversion of a result stalls its function.
import { messageOf } from '../errors.js'

/** A conversion throws Mismatch to stall the function, or to reject a payload that no worker has accepted yet. */
export class Mismatch extends Error {
  constructor(ref: string, cause: unknown) {
    super(`the recorded result of ${ref} does not fit its type: ${messageOf(cause)}`, { cause })
  }
}

/** A conversion throws RenamedField to stall the function without accepting or rejecting the payload. */
export class RenamedField extends Error {}
