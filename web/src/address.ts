// All that a page shows is said by its address, so that it can be sent to somebody else.
import { Store, useStore } from './store'

export const address = new Store(new URL(location.href))

export type Params = Record<string, string | number | undefined>

/** Makes an address; empty parameters are left out. */
export function href(path: (string | undefined)[], params: Params = {}): string {
  return withParams('/' + path.map((part) => encodeURIComponent(part ?? '')).join('/'), params)
}

/** The current address with some parameters changed. */
export function here(params: Params): string {
  return withParams(location.pathname, { ...Object.fromEntries(address.value.searchParams), ...params })
}

function withParams(path: string, params: Params): string {
  const given = Object.entries(params).filter(([, value]) => value)
  return given.length ? `${path}?${new URLSearchParams(given.map(([name, value]) => [name, String(value)]))}` : path
}

export function useParams(): Partial<Record<string, string>> {
  return Object.fromEntries(useStore(address).searchParams)
}

export function go(to: string, replace = false): void {
  const before = location.pathname
  history[replace ? 'replaceState' : 'pushState'](null, '', to)
  address.set(new URL(location.href))
  if (location.pathname !== before) scrollTo(0, 0)
}

/** Lets links within the console, and the browser's back and forward, work without loading it again. */
export function followLinks(): void {
  addEventListener('popstate', () => address.set(new URL(location.href)))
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
