import { type Step, step, type StepOptions, type UndoneWith } from './declarations.js'
import { spec } from './spec.js'
import { requireStep } from './step-scope.js'
import type { MustBeJson, Result } from './types.js'
import { validated } from './validation.js'

type MethodName<T> = { [K in keyof T]-?: T[K] extends (input: never) => unknown ? K : never }[keyof T] & string
type MethodInput<M> = M extends (...args: infer Args) => unknown ? (Args extends [] ? void : Args[0]) : never
type MethodOutput<M> = M extends (input: never) => infer Out ? Awaited<Out> : never

/** A dependency of steps, such as a connection pool or a NestJS provider. Each worker supplies its own value. */
export interface Resource<T> {
  /** The name in error messages. */
  readonly name: string
  /**
   * Returns the worker's value. Call it in a step or in middleware.
   *
   * @throws `TypeError` anywhere else, or if the worker has no value for the resource.
   */
  get(): T
  /** Binds a value to the resource, for the `resources` option of a worker or a test kit. */
  provide(value: T): ProvidedResource
  /**
   * Declares a step that calls a method of the resource. A worker that serves it fails to start without the resource.
   *
   * @param method - The name of a method that takes at most one JSON argument.
   * @param options - The options of the step. Its default `name` is the name of the method.
   * @throws `TypeError` if an option is invalid.
   */
  step<K extends MethodName<T>>(
    method: K & MustBeJson<MethodInput<T[K]>> & MustBeJson<MethodOutput<T[K]>>,
    options?: StepOptions & UndoneWith<MethodInput<T[K]>> & { name?: string },
  ): Step<MethodInput<T[K]>, Result<MethodOutput<T[K]>>>
}

/** A resource and its value. {@link Resource.provide} returns it. */
export interface ProvidedResource {
  /** The resource that steps read. */
  readonly resource: { readonly name: string }
  /** The value that they receive. */
  readonly value: unknown
}

/**
 * Declares a resource, for dependency injection into steps.
 *
 * @param name - The name in error messages. Resources are matched by identity, so export the result and share it.
 * @example
 * ```ts
 * const billing = pawl.resource<BillingService>('billing')
 * export const charge = billing.step('charge', { timeout: '30s' })
 * await pawl.serve({ resources: [billing.provide(new BillingService(pool))] })
 * ```
 */
export function resource<T>(name: string): Resource<T> {
  validated(resource, 'resource', () => {
    if (typeof name !== 'string' || !name) throw new TypeError("pass a name, as in pawl.resource<Pool>('db')")
  })
  const self: Resource<T> = {
    name,
    get() {
      const { resources } = requireStep(`${name}.get`)
      if (resources.has(self)) return resources.get(self) as T
      throw new TypeError(`the resource ${name} has no value; add ${name}.provide(value) to the resources option`)
    },
    provide: (value) => ({ resource: self, value }),
    step(method: string, { name = method, ...options }: StepOptions & { name?: string } = {}) {
      const body = (input: unknown) => (self.get() as Record<string, (input: unknown) => unknown>)[method]!(input)
      const declaration = step(name, options as object, body)
      declaration[spec].method = { resource: self, name: method }
      return declaration as never
    },
  }
  return self
}

/** Validates a resources option, and returns the values by resource. */
export function resourceValues(provided: readonly ProvidedResource[] = []): Map<object, unknown> {
  if (!Array.isArray(provided) || !provided.every((entry) => entry?.resource)) {
    throw new TypeError('resources must be an array such as [db.provide(pool)]')
  }
  const values = new Map<object, unknown>()
  for (const { resource, value } of provided) {
    if (values.has(resource)) throw new TypeError(`the resource ${resource.name} is provided twice`)
    values.set(resource, value)
  }
  return values
}
