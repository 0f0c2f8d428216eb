// The pages of policies, task types and schemas are a separate script, so that the first page stays small.
import type { ComponentChildren } from 'preact'
import { once, useLive } from '../api/live'
import { Loaded } from '../ui/page'

const load = () =>
  import('./policies').catch(() => {
    throw new Error('This page could not be loaded. Reload the page to try again.')
  })

export function PolicyScript({ children }: { children: (script: typeof import('./policies')) => ComponentChildren }) {
  return <Loaded live={useLive(load, null, once)}>{children}</Loaded>
}
