// Entities: durable state by key, with methods that run one at a time.
import { inspect } from 'node:util'
import { activation } from '../calls.js'
import { type Client, defaultClient } from '../client/client.js'
import { create, describe, type Fn, type FunctionOptions } from '../declarations.js'
import { type FunctionSettings, refuseSettings, settingNames } from '../function-settings.js'
import { installClock } from '../replay/global-clock.js'
import { type EntitySpec, type EntityState, withDefaults } from './state.js'
import { checkStateVersion, upgrade } from './version.js'
import { parse, PayloadError } from '../json.js'
import { encode, encodeObject, isObject, type Schema } from '../payload.js'
import type { CallOptions } from '../rpc/connection.js'
import { type Declaration, isForwardOnly, register, type Spec, spec } from '../spec.js'
import { callerOf } from '../stack.js'
import { functionTool } from '../tool.js'
import type { InputOf, JsonObject, MustBeJson, OutputOf, Result } from '../types.js'
import { checkKeys, checkSchema, checkShortName, validated } from '../validation.js'

declare const signature: unique symbol

/** A method with options. {@link method} returns it. */
export interface Method<State, In, Out> {
  /** @hidden */
  readonly [signature]: (state: State, input: In) => Out
}

/** Options of {@link method}, besides the `input` and `output` schemas. The settings need the rules `'0.6'`. */
export type MethodOptions = Pick<FunctionOptions, 'version' | 'dropped' | 'tool'> & FunctionSettings

/**
 * Options of {@link entity}. `strict`, `rules`, `messageOrder` and `version` apply to all methods. A method can override
 * `version`. With `rules: '0.6'`, the methods are forward-only, like a {@link durableFn}.
 */
export interface EntityOptions extends Pick<FunctionOptions, 'strict' | 'rules' | 'messageOrder' | 'version'> {
  /**
   * Checks the state before and after each call. It does not convert the state, so unknown fields are preserved.
   * Without a schema, each field must be null or have the JSON type of its default.
   */
  schema?: Schema
  /**
   * The version of the fields, which is stored with the state. The default is 1. A worker leaves a call to other
   * workers if the state has a higher version.
   */
  stateVersion?: number
  /**
   * Gets the JSON object of an older state and its version, and returns the object for `stateVersion`. It must be
   * synchronous and deterministic. Its result commits with the next call that completes, and an exception stalls the
   * call. It does not run for a new key.
   */
  migrate?: (state: Record<string, Untyped>, version: number) => object
}

/** An entity type. List it in the `serve` option to serve all of its methods. */
export interface Entity<State, Methods> extends Declaration {
  /**
   * Returns a handle for one entity, without contacting the cluster.
   *
   * @param key - 1 to 255 bytes.
   * @throws `TypeError` if the key is not a string.
   */
  (key: string): Methods & EntityHandle<State>
}

/** The part of an entity's handle that does not depend on its methods. */
export interface EntityHandle<State> {
  /**
   * Returns the committed state, or the defaults if none is stored. It needs no worker, and does not wait for the lock.
   * It migrates an older state without storing the result.
   *
   * @throws `TypeError` if the state has a newer version, or if `migrate` fails.
   * @throws {@link PawlError} with the code `not_found` if the entity type is not registered.
   * @throws `TypeError` inside a durable function, which must call a method instead.
   */
  state(options?: CallOptions & { client?: Client }): Promise<State>
}

// eslint-disable-next-line @typescript-eslint/no-explicit-any -- An input without an annotation must be usable.
type Untyped = any
type Definition<State> = ((state: State, input: Untyped) => unknown) | Method<State, Untyped, unknown>
type FirstOf<Args extends unknown[]> = Args extends [] ? void : Args[0]
type CallOf<M> =
  M extends Method<never, infer In, infer Out>
    ? Fn<In, Out>
    : M extends (state: never, ...args: infer Args) => infer Out
      ? Fn<FirstOf<Args>, Result<Awaited<Out>>>
      : never
type RemoteCallOf<M> = M extends (...args: infer Args) => infer Out ? Fn<FirstOf<Args>, Result<Awaited<Out>>> : never
type JsonMethods<Methods> = {
  [K in keyof Methods]: Methods[K] extends (state: never, input: infer In) => infer Out
    ? MustBeJson<In> & MustBeJson<Awaited<Out>>
    : unknown
}
type Returns<S extends Schema> = InputOf<S> | PromiseLike<InputOf<S>>

/** The handle has its own state method, and a then method would make `await` treat it as a promise. */
const reservedNames = ['state', 'then']

/**
 * Declares an entity type. Each method is a durable function named `TYPE.METHOD`, and the calls of one key run one at
 * a time. A method changes its first argument in place. The change commits only if the method returns.
 *
 * @param type - The name of the entity type.
 * @param defaults - The state of a new entity: a JSON object. It also supplies top-level fields that a stored state
 * lacks. A state has at most 256 KiB.
 * @param methods - Functions of the state and one JSON input. Wrap one in {@link method} to add schemas.
 * @throws `TypeError` if the declaration is invalid. The message includes its file and line.
 * @example
 * ```ts
 * const counter = pawl.entity('Counter', { count: 0 }, { add: (state, n: number) => (state.count += n) })
 * await counter('visits').add.run(1)
 * ```
 */
export function entity<State extends object, Methods extends Record<string, Definition<State>>>(
  type: string,
  defaults: State & MustBeJson<State>,
  methods: Methods & NoInfer<JsonMethods<Methods>>,
  options?: EntityOptions,
): Entity<State, { readonly [K in keyof Methods]: CallOf<Methods[K]> }>
export function entity(type: string, defaults: object, methods: object, options: EntityOptions = {}): unknown {
  return validated(entity, `entity ${type}`, () => {
    checkType(type)
    checkKeys(options, ['schema', 'strict', 'rules', 'messageOrder', 'version', 'stateVersion', 'migrate'])
    checkStateVersion(options)
    checkSchema('schema', options.schema)
    if (!isObject(defaults) || '~standard' in defaults) {
      throw new TypeError('the second argument must be the default state, such as { cents: 0 }')
    }
    if (!isObject(methods) || Object.keys(methods).length === 0) {
      throw new TypeError('the third argument must be an object with at least one method')
    }
    const {
      schema,
      strict = isForwardOnly(options) || undefined,
      rules,
      messageOrder,
      stateVersion = 1,
      migrate,
    } = options
    const owner = { type, defaults: encodeObject(defaults), schema, strict, stateVersion, migrate }
    const location = callerOf(entity)
    const specs = new Map(
      Object.keys(methods).map((name) => [
        name,
        { ...localMethod(owner, methods, name, options), location, strict, rules, messageOrder },
      ]),
    )
    const handle = (key: string) => createHandle(owner, key, (name) => specs.get(name))
    const target: Spec = {
      ...describe('function', type, { strict, rules, messageOrder }),
      location,
      methods: [...specs.values()],
    }
    if (isForwardOnly(target)) installClock(location)
    return register(Object.assign(Object.defineProperty(handle, 'name', { value: type }), { [spec]: target }))
  })
}

/**
 * Adds options to a method of an {@link entity}, and infers its types from the `input` and `output` schemas. A call
 * whose input does not match fails with the type `BadRequest`.
 */
export function method<State, I extends Schema, O extends Schema>(
  options: MethodOptions & { input: I; output: O },
  body: (state: State, input: OutputOf<I>) => Returns<O>,
): Method<State, InputOf<I>, OutputOf<O>>
/** Infers the input type from the `input` schema. */
export function method<State, I extends Schema, Out = void>(
  options: MethodOptions & { input: I; output?: undefined },
  body: ((state: State, input: OutputOf<I>) => Out) & MustBeJson<Awaited<Out>>,
): Method<State, InputOf<I>, Result<Awaited<Out>>>
/** Infers the result type from the `output` schema. */
export function method<State, O extends Schema, In = void>(
  options: MethodOptions & { input?: undefined; output: O },
  body: ((state: State, input: In) => Returns<O>) & MustBeJson<In>,
): Method<State, NoInfer<In>, OutputOf<O>>
/** Infers the types from the body. */
export function method<State, In = void, Out = void>(
  options: MethodOptions,
  body: ((state: State, input: In) => Out) & MustBeJson<In> & MustBeJson<Awaited<Out>>,
): Method<State, NoInfer<In>, Result<Awaited<Out>>>
export function method(options: object, body: unknown): unknown {
  validated(method, 'method', () => {
    if (!isObject(options) || typeof body !== 'function') throw new TypeError('pass the options and then the body')
    checkKeys(options, ['input', 'output', 'version', 'dropped', 'tool', ...settingNames])
  })
  return { options, body }
}

/**
 * Refers to an entity type that another program serves. Its `state` method returns the stored fields of any version,
 * and adds no defaults.
 *
 * @throws `TypeError` if the name is empty.
 * @example
 * ```ts
 * const account = pawl.remoteEntity<{ deposit(input: { cents: number }): number }>('Account')
 * ```
 */
export function remoteEntity<Methods, State = JsonObject>(
  type: string,
): (key: string) => { readonly [K in keyof Methods]: RemoteCallOf<Methods[K]> } & EntityHandle<Partial<State>> {
  validated(remoteEntity, `entity ${type}`, () => checkType(type))
  const owner = { type, defaults: '{}' }
  return (key) => createHandle(owner, key, (name) => ({ ...describe('function', `${type}.${name}`), entity: owner }))
}

/**
 * Returns the key of the entity whose method is running.
 *
 * @throws `TypeError` outside a method.
 */
export function entityKey(): string {
  currentState('pawl.entityKey')
  const run = activation('pawl.entityKey')
  return (run.entityKey ??= String((parse(run.config.input) as JsonObject).entityKey))
}

/**
 * Deletes the entity's state when the running method returns. The next call starts with the defaults.
 *
 * @throws `TypeError` outside a method.
 */
export function deleteEntity(): void {
  currentState('pawl.deleteEntity').deleted = true
}

function currentState(callee: string): EntityState {
  const { entityState } = activation(callee)
  if (!entityState) throw new TypeError(`${callee} can only be called inside a method of an entity`)
  return entityState
}

function checkType(type: unknown): void {
  if (typeof type !== 'string' || !type) throw new TypeError('the first argument must be the name of the entity type')
}

function localMethod(
  owner: EntitySpec,
  methods: Record<string, unknown>,
  name: string,
  { version, rules }: EntityOptions,
): Spec {
  const definition = methods[name]
  const { options, body } = isObject(definition) ? definition : { options: {}, body: definition }
  checkShortName('method', name)
  if (reservedNames.includes(name)) throw new TypeError(`the method name ${name} is reserved; rename the method`)
  if (typeof body !== 'function') throw new TypeError(`${name} must be a function, or a result of pawl.method`)
  const target = describe('function', `${owner.type}.${name}`, { version, rules, ...(options as MethodOptions) })
  if (!isForwardOnly(target)) refuseSettings(options as MethodOptions)
  return {
    ...target,
    version: target.version || 1,
    entity: owner,
    tool: functionTool(options as MethodOptions, body.length > 1),
    input: { ...target.input, envelope: 'method' },
    body: (input) => body.call(methods, currentState(target.name).value, input),
    methodBody: body,
  }
}

/** Returns a proxy, because the method names of a remote entity are unknown at run time. */
function createHandle<Handle>(owner: EntitySpec, key: string, lookUp: (name: string) => Spec | undefined): Handle {
  const { type } = owner
  if (typeof key !== 'string') throw new TypeError(`the key of ${type} is ${inspect(key)}, but must be a string`)
  const address = { scope: key, encode: (input: unknown) => encodeWithKey(key, input) }
  const handle: EntityHandle<unknown> = {
    async state({ client = defaultClient(), signal } = {}) {
      const { entity } = await client.api.entities.get({ type, key }, { signal })
      return withDefaults(owner, upgrade(owner, entity?.state ?? '').state)
    },
  }
  const get = (_: object, name: string | symbol) => {
    const target = typeof name === 'string' && !reservedNames.includes(name) && lookUp(name)
    return target ? create({ ...target, address }) : Reflect.get(handle, name)
  }
  return new Proxy(handle, { get }) as Handle
}

function encodeWithKey(key: string, input: unknown): string {
  const text = encode(input)
  if (text.includes('"entityKey"') && 'entityKey' in JSON.parse(text)) {
    throw new PayloadError('field entityKey: this name is reserved for the key of the entity; rename the field')
  }
  return `{"entityKey":${JSON.stringify(key)}${text === '{}' ? '' : ','}${text.slice(1)}`
}
