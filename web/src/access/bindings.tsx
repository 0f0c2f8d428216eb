import { call } from '../api/call'
import { useCall } from '../api/live'
import type { Binding, Role } from '../api/types'
import { type Action, ActionButton } from '../ui/action'
import type { Field, Values } from '../ui/form'
import { Card, Empty } from '../ui/page'
import { type Column, Table } from '../ui/table'
import { Tags } from '../ui/text'
import { AccessTab, changed, ownAccessWarning, patternsOf, pollInterval, roleFields, Subject } from './parts'

export function BindingsPage() {
  const live = useCall('Access.ListBindings', {}, pollInterval)
  const roles = useCall('Access.ListRoles', {}, pollInterval).data?.roles
  const accounts = useCall('Access.ListAccounts', {}, pollInterval).data?.accounts
  const providers = useCall('Provider.List', {}, pollInterval).data?.providers
  const action = grant(roles, subjectFields(names(accounts), names(providers)), subjectOf)
  return (
    <AccessTab
      tab="Bindings"
      live={live}
      actions={<ActionButton action={{ ...action, look: 'primary' }} disabled={!roles} />}
    >
      {({ bindings }) => (
        <Card>
          <Table
            rows={bindings}
            id={(b) => `${b.subject} ${b.role}`}
            filterBy={(b) => `${b.subject} ${b.role}`}
            empty={
              <Empty command="pawl grant ROLE SUBJECT">
                No bindings exist. A binding grants a role to an account, a user, a group or a client certificate.
              </Empty>
            }
            columns={[['Subject', (b) => <Subject of={b.subject} />], ...bindingColumns(roles)]}
          />
        </Card>
      )}
    </AccessTab>
  )
}

export const bindingColumns = (roles: Role[] = []): Column<Binding>[] => [
  ['Role', (b) => b.role],
  ['Scope', (b) => (b.patterns ? <Tags of={b.patterns} /> : <span class="muted">Unrestricted</span>)],
  ['Role description', (b) => roles.find(({ name }) => name === b.role)?.description, 'prose'],
  ['Actions', (b) => <ActionButton action={remove(b)} />, 'controls'],
]

const names = (list?: { name?: string }[]) => list?.map(({ name }) => name!)

/** A list that is empty or that the user may not read becomes a text field. */
function subjectFields(accounts?: string[], providers?: string[]): Record<string, Field> {
  const field = (label: string, kinds: string[], more: Partial<Field>): Field => ({
    label,
    required: true,
    when: ({ kind }) => kinds.includes(kind),
    ...more,
  })
  return {
    kind: {
      label: 'Grant to',
      options: ['account', 'group', 'user', 'cert'],
      labels: { account: 'An account', group: 'A group', user: 'A user', cert: 'A client certificate' },
    },
    account: field('Account', ['account'], {
      options: accounts && ['', ...accounts],
      labels: { '': 'Choose an account' },
    }),
    provider: field('Identity provider', ['user', 'group'], { options: providers }),
    group: field('Group', ['group'], { hint: "A value of the provider's groups claim." }),
    user: field('User ID', ['user'], { hint: 'The sub claim. The Logins page shows it after the user has signed in.' }),
    cert: field('Certificate name', ['cert'], { hint: 'The first URI or DNS name of the certificate.' }),
  }
}

const subjectOf = (values: Values) =>
  `${values.kind}:${values.provider && `${values.provider}/`}${values[values.kind].trim()}`

function grant(roles: Role[] | undefined, fields: Record<string, Field>, subject: (values: Values) => string): Action {
  return {
    label: 'Grant role',
    operation: 'Access.PutBinding',
    says: 'The role takes effect at once. If the subject already has this role, its patterns are replaced.',
    fields: { ...fields, ...roleFields(roles) },
    run(values, requestId) {
      const binding = { subject: subject(values), role: values.role, patterns: patternsOf(values) }
      return changed(call('Access.PutBinding', { binding, requestId }))
    },
  }
}

export const grantTo = (subject: string, roles?: Role[]): Action => ({
  ...grant(roles, {}, () => subject),
  subject: `to ${subject}`,
})

function remove({ subject, role }: Binding): Action {
  return {
    label: 'Remove',
    subject: `${role} from ${subject}`,
    look: 'danger',
    operation: 'Access.DeleteBinding',
    says: `The subject loses this role at once, and keeps its other roles.${ownAccessWarning(subject)}`,
    run: (_, requestId) => changed(call('Access.DeleteBinding', { subject, role, requestId })),
  }
}
