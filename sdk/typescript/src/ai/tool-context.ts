// Records the changes that a tool makes to its context, so that a replay can apply them without running the tool.
import { isDeepStrictEqual, types } from 'node:util'
import { Failure } from '../errors.js'
import { classicTerminal } from '../terminal-errors.js'
import { isPlainObject, isTypedValue } from './values.js'

/** A plain object or an array. */
type Container = Record<string, unknown>

/** Identifies the object at a path after a tool call. Without movedFrom and sameAs, it is a new object. */
interface Reference {
  /** The object's path before the call. */
  movedFrom?: string
  /** Another path of the same new object. */
  sameAs?: string
}

/** The changes of one tool call. Paths have the form context.accounts.0. */
export interface ContextChanges {
  /** The changed fields. They are nested as in the context, so that maskedFields applies to them. */
  set: unknown
  deleted: string[]
  references: Record<string, Reference>
  /** The changes to objects that the tool has also removed from the context. Each is nested under its former keys. */
  detached?: { from: string; set: unknown }[]
  /** The keys that moved to the end of each object. They are indexes into mergedKeys, because a key may be masked. */
  movedKeys?: Record<string, number[]>
}

const lostChangeErrors = ['UnsupportedContext', 'ContextConflict', 'UnsupportedResult', 'TooLarge']
const rootPath = 'context'
const detachedPrefix = 'detached '
const unchanged = Symbol('unchanged')
const untrackedValues = new WeakSet<object>()

/**
 * Allows a client, a function or a read-only class instance in a tool's context. The tool receives the original value.
 * Pawl does not record changes to it, so keep state such as a budget in plain objects instead.
 *
 * @returns The same value.
 * @throws `TypeError` if the value is not an object or a function.
 * @example
 * ```ts
 * const toolsContext = { pay: { db: untracked(pool), budget: { cents: 500 } } }
 * ```
 */
export function untracked<T extends object>(value: T): T {
  if (Object(value) !== value) throw new TypeError('untracked needs an object or a function')
  untrackedValues.add(value)
  return value
}

/** The state of a context at the start of a tool call. */
export class ContextSnapshot {
  private readonly objects = new Map<unknown, { path: string; keys: string[]; fields: Container }>()
  /** The paths of the values that are neither plain data nor untracked. Pawl cannot record changes to them. */
  readonly unsupportedPaths: string[] = []

  constructor(private readonly root: unknown) {
    if (isTypedValue(root) && !isUntracked(root))
      this.unsupportedPaths.push(rootPath) // Only fields can be replaced.
    else this.add(root, rootPath, [])
  }

  /** Reports whether two contexts share an object that a tool can change. */
  overlaps(other: ContextSnapshot): boolean {
    return [...this.objects.keys()].some((object) => other.objects.has(object) && !Object.isFrozen(object))
  }

  /** Returns a copy for one attempt, which preserves shared references, and a function that returns its changes. */
  copy(): { value: unknown; changes(): ContextChanges | undefined } {
    const copies = new Map([...this.objects.keys()].map((object) => [object, emptyLike(object)]))
    for (const [object, copy] of copies) {
      for (const [key, field] of Object.entries(this.fieldsOf(object)))
        write(copy, key, copies.get(field) ?? copyLeaf(field))
      if (Object.isFrozen(object)) Object.freeze(copy)
    }
    const value = copies.get(this.root) ?? this.root
    const changes = () => this.diff(value, new Map([...copies].map(([object, copy]) => [copy, object])))
    return { value, changes }
  }

  /** Updates the original objects in place. It throws ContextConflict if other code has changed the same field. */
  apply({ set, deleted, references, detached = [], movedKeys = {} }: ContextChanges): void {
    const before = new Map([...this.objects].map(([object, { path }]) => [path, object]))
    const after = new Map<string, Container>()
    const writes: { target: Container; key: string; path: string; value: unknown }[] = []
    const moves: { target: Container; key: string | undefined }[] = []
    const visit = (patch: unknown, previous: unknown, path: string): unknown => {
      if (!isContainer(patch)) return patch
      const original = references[path] ? before.get(references[path].movedFrom ?? '') : previous
      const target = this.objects.has(original) ? (original as Container) : emptyLike(patch)
      const fields = this.fieldsOf(target)
      after.set(path, target)
      const keys = mergedKeys(fields, patch)
      for (const index of movedKeys[path] ?? []) moves.push({ target, key: keys[index] })
      for (const [key, field] of Object.entries(patch)) {
        const value = visit(field, fields[key], join(path, key))
        if (value === fields[key] && value !== null) continue
        if (Object.hasOwn(target, key) ? !isSame(target[key], fields[key]) : key in fields)
          throw conflict(join(path, key))
        writes.push({ target, key, path: join(path, key), value })
      }
      return target
    }
    visit(set, this.root, rootPath)
    for (const { from, set } of detached) {
      const original = before.get(from)
      const patch = this.objects.get(original)?.keys.reduce((outer, key) => Object(outer)[key], set)
      visit(patch, original, detachedPrefix + from)
    }
    const deletions = new Set(deleted)
    for (const { target, key, path, value } of writes) {
      if (deletions.has(path)) delete target[key]
      else write(target, key, after.get(references[path]?.sameAs ?? '') ?? value)
    }
    for (const { target, key } of moves) if (key !== undefined) moveToEnd(target, key)
  }

  private add(object: unknown, path: string, keys: string[]): void {
    if (isLeaf(object) || isUntracked(object) || this.objects.has(object)) return
    if (!isContainer(object)) return void this.unsupportedPaths.push(path)
    const fields: Container = Object.create(null)
    this.objects.set(object, { path, keys, fields })
    for (const [key, field] of Object.entries(object)) {
      fields[key] = copyLeaf(field)
      this.add(field, join(path, key), [...keys, key])
    }
    if (Array.isArray(object)) fields.length = object.length
  }

  private fieldsOf(object: unknown): Container {
    return this.objects.get(object)?.fields ?? Object.create(null)
  }

  /** Compares a copy with the snapshot. originals maps each copied object to its original. */
  private diff(copy: unknown, originals: Map<unknown, unknown>): ContextChanges | undefined {
    const deleted: string[] = []
    const references: ContextChanges['references'] = {}
    const movedKeys: Record<string, number[]> = {}
    const visited = new Map<unknown, string>()
    const visit = (value: unknown, previous: unknown, path: string): unknown => {
      const original = originals.get(value)
      if (!original && isSame(value, previous)) return unchanged
      if (value === undefined) deleted.push(path)
      if (!original && !isContainer(value)) return checkLeaf(value ?? null, path)
      const replaced = !original || original !== previous
      const sameAs = visited.get(value)
      if (original && replaced) references[path] = { movedFrom: this.objects.get(original)?.path }
      else if (replaced && (sameAs || this.objects.has(previous))) references[path] = { sameAs }
      if (sameAs) return replaced ? {} : unchanged
      visited.set(value, path)
      const fields = this.fieldsOf(original)
      const patch = original ? {} : emptyLike(value)
      for (const key of Object.keys({ ...fields, ...(value as Container) })) {
        const change = visit((value as Container)[key], fields[key], join(path, key))
        if (change !== unchanged) write(patch, key, change)
      }
      const moved = findMovedKeys(mergedKeys(fields, patch), Object.keys(value as Container))
      if (moved && !Array.isArray(value)) movedKeys[path] = moved
      return replaced || movedKeys[path] || Object.keys(patch).length > 0 ? patch : unchanged
    }
    const set = visit(copy, this.root, rootPath)
    if (set === unchanged) return undefined
    const detached = []
    for (const [object, original] of originals) {
      const { path: from = '', keys = [] } = this.objects.get(original) ?? {}
      const patch = visit(object, original, detachedPrefix + from)
      if (patch !== unchanged) detached.push({ from, set: keys.reduceRight((inner, key) => ({ [key]: inner }), patch) })
    }
    return {
      set,
      deleted,
      references,
      detached: detached.length > 0 ? detached : undefined,
      movedKeys: Object.keys(movedKeys).length > 0 ? movedKeys : undefined,
    }
  }
}

/** Runs the tool calls that share a context one at a time, so that each call sees the changes of the previous one. */
export class ContextLock {
  private readonly holders = new Map<ContextSnapshot, Promise<unknown>>()

  /** Waits until no running call shares an object with the context, and then runs body. */
  async run<T>(context: unknown, body: (snapshot: ContextSnapshot) => Promise<T>): Promise<T> {
    const snapshot = new ContextSnapshot(context)
    for (const [other, finished] of this.holders) {
      if (!snapshot.overlaps(other)) continue
      await finished.catch((error: unknown) => {
        // The context lacks that tool's changes, so this call must not run. Other errors affect only their own call.
        if (error instanceof Failure && lostChangeErrors.includes(error.type)) throw error
      })
      return this.run(context, body)
    }
    const result = body(snapshot).finally(() => this.holders.delete(snapshot))
    this.holders.set(snapshot, result)
    return result
  }
}

function isUntracked(value: unknown): boolean {
  return untrackedValues.has(value as object)
}

function isLeaf(value: unknown): boolean {
  return Object(value) !== value || isTypedValue(value)
}

/** Reports whether a value is an array, or a plain object without accessors, hidden properties or symbol keys. */
function isContainer(value: unknown): value is Container {
  if (isUntracked(value) || types.isProxy(value)) return false
  if (!isPlainObject(value)) return Array.isArray(value)
  return Reflect.ownKeys(value).every((key) => {
    const property = Object.getOwnPropertyDescriptor(value, key)
    return typeof key === 'string' && property?.enumerable && 'value' in property
  })
}

function emptyLike(value: unknown): Container {
  return (Array.isArray(value) ? [] : {}) as Container
}

function join(path: string, key: string): string {
  return `${path}.${key.replace(/[.\\]/g, '\\$&')}`
}

/** Sets an own property, even if the key is __proto__. */
function write(target: Container, key: string, value: unknown): void {
  if (Object.hasOwn(target, key)) target[key] = value
  else Object.defineProperty(target, key, { value, writable: true, enumerable: true, configurable: true })
}

/** Returns the previous keys of an object, followed by the keys that a patch adds. */
function mergedKeys(fields: Container, patch: object): string[] {
  return Object.keys({ ...fields, ...patch })
}

/** Returns the indexes of the keys that must move to the end, or undefined if the order is unchanged. */
function findMovedKeys(before: string[], after: string[]): number[] | undefined {
  const positions = new Map(before.map((key, index) => [key, index]))
  const indexes = after.flatMap((key) => positions.get(key) ?? [])
  const first = indexes.findIndex((index, i) => index < (indexes[i - 1] ?? 0))
  return first < 0 ? undefined : indexes.slice(first)
}

function moveToEnd(target: Container, key: string): void {
  const value = target[key]
  if (Object.hasOwn(target, key) && Object.isExtensible(target) && Reflect.deleteProperty(target, key))
    write(target, key, value)
}

function copyLeaf(value: unknown): unknown {
  if (isUntracked(value)) return value
  if (value instanceof Date) return new Date(value)
  if (value instanceof URL) return new URL(value.href)
  if (value instanceof Uint8Array) return Uint8Array.prototype.slice.call(value)
  if (value?.constructor === Set) return new Set(value as Set<unknown>)
  return value?.constructor === Map ? new Map(value as Map<unknown, unknown>) : value
}

function isSame(a: unknown, b: unknown): boolean {
  if (a instanceof URL && b instanceof URL) return a.href === b.href
  return Object.is(a, b) || (isTypedValue(a) && isDeepStrictEqual(a, b))
}

function checkLeaf(value: unknown, path: string): unknown {
  if (isLeaf(value)) return value
  const problem = `the tool has already run, but Pawl cannot record the value that it assigned to ${path}`
  throw classicTerminal('park', `${problem}; use a plain object or an array, or move it out of the context`, {
    type: 'UnsupportedContext',
  })
}

function conflict(path: string): Error {
  return classicTerminal(
    'park',
    `a tool and other code have changed ${path} concurrently; set toolCallConcurrency to 1`,
    { type: 'ContextConflict' },
  )
}
