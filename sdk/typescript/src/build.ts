import { inspect } from 'node:util'

/** Returns the build option or its default, which a test kit ignores. The cluster validates the name. */
export function resolveBuild(options: { build?: string; domain?: string }, inTestKit: boolean): string {
  const { build = inTestKit ? '' : (process.env.PAWL_BUILD ?? ''), domain } = options
  if (typeof build !== 'string')
    throw new TypeError(`build is ${inspect(build)}, but must be a string such as shop/4f2a`)
  if (build && domain) {
    const advice = "remove the domain, or unset PAWL_BUILD or pass build: ''"
    throw new TypeError(`a worker cannot have both the build ${build} and the domain ${domain}; ${advice}`)
  }
  return build
}
