// Records the changes that a tool makes to its context, so that a replay can apply them without running the tool.
import { EventEmitter } from 'node:events'
import { inspect, isDeepStrictEqual } from 'node:util'
import { Terminal } from '../errors.js'
import { isPlainObject } from './values.js'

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
}

const rootPath = 'context'
const unchanged = Symbol('unchanged')

/** The state of a context at the start of a tool call. Objects with methods, such as a database client, are not copied. */
export class ContextSnapshot {
  private readonly objects = new Map<unknown, { path: string; fields: Container }>()
  /** The paths of class instances that hold only data. They cannot be copied, so a tool must not change them. */
  private readonly instances = new Map<object, string>()

  constructor(private readonly root: unknown) {
    if (isPlainObject(root) || isContainer(root)) this.add(root, rootPath)
    else if (isDataInstance(root)) this.instances.set(root, rootPath)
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
    const instances = [...this.instances].map(([instance, path]) => ({ instance, path, state: stateOf(instance) }))
    const changes = () => {
      const changed = instances.find(({ instance, state }) => stateOf(instance) !== state)
      if (changed) throw unsupported(changed.instance, changed.path)
      return this.diff(value, new Map([...copies].map(([object, copy]) => [copy, object])))
    }
    return { value, changes }
  }

  /** Updates the original objects in place. It throws ContextConflict if other code has changed the same field. */
  apply({ set, deleted, references }: ContextChanges): void {
    const before = new Map([...this.objects].map(([object, { path }]) => [path, object]))
    const after = new Map<string, Container>()
    const writes: { target: Container; key: string; path: string; value: unknown }[] = []
    const visit = (patch: unknown, previous: unknown, path: string): unknown => {
      if (!isContainer(patch)) return patch
      const original = references[path] ? before.get(references[path].movedFrom ?? '') : previous
      const target = this.objects.has(original) ? (original as Container) : emptyLike(patch)
      const fields = this.fieldsOf(target)
      after.set(path, target)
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
    const deletions = new Set(deleted)
    for (const { target, key, path, value } of writes) {
      if (deletions.has(path)) delete target[key]
      else write(target, key, after.get(references[path]?.sameAs ?? '') ?? value)
    }
  }

  private add(object: Container, path: string): void {
    const fields: Container = Object.create(null)
    this.objects.set(object, { path, fields })
    for (const [key, field] of Object.entries(object)) {
      fields[key] = copyLeaf(field)
      if (isContainer(field) && !this.objects.has(field)) this.add(field, join(path, key))
      else if (isDataInstance(field)) this.instances.set(field, join(path, key))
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
      return replaced || Object.keys(patch).length > 0 ? patch : unchanged
    }
    const set = visit(copy, this.root, rootPath)
    return set === unchanged ? undefined : { set, deleted, references }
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
      await finished.catch(() => {}) // The caller of that tool receives the error.
      return this.run(context, body)
    }
    const result = body(snapshot).finally(() => this.holders.delete(snapshot))
    this.holders.set(snapshot, result)
    return result
  }
}

function isContainer(value: unknown): value is Container {
  return (
    Array.isArray(value) || (isPlainObject(value) && Object.values(value).every((field) => typeof field !== 'function'))
  )
}

function isDataInstance(value: unknown): value is object {
  return !isPlainObject(value) && Object.prototype.toString.call(value) === '[object Object]' && holdsOnlyData(value)
}

/** Distinguishes data from a client, which holds callbacks, promises or event emitters and changes during normal use. */
function holdsOnlyData(value: unknown, visited = new Set<unknown>()): boolean {
  if (Object(value) !== value || visited.has(value)) return true
  if (typeof value === 'function' || value instanceof Promise || value instanceof EventEmitter) return false
  visited.add(value)
  return Object.values(value as object).every((field) => holdsOnlyData(field, visited))
}

function stateOf(instance: object): string {
  return inspect(instance, { depth: null, maxArrayLength: null, maxStringLength: null, customInspect: false })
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

function copyLeaf(value: unknown): unknown {
  if (value?.constructor === Date) return new Date(value as Date)
  if (value?.constructor === Set) return new Set(value as Set<unknown>)
  return value?.constructor === Map ? new Map(value as Map<unknown, unknown>) : value
}

function isSame(a: unknown, b: unknown): boolean {
  return Object.is(a, b) || ([Date, Set, Map].some((type) => a instanceof type) && isDeepStrictEqual(a, b))
}

function checkLeaf(value: unknown, path: string): unknown {
  if (Object(value) !== value || [Date, URL, Uint8Array].some((type) => value instanceof type)) return value
  throw unsupported(value, path)
}

function unsupported(value: unknown, path: string): Error {
  const problem = `the tool has changed ${path}, but a replay cannot restore a value of type ${value?.constructor?.name}`
  return new Terminal(`${problem}; use a plain object or an array, or move it out of the context`, {
    type: 'UnsupportedContext',
  })
}

function conflict(path: string): Error {
  return new Terminal(`a tool and other code have changed ${path} concurrently; set toolCallConcurrency to 1`, {
    type: 'ContextConflict',
  })
}
