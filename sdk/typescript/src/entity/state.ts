// Loads, checks and encodes the state of an entity for one run of a method.
import { stateDifference } from './comparison.js'
import { stamp, type StateVersion, upgrade } from './version.js'
import { stateProblem } from '../declared-fields.js'
import { Terminal } from '../errors.js'
import { atPath, parse, PayloadError } from '../json.js'
import { decode, encodeObject, isObject, maxPayload, type Schema } from '../payload.js'

/** The limit for the fields in one message. */
const maxNames = 20
/** The limit for the warnings about one entity type, because a message may contain a key that differs in every state. */
const maxWarnings = 20
/** The problems that this process has logged. */
const warned = new WeakMap<EntitySpec, Set<string>>()

/** Describes the entity to which a method belongs. */
export interface EntitySpec extends StateVersion {
  type: string
  /** The default state as JSON, so that each run parses its own copy. */
  defaults: string
  schema?: Schema | undefined
  strict?: boolean | undefined
}

/** Reports whether doubtful problems of an entity are errors. Otherwise the deployment may work despite them. */
export function optsIn({ strict, stateVersion = 1 }: EntitySpec): boolean {
  return strict === true || stateVersion > 1
}

/** Adds the defaults of missing top-level fields to a state, and keeps unknown fields. */
export function withDefaults({ defaults }: EntitySpec, state: object): Record<string, unknown> {
  return { ...(parse(defaults) as object), ...state }
}

/** The state that a method changes in place. */
export class EntityState {
  readonly value: Record<string, unknown>
  deleted = false
  /** The stored state in the current version, without defaults. */
  private readonly state: object
  private readonly initial: string
  private readonly migrated: boolean
  /** The top-level fields that got their defaults. */
  private readonly missing: string[]

  constructor(
    private readonly entity: EntitySpec,
    stored: string,
  ) {
    const { state, migrated } = upgrade(entity, stored)
    this.value = withDefaults(entity, state)
    this.state = state
    this.migrated = migrated
    this.missing = absentFrom(state, this.value)
    this.initial = encodeObject(this.value)
  }

  /**
   * Throws a PayloadError if a state does not fit the schema or, without one, the types of the defaults. It returns the
   * output of the schema, if there is one.
   */
  async check(text = this.initial): Promise<unknown> {
    const { schema, defaults } = this.entity
    if (schema) return await decode(text, { schema, foreign: true })
    checkTypes(parse(text), parse(defaults), [])
    return undefined
  }

  /** Describes the top-level fields if one is unknown and another got its default. checked is the result of check. */
  suspectedRename(checked: unknown): string | undefined {
    if (this.missing.length === 0) return undefined
    const known = withDefaults(this.entity, { ...(isObject(checked) && checked), 'pawl.types': null })
    const unknown = absentFrom(known, this.value)
    return unknown.length > 0 ? describeNames(this.entity, unknown, this.missing) : undefined
  }

  /** Throws for a suspected rename in a strict or versioned entity. Any other entity warns once. */
  reportRename(checked: unknown, warn: (message: string) => void, origins?: string): void {
    // A nested object may be a map, so only the earlier declarations can prove a rename in it.
    const problem = this.suspectedRename(checked) ?? stateProblem(this.state, this.entity, origins)
    if (problem) this.reportLoss(problem, warn)
  }

  /** Returns the fields of ReturnFunction that commit the state together with an output. */
  async commit(
    output: string,
    warn: (message: string) => void = console.warn,
  ): Promise<{ entityState?: string; deleteEntity?: boolean }> {
    if (this.deleted) return { deleteEntity: true }
    this.reportDeletedDefaults(warn)
    const entityState = encodeObject(this.value)
    const difference = stateDifference(this.value, parse(entityState))
    if (difference) this.reportLoss(difference, warn)
    if (entityState === this.initial && !this.migrated) return {}
    // The server enforces the limit of a state, but it would refuse a report of this size.
    const size = Buffer.byteLength(entityState) + Buffer.byteLength(output)
    if (size > maxPayload) {
      const limits = `the limits are 256 KiB for the state and 10 MiB for both`
      throw new Terminal(`the entity's state and the result have ${size} bytes; ${limits}`, { type: 'TooLarge' })
    }
    await this.check(entityState)
    return { entityState: stamp(this.entity, entityState) }
  }

  /** Reports a field that the method has deleted, and that the next call would get from the defaults. */
  private reportDeletedDefaults(warn: (message: string) => void): void {
    for (const [key, fallback] of Object.entries(parse(this.entity.defaults) as object)) {
      if (this.value[key] !== undefined) continue
      if (fallback !== null) {
        this.reportLoss(atPath([key], 'the next call would get its default again; assign null or another value'), warn)
      } else if (optsIn(this.entity)) {
        this.value[key] = null // A missing field could look like a rename.
      }
    }
  }

  /** Throws in a strict or versioned entity. Any other entity warns, because it may work despite the problem. */
  private reportLoss(problem: string, warn: (message: string) => void): void {
    // A PayloadError would count as the caller's bad input, and fail the call.
    if (optsIn(this.entity)) throw new Error(problem)
    const logged = warned.get(this.entity) ?? new Set<string>()
    if (logged.has(problem) || logged.size >= maxWarnings) return
    warned.set(this.entity, logged.add(problem))
    warn(`pawl: entity ${this.entity.type}: ${problem}`)
  }
}

/** Explains the stored fields that the code lacks, and the declared fields that are not stored. */
export function describeNames({ schema }: EntitySpec, unknown: string[], missing: string[]): string {
  const list = (names: string[]) => [...names].sort().slice(0, maxNames).join(', ')
  const text = `the ${schema ? 'schema omits' : 'defaults omit'} the stored field ${list(unknown)}`
  if (missing.length === 0) return `${text}; workers preserve it until migrate deletes it`
  const advice = 'if a field was renamed, raise stateVersion and convert the state in migrate'
  return `${text}, and ${list(missing)} is not stored; ${advice}, and otherwise declare both fields`
}

/** Returns the keys of source that target lacks. */
export function absentFrom(target: object, source: object): string[] {
  return Object.keys(source).filter((key) => !Object.hasOwn(target, key))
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
