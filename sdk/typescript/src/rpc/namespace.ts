// A server of version 0.5.0 or earlier ignores the namespace header, and would write to the default namespace.
// A connection with another namespace therefore sends no scoped request until its cluster has listed the feature.
import type { DescMethod } from '@bufbuild/protobuf'

/** The operations that concern the whole cluster and ignore the namespace, and the feature check itself. */
const unscoped = [
  /^(ClusterService\/(?!Activity$)|NamespaceService\/|ProviderService\/)/,
  /^(FunctionService\/Features|RetentionService\/(Erase|SetMemory)|AuditService\/(SetSink|Status))$/,
  /^AccessService\/(GetLoginOptions|Logout|Report|SetMode|PutRole|DeleteRole)$/,
]

/** Returns the name from the option or the environment, or an empty string. It throws if the name is invalid. */
export function resolveNamespace(option: string | undefined, env = process.env): string {
  const name = option ?? env.PAWL_NAMESPACE ?? ''
  if (typeof name === 'string' && /^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?)?$/.test(name)) return name
  throw new TypeError(
    `${option === undefined ? 'PAWL_NAMESPACE' : 'namespace'}: found ${JSON.stringify(name)}, ` +
      'want 1 to 63 lower-case letters, digits or hyphens, with no hyphen at the start or end',
  )
}

/** Reports whether a selected name, which may be empty, is a namespace that older servers lack. */
export function isCustomNamespace(namespace: string): boolean {
  return namespace !== '' && namespace !== 'default'
}

/** Reports whether an RPC or a download depends on the namespace. */
export function isScoped(target: DescMethod | string): boolean {
  return typeof target === 'string' || !unscoped.some((names) => names.test(`${target.parent.name}/${target.name}`))
}

/** Adds --namespace to the commands that a message recommends. */
export function withNamespaceFlag(message: string, namespace: string): string {
  if (!isCustomNamespace(namespace)) return message
  return message.replace(/`(pawl (?:execution|entity) [^`]*)`/g, (quoted, command: string) =>
    command.includes('--namespace') ? quoted : `\`${command} --namespace ${namespace}\``,
  )
}
