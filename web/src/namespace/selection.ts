// The path prefix /ns/NAME of the page's URL selects a namespace. It never changes while the page is loaded: a switch
// loads the console again, so no data of one namespace stays in memory for another.

const match = /^\/ns\/([^/]+)/.exec(location.pathname)

/** The prefix of every request and link, or '' if the URL selects no namespace. */
export const prefix = match?.[0] ?? ''

export const namespace = match?.[1] ?? 'default'

/** Adds the prefix to a path of the console. It returns other URLs, and paths that select a namespace, unchanged. */
export const withPrefix = (to: string): string => (/^\/(?!\/|ns\/|docs|auth\/)/.test(to) ? prefix + to : to)

/** Adds the namespace to a CLI command that does not select one. */
export const withNamespaceFlag = (line: string): string =>
  prefix ? line.replace(/^pawl (?!init|provider|namespace|.*--namespace )/, `pawl --namespace ${namespace} `) : line
