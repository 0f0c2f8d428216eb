// Few users manage access, so these pages are a separate script that loads on first use.
import { once, useLive } from '../api/live'
import { session } from '../api/session'
import { useStore } from '../store'
import { Card, Empty, Loaded, Page } from '../ui/page'

const load = () =>
  import('./access').catch(() => {
    throw new Error('This page could not be loaded. Reload the page to try again.')
  })

export function AccessLoader({ path }: { path: string[] }) {
  const { options } = useStore(session)
  const script = useLive(load, null, once)
  if (options && !options.keyRequired)
    return (
      <Page title={path[0] === 'audit' ? 'Audit log' : 'Access'}>
        <Card>
          <Empty command="pawl init DIR">
            Accounts, roles and the audit log require a cluster key. See <a href="/docs/security">Security</a> in the
            manual.
          </Empty>
        </Card>
      </Page>
    )
  return <Loaded live={script}>{({ accessPageAt }) => accessPageAt(path)}</Loaded>
}
