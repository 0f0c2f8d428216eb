// Decides whether the default of a schema can be evaluated without side effects. It never calls a factory.
import type { Runtime, Session } from 'node:inspector'
import { runInThisContext } from 'node:vm'
import { nodeRequire } from './node-require.js'

/** Matches an arrow function that returns a literal or a variable, without a call, an operator or an assignment. */
const plainFactory = /^\(\)\s*=>\s*\(?(?:(?!\b(?:new|delete)\b)[\w$\s,:[\]{}]|[.-]\d|'[^'\\]*'|"[^"\\]*"|![01])*\)?$/
/** The global variable that passes a function to the inspector. It exists only during one synchronous call. */
const inspectedName = '__pawlInspected'

/** Reports whether a value is a factory that only returns a literal or a variable. */
export function isPlainFactory(factory: unknown): factory is () => unknown {
  return typeof factory === 'function' && plainFactory.test(String(factory))
}

/**
 * Reports whether the default of a Zod 4 definition is a constant or a plain factory. Zod 4 keeps either in the closure
 * of a getter, which only the inspector can read. It returns false if the runtime has no inspector.
 */
export function hasPlainDefault(definition: object): boolean {
  const getter: unknown = Reflect.getOwnPropertyDescriptor(definition, 'defaultValue')?.get
  if (!getter) return true
  try {
    const variables = closureOf(getter)
    const isPlain = ({ value }: Runtime.PropertyDescriptor) =>
      value !== undefined && (value.type !== 'function' || plainFactory.test(value.description ?? ''))
    return variables.length > 0 && variables.every(isPlain)
  } catch {
    return false
  }
}

/** Returns the variables of a function's innermost closure. The session is synchronous, and opens no port. */
function closureOf(target: unknown): Runtime.PropertyDescriptor[] {
  const session = new (nodeRequire()('node:inspector') as { Session: typeof Session }).Session()
  const post = (method: string, params: object) => {
    let reply: object | undefined
    session.post(method, params, (_error, result) => (reply = result))
    return reply
  }
  const propertiesOf = (object: Runtime.RemoteObject | undefined) =>
    post('Runtime.getProperties', {
      objectId: object?.objectId,
      ownProperties: true,
    }) as Runtime.GetPropertiesReturnType
  const mainGlobal = runInThisContext('globalThis') as object // Jest runs this module in another context.
  session.connect()
  try {
    Reflect.set(mainGlobal, inspectedName, target)
    const { result } = post('Runtime.evaluate', { expression: inspectedName }) as Runtime.EvaluateReturnType
    const scopes = propertiesOf(result).internalProperties?.find(({ name }) => name === '[[Scopes]]')
    const scope = propertiesOf(scopes?.value).result[0]?.value
    return scope?.description?.startsWith('Closure') ? propertiesOf(scope).result : []
  } finally {
    Reflect.deleteProperty(mainGlobal, inspectedName)
    session.disconnect()
  }
}
