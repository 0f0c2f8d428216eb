// These scripts load on first use, so that the first page stays small.
import type { ComponentChildren } from 'preact'
import { once, useLive } from './api/live'
import { Loaded } from './ui/page'

/** Returns a component that loads a script and passes its exports to the component's child function. */
function lazyScript<T>(load: () => Promise<T>) {
  const read = () =>
    load().catch(() => {
      throw new Error('This page could not be loaded. Reload the page to try again.')
    })
  return ({ children }: { children: (script: T) => ComponentChildren }) => (
    <Loaded live={useLive(read, null, once)}>{children}</Loaded>
  )
}

export const AccessScript = lazyScript(() => import('./access/access'))
export const NamespaceScript = lazyScript(() => import('./namespace/namespaces'))
export const PageScript = lazyScript(() => import('./pages/pages'))
export const PolicyScript = lazyScript(() => import('./policy/policies'))
