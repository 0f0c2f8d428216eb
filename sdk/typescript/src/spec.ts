import { CallKind } from './gen/function_pb.js'
import type { Format } from './payload.js'

/** Describes a step, function, workflow or task type without its TypeScript types. */
export interface Spec {
  kind: 'step' | 'function' | 'workflow' | 'task'
  name: string
  /** 0 selects the highest version. */
  version: number
  was: readonly string[]
  dropped: readonly string[]
  strict?: boolean | undefined
  compensation?: Spec | undefined
  onContinue?: 'keep' | 'discard' | undefined
  input: Format
  output: Format
  /** Unset if another program serves it. */
  body?: ((input: unknown) => unknown) | undefined
}

export const spec = Symbol('spec')

/** A step or a function. */
export interface Declaration {
  readonly name: string
  readonly [spec]: Spec
}

const declarations: Declaration[] = []
const remoteSteps = new Set<string>()

export function register(declaration: Declaration): Declaration {
  if (declaration[spec].body) declarations.push(declaration)
  else remoteSteps.add(declaration.name)
  return declaration
}

/** Returns all steps and functions that the process has declared so far. */
export function declared(): Declaration[] {
  return [...declarations]
}

/** The steps and functions of one worker, by the name of their queue. */
export class Catalog {
  readonly queues = new Map<string, Spec>()

  constructor(served: readonly Declaration[] = declarations) {
    for (const declaration of new Set(served)) {
      const target = declaration?.[spec] as Spec | undefined
      if (!target?.body) throw new TypeError(`${declaration?.name} is not a result of pawl.step or pawl.fn`)
      for (const queue of target.kind === 'step' ? [target.name, ...target.was] : [queueOf(target)]) {
        if (this.queues.has(queue)) throw new TypeError(`${queue} is declared twice`)
        this.queues.set(queue, target)
      }
    }
    if (this.queues.size === 0) throw new TypeError('no step or function is declared; import their modules first')
  }

  get functions(): Spec[] {
    return [...this.queues.values()].filter((target) => target.kind === 'function')
  }

  /** Reports whether the code declares the step or the function that a call refers to. */
  readonly declares = (name: string, kind: CallKind): boolean => {
    if (kind === CallKind.CHILD || kind === CallKind.START) return this.functions.some((target) => target.name === name)
    return kind !== CallKind.TASK && (this.queues.has(name) || remoteSteps.has(name))
  }
}

export function queueOf({ name, version }: { name: string; version: number }): string {
  return `${name}.v${version}`
}
