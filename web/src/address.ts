// All that a page shows is said by its address, so that it can be sent to somebody else.
import { options } from 'preact'
import { prefix, withPrefix } from './namespace/selection'
import { Store, useStore } from './store'

function currentAddress(): URL {
  const url = new URL(location.href)
  url.pathname = url.pathname.slice(prefix.length)
  return url
}

/** The page's URL without the namespace prefix. Pages write paths without it, and go and rendered links add it. */
export const address = new Store(currentAddress())

export type Params = Record<string, string | number | undefined>

/** Makes an address; empty parameters are left out. */
export function href(path: (string | undefined)[], params: Params = {}): string {
  return withParams('/' + path.map((part) => encodeURIComponent(part ?? '')).join('/'), params)
}

/** The current address with some parameters changed. */
export function here(params: Params): string {
  return withParams(address.value.pathname, { ...Object.fromEntries(address.value.searchParams), ...params })
}

function withParams(path: string, params: Params): string {
  const given = Object.entries(params).filter(([, value]) => value)
  return given.length ? `${path}?${new URLSearchParams(given.map(([name, value]) => [name, String(value)]))}` : path
}

export function useParams(): Partial<Record<string, string>> {
  return Object.fromEntries(useStore(address).searchParams)
}

export function go(to: string, replace = false): void {
  to = withPrefix(to)
  if (to.startsWith('/ns/') && !to.startsWith(`${prefix || '/'}/`)) return location[replace ? 'replace' : 'assign'](to)
  const before = location.pathname
  history[replace ? 'replaceState' : 'pushState'](null, '', to)
  address.set(currentAddress())
  if (location.pathname !== before) scrollTo(0, 0)
}

/** Lets links within the console, and the browser's back and forward, work without loading it again. */
export function followLinks(): void {
  // Every rendered link gets the prefix, so that it also keeps the namespace when it is copied or opened in a new tab.
  const previous = options.vnode
  options.vnode = (vnode) => {
    const props = vnode.props as { href?: string }
    if (vnode.type === 'a' && props.href) props.href = withPrefix(props.href)
    previous?.(vnode)
  }
  addEventListener('popstate', () => address.set(currentAddress()))
  addEventListener('click', (event) => {
    const link = (event.target as Element).closest('a')
    const to = link?.getAttribute('href')
    if (
      !to?.startsWith('/') ||
      to.startsWith('/docs') ||
      to.startsWith('/auth/') ||
      link?.hasAttribute('download') ||
      event.ctrlKey ||
      event.metaKey ||
      event.shiftKey ||
      event.altKey
    )
      return
    event.preventDefault()
    go(to, link?.hasAttribute('data-replace'))
  })
}
