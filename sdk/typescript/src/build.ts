import { inspect } from 'node:util'

/** The meaning of a build option. At most one of the two fields is not empty. */
export interface Deployment {
  /** A pinned build, such as `shop/4f2a`. */
  build: string
  /** The name of an application that is not pinned. */
  application: string
}

/**
 * Resolves the build option and PAWL_BUILD, which a test kit ignores. The variable overrides the option only if it is
 * a build of the application that the option names. The cluster validates the name.
 */
export function resolveBuild(options: { build?: string; domain?: string }, inTestKit: boolean): Deployment {
  const variable = inTestKit ? '' : (process.env.PAWL_BUILD ?? '')
  const { build: option = variable, domain } = options
  if (typeof option !== 'string')
    throw new TypeError(`build is ${inspect(option)}, but must be a string such as shop or shop/4f2a`)
  const build = option && !option.includes('/') && variable.startsWith(`${option}/`) ? variable : option
  if (!build.includes('/')) return { build: '', application: build }
  if (domain) {
    const advice = "remove the domain, or unset PAWL_BUILD or pass build: ''"
    throw new TypeError(`a worker cannot have both the build ${build} and the domain ${domain}; ${advice}`)
  }
  return { build, application: '' }
}
