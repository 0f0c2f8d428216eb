// Components and form fields that several access pages share.
import type { ComponentChildren } from 'preact'
import { href } from '../address'
import type { Live } from '../api/live'
import { checkSession, session } from '../api/session'
import type { AccessChangeResponse, Role } from '../api/types'
import { localSubject } from '../namespace/subject'
import type { Outcome } from '../ui/action'
import type { Field, Values } from '../ui/form'
import { Loaded, Page, Tabs } from '../ui/page'

/** Access data changes rarely. */
export const pollInterval = 3000

const tabs = {
  Accounts: '/access',
  Roles: '/access/roles',
  Bindings: '/access/bindings',
  Logins: '/access/logins',
  Providers: '/access/providers',
  Mode: '/access/mode',
}

interface TabProps<T> {
  tab: keyof typeof tabs
  live: Live<T>
  actions?: ComponentChildren
  children: (data: T) => ComponentChildren
}

export function AccessTab<T>({ tab, live, actions, children }: TabProps<T>) {
  return (
    <Page title="Access" actions={actions} live={live.data ? { error: live.error } : undefined}>
      <Tabs label="Access pages" current={tab} tabs={tabs} />
      <Loaded live={live}>{children}</Loaded>
    </Page>
  )
}

export const accountOf = (subject = ''): string | undefined => /^account:(.+)/.exec(subject)?.[1]

/** Returns the page of an account. The name of an account of another namespace is NAMESPACE/NAME. */
export function accountHref(name = ''): string {
  const [own, owner] = name.split('/').reverse()
  return (owner ? `/ns/${owner}` : '') + href(['access', 'accounts', own])
}

/** Shows a subject, with a link if it is an account. Set full unless the subject is relative to the namespace. */
export function Subject({ of, full }: { of?: string; full?: boolean }) {
  const account = accountOf(full ? localSubject(of) : of)
  return account ? <a href={accountHref(account)}>{of}</a> : <span title={of}>{of}</span>
}

/** Returns a warning for a dialog if the change affects the user's own subject or one of their groups. */
export function ownAccessWarning(subject = ''): string {
  const { subject: own, groups = [] } = session.value.caller ?? {}
  return [localSubject(own), ...groups].includes(subject) ? ' This affects your own session.' : ''
}

/** Waits for a change of access, which may affect the user's own permissions, and reports lagging nodes. */
export async function changed(response: Promise<AccessChangeResponse>): Promise<Outcome> {
  const { pendingNodes } = await response
  await checkSession()
  const message = `These nodes have not applied the change yet, and may serve stale reads under the old permissions: ${pendingNodes?.join(', ')}.`
  return { warnings: pendingNodes && [{ message }] }
}

/** Returns the fields for a role and its patterns. With an optional role, the user can choose none. */
export function roleFields(roles: Role[] = [], optional = false): Record<string, Field> {
  const labels = Object.fromEntries(
    roles.map(({ name, description }) => [name, description ? `${name}: ${description}` : name]),
  )
  return {
    role: {
      label: 'Role',
      options: ['', ...roles.map(({ name }) => name!)],
      labels: { ...labels, '': optional ? 'No role' : 'Choose a role' },
      required: !optional,
    },
    patterns: {
      label: 'Patterns',
      hint: 'Optional. Restricts the role to these queues, definitions or events, such as email*, sms. Separate patterns with commas.',
      when: ({ role }) => roles.some(({ name, takesPatterns }) => name === role && takesPatterns),
    },
  }
}

export const patternsOf = ({ patterns }: Values): string[] =>
  patterns
    .split(',')
    .map((pattern) => pattern.trim())
    .filter(Boolean)
