// The version of an entity's stored state, and the migration of older states. See docs/internals/protocol.md.
import { refuseUndefined } from './comparison.js'
import { messageOf } from '../errors.js'
import { parse, PayloadError } from '../json.js'
import { encodeObject, isObject } from '../payload.js'

/** The member of a state that holds its version. A state without it has version 1. */
export const versionKey = 'pawl.version'

type State = Record<string, unknown>

/** The state version that an entity declares, and the function that converts older states to it. */
export interface StateVersion {
  /** Unset for a remote entity, whose states are returned in any version. */
  stateVersion?: number | undefined
  migrate?: ((state: State, version: number) => object) | undefined
}

/** Newer code has stored the state. */
export class NewerState extends PayloadError {}

/** Throws a TypeError unless a version above 1 and a migration are declared together. */
export function checkStateVersion({ stateVersion = 1, migrate }: StateVersion): void {
  if (!Number.isSafeInteger(stateVersion) || stateVersion < 1) {
    throw new TypeError('stateVersion must be an integer from 1')
  }
  if (stateVersion === 1 && migrate) throw new TypeError('migrate would never run; set stateVersion to 2 or higher')
  if (stateVersion > 1 && typeof migrate !== 'function') {
    throw new TypeError(`stateVersion ${stateVersion} needs migrate, a function of the stored object and its version`)
  }
}

/** Parses a stored state, and returns it in the current version without versionKey. It throws a PayloadError. */
export function upgrade(
  { stateVersion, migrate, defaults }: StateVersion & { defaults: string },
  stored: string,
): { state: State; migrated: boolean } {
  const whole = parse(stored || '{}') as State
  const { [versionKey]: version = 1, ...state } = whole
  // A new key starts with the defaults of the current version.
  if (stateVersion === undefined || Object.keys(whole).length === 0) return { state, migrated: false }
  if (typeof version !== 'number' || !Number.isInteger(version) || version < 1) {
    throw new PayloadError(`field ${versionKey}: the value must be an integer from 1`)
  }
  if (version > stateVersion) {
    const problem = `the state has version ${version}, but this code has state version ${stateVersion}`
    throw new NewerState(`${problem}; deploy the newer code`)
  }
  if (version === stateVersion || !migrate) return { state, migrated: false }
  try {
    const result: unknown = migrate(state, version)
    if (result instanceof Promise) result.catch(() => {}) // A rejection must not end the process.
    if (!isObject(result) || result instanceof Promise) throw new Error('it must return the new object synchronously')
    // The copy shares nothing with other calls, and has the values that a later call would read.
    const copy = parse(encodeObject(result)) as State
    refuseUndefined(result, parse(stored), parse(defaults))
    delete copy[versionKey]
    return { state: copy, migrated: true }
  } catch (error) {
    throw new PayloadError(`migrate failed for version ${version}: ${messageOf(error)}`)
  }
}

/** Adds the version to the JSON of a state. Version 1 is omitted, as in the states of earlier SDKs. */
export function stamp({ stateVersion = 1 }: StateVersion, text: string): string {
  return stateVersion === 1 ? text : `${text.slice(0, -1)}${text === '{}' ? '' : ','}"${versionKey}":${stateVersion}}`
}
