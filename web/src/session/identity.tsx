// The menu entries that show who is signed in.
import { address, href } from '../address'
import { isSignedIn, session, signOut } from '../api/session'
import type { WhoAmIResponse } from '../api/types'
import { prefix } from '../namespace/selection'
import { useStore } from '../store'
import { openDialog } from '../ui/dialog'
import { Icon } from '../ui/icon'
import { Facts } from '../ui/page'
import { Failure } from '../ui/status'
import { Copy, Tags, Time } from '../ui/text'

export function Identity() {
  const current = useStore(session)
  const { pathname, search } = useStore(address)
  const { caller, options } = current
  if (!caller) return null
  const name = caller.name || caller.subject?.replace(/^account:/, '')
  const leave = () =>
    signOut().catch((error) =>
      openDialog(
        'You are still signed in',
        <div class="stack">
          <Failure error={error} />
        </div>,
      ),
    )
  return (
    <>
      {caller.mode === 'ACCESS_MODE_OPEN' && (
        <a
          class="unsecured"
          href={isSignedIn(current) ? '/access/mode' : '/docs/security'}
          title="Anybody who can reach this cluster can read and change its data."
        >
          <Icon name="unlocked" />
          Not secured
        </a>
      )}
      {isSignedIn(current) ? (
        <div class="identity" role="group" aria-label="Session">
          <button
            class="plain"
            title={`Signed in as ${name}`}
            onClick={() => openDialog('Your session', <Details of={caller} />)}
          >
            <strong>{name}</strong>
            <small>{caller.roles?.join(', ') ?? withoutRole(caller)}</small>
          </button>
          <button class="plain" aria-label="Sign out" title="Sign out" onClick={leave}>
            <Icon name="exit" />
          </button>
        </div>
      ) : (
        options?.keyRequired && (
          <a href={href(['login'], { return: pathname + search })}>
            <Icon name="person" />
            Sign in
          </a>
        )
      )}
    </>
  )
}

/** Describes a caller without a role. The cluster's administrators need none outside the default namespace. */
function withoutRole({ subject, permissions }: WhoAmIResponse): string {
  if (subject === 'root') return 'key holder'
  return permissions?.some(({ permission }) => permission === 'cluster.admin') ? 'cluster admin' : 'no role'
}

function Details({ of: caller }: { of: WhoAmIResponse }) {
  const permissions = caller.permissions?.map(({ permission = '', patterns }) =>
    patterns ? `${permission} (${patterns.join(', ')})` : permission,
  )
  return (
    <div class="stack">
      <Facts
        of={{
          Name: caller.name,
          Subject: (
            <>
              <code>{caller.subject}</code>
              <Copy text={caller.subject ?? ''} label="Copy subject" />
            </>
          ),
          Groups: caller.groups && <Tags of={caller.groups} />,
          Roles: caller.roles?.join(', ') ?? (prefix ? 'None in this namespace' : 'None'),
          Permissions: permissions ? <Tags of={permissions} /> : 'None',
          'Token ID': caller.tokenId && <code>{caller.tokenId}</code>,
          Expires: caller.expires ? <Time of={caller.expires} /> : 'Never',
        }}
      />
    </div>
  )
}
