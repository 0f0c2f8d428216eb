// Loads, checks and encodes the state of an entity for one run of a method.
import { stamp, type StateVersion, upgrade } from './entity-version.js'
import { Terminal } from './errors.js'
import { atPath, parse, PayloadError } from './json.js'
import { decode, encodeObject, isObject, maxPayload, type Schema } from './payload.js'

/** Describes the entity to which a method belongs. */
export interface EntitySpec extends StateVersion {
  type: string
  /** The default state as JSON, so that each run parses its own copy. */
  defaults: string
  schema?: Schema | undefined
  strict?: boolean | undefined
}

/** Adds the defaults of missing top-level fields to a state, and keeps unknown fields. */
export function withDefaults({ defaults }: EntitySpec, state: object): Record<string, unknown> {
  return { ...(parse(defaults) as object), ...state }
}

/** The state that a method changes in place. */
export class EntityState {
  readonly value: Record<string, unknown>
  deleted = false
  private readonly initial: string
  private readonly migrated: boolean

  constructor(
    private readonly entity: EntitySpec,
    stored: string,
  ) {
    const { state, migrated } = upgrade(entity, stored)
    this.value = withDefaults(entity, state)
    this.migrated = migrated
    this.initial = encodeObject(this.value)
  }

  /** Throws a PayloadError if a state does not fit the schema or, without one, the types of the defaults. */
  async check(text = this.initial): Promise<void> {
    const { schema, defaults } = this.entity
    if (schema) await decode(text, { schema, foreign: true })
    else checkTypes(parse(text), parse(defaults), [])
  }

  /** Returns the fields of ReturnFunction that commit the state together with an output. */
  async commit(output: string): Promise<{ entityState?: string; deleteEntity?: boolean }> {
    if (this.deleted) return { deleteEntity: true }
    const entityState = encodeObject(this.value)
    if (entityState === this.initial && !this.migrated) return {}
    // The server enforces the limit of a state, but it would refuse a report of this size.
    const size = Buffer.byteLength(entityState) + Buffer.byteLength(output)
    if (size > maxPayload) {
      const limits = `the limits are 256 KiB for the state and 10 MiB for both`
      throw new Terminal(`the entity's state and the result have ${size} bytes; ${limits}`, { type: 'TooLarge' })
    }
    await this.check(entityState)
    if (this.entity.strict) this.refuseDeletedDefaults()
    return { entityState: stamp(this.entity, entityState) }
  }

  /** Throws if the method has deleted a field that the next call would get from the defaults. */
  private refuseDeletedDefaults(): void {
    for (const [key, fallback] of Object.entries(parse(this.entity.defaults) as object)) {
      if (this.value[key] !== undefined || fallback === null) continue
      // A PayloadError would count as the caller's bad input, and fail the call.
      throw new Error(atPath([key], 'the next call would get its default again; assign null or another value'))
    }
  }
}

/** Compares the JSON types of a value and its default. Null and missing fields match every type. */
function checkTypes(value: unknown, fallback: unknown, path: string[]): void {
  if (value === null || value === undefined || fallback === null) return
  if (isObject(value) && isObject(fallback)) {
    for (const key of Object.keys(fallback)) checkTypes(value[key], fallback[key], [...path, key])
  } else if (jsonType(value) !== jsonType(fallback)) {
    const problem = `the type is ${jsonType(value)}, but the default has the type ${jsonType(fallback)}`
    throw new PayloadError(atPath(path, `${problem}; a field with several types needs the entity's schema option`))
  }
}

function jsonType(value: unknown): string {
  return Array.isArray(value) ? 'array' : typeof value === 'bigint' ? 'number' : typeof value
}
