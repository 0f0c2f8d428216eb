import { inputFieldsOf, stateFieldsOf } from './declared-fields.js'
import type { EntitySpec } from './entity/state.js'
import { CallKind, FunctionRules, type NewCall_KeyConflict } from './gen/function_pb.js'
import type { Format, Schema } from './payload.js'
import { payloadFields } from './payload-type.js'
import type { EncodedDefaults } from './step-defaults.js'
import type { Trigger } from './triggers.js'
import type {
  EncodedSettings,
  Registration,
  RequestRegistration,
  StepRegistration,
  ToolRegistration,
} from './work-stream/messages.js'

/** Describes a step, function, workflow or task type without its TypeScript types. */
export interface Spec {
  kind: 'step' | 'function' | 'workflow' | 'task'
  name: string
  /** 0 selects the highest version. */
  version: number
  was: readonly string[]
  dropped: readonly string[]
  /** The option of a function. It applies to the calls that the function makes. */
  strict?: boolean | undefined
  /** Whether a call of this target is strict. By default, the calling function decides. */
  strictCall?: boolean | undefined
  rules?: keyof typeof ruleVersions | undefined
  messageOrder?: 'arrival' | 'code' | undefined
  compensation?: Spec | undefined
  onContinue?: 'keep' | 'discard' | undefined
  /** Set for a forward-only function. */
  settings?: EncodedSettings | undefined
  defaults?: EncodedDefaults | undefined
  triggers?: readonly Trigger[] | undefined
  tool?: ToolRegistration | undefined
  /** Each call of the step supplies a closure, which runs instead of the body. */
  inline?: boolean
  /** Workers of other functions may run the calls of the step. */
  shared?: boolean
  /** The step or task has no effect. */
  readOnly?: boolean
  /** Set if the body calls a method of a resource. */
  method?: { resource: { name: string }; name: string }
  /** The step records its commit in a database. */
  transactional?: boolean
  /** Set for an entity type, which has no body of its own. */
  methods?: readonly Spec[]
  /** Set for a method of an entity. */
  entity?: EntitySpec
  /** For a request: the name of the function that receives it. */
  requestTo?: string
  address?: Address
  /** The options of one call. */
  key?: string | undefined
  conflict?: NewCall_KeyConflict | undefined
  delayMillis?: number
  domain?: string | undefined
  raiseErrors?: boolean | undefined
  refTag?: string | undefined
  workDigest?: bigint | undefined
  /** The file and line of a declaration with a body. */
  location?: string
  input: Format
  output: Format
  /** Unset if another program serves it. */
  body?: ((input: unknown) => unknown) | undefined
  /** The application's method, which the body of an entity's function calls. */
  methodBody?: unknown
}

/** Binds a method to an entity, or a request to an execution. */
export interface Address {
  /** The entity key, or the execution's key or id. Idempotency keys are unique within it. */
  scope: string
  /** Returns the input of the execution, which contains the address and the value. */
  encode(value: unknown): string
}

export const ruleVersions = { '0.3': FunctionRules.V0_3, '0.4': FunctionRules.V0_4, '0.6': FunctionRules.V0_6 }

/** Returns the rules that a function selects for new executions. */
export function rulesOf({ rules = '0.4' }: Spec): FunctionRules {
  return ruleVersions[rules]
}

/** Reports whether a function declares that its new executions are forward-only. */
export function isForwardOnly(target: Pick<Spec, 'rules'> | undefined): boolean {
  return target?.rules === '0.6'
}

export const spec = Symbol('spec')

/** A step, a function or an entity type. */
export interface Declaration {
  /** The declared name. */
  readonly name: string
  /** @hidden */
  readonly [spec]: Spec
}

const declarations: Declaration[] = []
const remoteSteps = new Map<string, Spec>()
/** The local and remote steps that declare a compensation, by name. */
const compensatedSteps = new Map<string, Spec>()
/** The declared requests, by the name of their function. */
const requests = new Map<string, Map<string, DeclaredRequest>>()

interface DeclaredRequest extends Omit<RequestRegistration, 'fields'> {
  input: Schema | undefined
  output: Schema | undefined
}

export function register(declaration: Declaration): Declaration {
  if (declaration[spec].body || declaration[spec].methods) declarations.push(declaration)
  else remoteSteps.set(declaration.name, declaration[spec])
  if (declaration[spec].compensation) compensatedSteps.set(declaration.name, declaration[spec])
  return declaration
}

/** Returns the steps of this process that declare a compensation with this name or earlier name. */
export function stepsUndoneBy(name: string): Spec[] {
  return [...compensatedSteps.values()].filter(
    ({ compensation }) => compensation && queuesOf(compensation).includes(name),
  )
}

/** Adds a request to the registration of a function. Several modules may declare the same request. */
export function registerRequest(fn: string, request: DeclaredRequest): void {
  const { name, starts, location } = request
  const byName = requests.get(fn) ?? new Map<string, DeclaredRequest>()
  const first = byName.get(name) ?? request
  if (first.starts !== starts) {
    const problem = `the request ${fn}.${name} is also declared at ${first.location} with starts: ${first.starts}`
    throw new TypeError(`${location}: ${problem}; share one declaration`)
  }
  if (first.tool && request.tool && JSON.stringify(first.tool) !== JSON.stringify(request.tool)) {
    throw new TypeError(
      `${location}: the request ${fn}.${name} is declared as another tool at ${first.location}; share one declaration`,
    )
  }
  // The last declaration provides the schemas, but a module that only sends the request may omit them.
  const schemas = { input: request.input ?? first.input, output: request.output ?? first.output }
  requests.set(fn, byName.set(name, { ...(request.tool ? request : first), ...schemas }))
}

export function requestsOf(fn: string): RequestRegistration[] {
  const declared = [...(requests.get(fn)?.values() ?? [])]
  return declared.map(({ input, output, ...request }) => ({ ...request, fields: payloadFields(input, output) }))
}

/** Returns the highest version of a function that this process declares. */
export function declaredFunction(name: string): Spec | undefined {
  const versions = declarations.flatMap(specsOf).filter((target) => target.kind === 'function' && target.name === name)
  return versions.sort((a, b) => b.version - a.version)[0]
}

function specsOf(declaration: Declaration): readonly Spec[] {
  const target = declaration?.[spec] as Spec | undefined
  if (target?.body || target?.methods) return target.methods ?? [target]
  throw new TypeError(`${declaration?.name} is not a result of pawl.step or pawl.fn, and is not an entity type`)
}

/** Returns all steps, functions and entity types that the process has declared so far. */
export function declared(): Declaration[] {
  return [...declarations]
}

/** The steps and functions of one worker, by the name of their queue. */
export class Catalog {
  readonly queues = new Map<string, Spec>()

  constructor(served: readonly Declaration[] = declarations) {
    for (const target of [...new Set(served)].flatMap(specsOf)) {
      for (const queue of queuesOf(target)) {
        const first = this.queues.get(queue)
        if (first) {
          throw new TypeError(`${target.location}: ${queue} is declared twice, first at ${first.location}; rename one`)
        }
        this.queues.set(queue, target)
      }
    }
    if (this.queues.size === 0) throw new TypeError('no step or function is declared; import their modules first')
  }

  get functions(): Spec[] {
    return [...this.queues.values()].filter((target) => target.kind === 'function')
  }

  registration(withTriggers = true): Registration {
    return {
      steps: [...this.queues].flatMap(([name, target]) =>
        target.kind === 'step' ? stepRegistration(name, target) : [],
      ),
      functions: this.functions.map(
        ({ name, version, location, entity, input, output, tool, strict, settings, messageOrder, triggers = [] }) => ({
          name,
          version,
          location,
          entity: entity?.type,
          inputFields: inputFieldsOf(input.schema),
          stateFields: entity && stateFieldsOf(entity),
          stateVersion: entity?.stateVersion,
          fields: payloadFields(input.schema, output.schema),
          tool,
          strict,
          settings,
          messageOrder,
          requests: requestsOf(name),
          triggers: withTriggers ? triggers : undefined,
        }),
      ),
    }
  }

  /** The tools that reject undeclared arguments only because that is the default. */
  get toolsClosedByDefault(): string[] {
    return this.functions.flatMap(({ name, tool }) => [
      ...(tool?.closedByDefault ? [name] : []),
      ...requestsOf(name).flatMap((request) => (request.tool?.closedByDefault ? `${name}.${request.name}` : [])),
    ])
  }

  /** Throws if a step calls a method that the resources do not provide. */
  checkMethods(resources: ReadonlyMap<object, unknown>): void {
    for (const { name, location, method } of this.queues.values()) {
      if (!method || typeof Object(resources.get(method.resource))[method.name] === 'function') continue
      const resource = method.resource.name
      const fix = resources.has(method.resource)
        ? 'provide an object that has this method'
        : `add ${resource}.provide(instance) to the resources option`
      throw new TypeError(`${location}: step ${name} calls ${resource}.${method.name}, which the worker lacks; ${fix}`)
    }
  }

  /** Reports whether the code declares the step or the function that a call refers to. */
  readonly declares = (name: string, kind: CallKind): boolean => {
    if (kind === CallKind.CHILD || kind === CallKind.START) return this.functions.some((target) => target.name === name)
    if (kind === CallKind.COMPENSATION && this.declares(name, CallKind.CHILD)) return true
    return kind !== CallKind.TASK && kind !== CallKind.SEND && (this.queues.has(name) || remoteSteps.has(name))
  }

  readonly declaresStrict = (name: string): boolean =>
    (this.queues.get(name) ?? remoteSteps.get(name))?.strictCall ?? false
}

function stepRegistration(name: string, step: Spec): StepRegistration {
  const { location, defaults, shared, compensation, input, output } = step
  const fields = payloadFields(input.schema, output.schema)
  const alsoRemote = remoteSteps.has(name)
  return { name, location, defaults, fields, shared, compensation: compensation?.name ?? '', alsoRemote }
}

export function queuesOf(target: Spec): string[] {
  return target.kind === 'step' ? [target.name, ...target.was] : (target.methods ?? [target]).map(queueOf)
}

export function queueOf({ name, version }: { name: string; version: number }): string {
  return `${name}.v${version}`
}
