import { go, href } from '../address'
import { call } from '../api/call'
import { useCall, useLive } from '../api/live'
import type { Account, Role } from '../api/types'
import { count } from '../format'
import { namespace } from '../namespace/selection'
import { type Action, ActionButton } from '../ui/action'
import { Card, Empty, Facts, Page } from '../ui/page'
import { deleteAction } from '../ui/registry'
import { Badge } from '../ui/status'
import { Table } from '../ui/table'
import { Tags, Time } from '../ui/text'
import { bindingColumns, grantTo } from './bindings'
import {
  AccessTab,
  accountHref,
  changed,
  ownAccessWarning,
  patternsOf,
  pollInterval,
  roleFields,
  Subject,
} from './parts'
import { Expiry, isOwnToken, issueToken, lifetimeField, revoke, TokenState } from './tokens'

const State = ({ of }: { of: Account }) =>
  of.disabled ? <Badge tone="quiet">Disabled</Badge> : <Badge tone="good">Enabled</Badge>

const roleNames = ({ bindings = [] }: Account) =>
  bindings.map(({ role = '', patterns }) => (patterns ? `${role} (${patterns.join(', ')})` : role))

export function AccountsPage() {
  const live = useCall('Access.ListAccounts', {}, pollInterval)
  const roles = useCall('Access.ListRoles', {}, pollInterval).data?.roles
  return (
    <AccessTab tab="Accounts" live={live} actions={<ActionButton action={create(roles)} disabled={!roles} />}>
      {({ accounts }) => (
        <Card>
          <Table
            rows={accounts}
            id={(a) => a.name}
            filterBy={(a) => `${a.name} ${a.description ?? ''} ${roleNames(a)}`}
            empty={
              <Empty command="pawl account create NAME --role ROLE">
                No accounts exist. An account is the identity of a program, such as a worker.
              </Empty>
            }
            columns={[
              ['Name', (a) => <a href={accountHref(a.name)}>{a.name}</a>],
              ['State', (a) => <State of={a} />],
              ['Roles', (a) => (a.bindings ? <Tags of={roleNames(a)} /> : <span class="muted">None</span>)],
              ['Tokens', (a) => count(a.tokenCount), 'number'],
              ['Description', (a) => a.description, 'prose'],
            ]}
          />
        </Card>
      )}
    </AccessTab>
  )
}

function create(roles?: Role[]): Action {
  return {
    label: 'New account',
    look: 'primary',
    operation: 'Access.PutAccount',
    says: 'Creates an account and its first token.',
    fields: {
      name: { label: 'Name', required: true, hint: 'Letters, digits and . _ @ -' },
      description: { label: 'Description' },
      ...roleFields(roles, true),
      lifetime: lifetimeField,
    },
    async run(values, requestId) {
      const { name, description, role, lifetime } = values
      const grant = role ? { roles: [role], patterns: patternsOf(values) } : {}
      await call('Access.PutAccount', { name, description, ...grant, createOnly: true, requestId })
      return issueToken(name, lifetime).catch((error: Error) => ({
        warnings: [{ message: `The account has no token yet. Create one on its page. ${error.message}` }],
      }))
    },
  }
}

async function read(name: string) {
  const [{ accounts }, { tokens }, { roles }] = await Promise.all([
    call('Access.ListAccounts'),
    call('Access.ListTokens', { subject: `account:${name}` }),
    call('Access.ListRoles'),
  ])
  return { account: accounts?.find((account) => account.name === name), tokens, roles }
}

export function AccountPage({ name }: { name: string }) {
  const { data, error } = useLive(() => read(name), name, pollInterval)
  const { account, tokens, roles } = data ?? {}
  const subject = `account:${name}`
  return (
    <Page
      title={name}
      parent={['Accounts', '/access']}
      live={{ error }}
      badge={account && <State of={account} />}
      actions={account && actions(account).map((action) => <ActionButton key={action.label} action={action} />)}
    >
      {data && !account && (
        <Card>
          <Empty>This account does not exist.</Empty>
        </Card>
      )}
      {account && (
        <>
          <div class="summary">
            <Facts
              of={{
                Subject: <code>{subject}</code>,
                Description: account.description,
                Created: <Time of={account.created} />,
                'Created by': account.createdBy && <Subject full of={account.createdBy} />,
              }}
            />
            <a href={href(['audit'], { subject: namespace === 'default' ? subject : `account:${namespace}/${name}` })}>
              Activity in the audit log
            </a>
          </div>
          <Card title="Roles" actions={<ActionButton action={grantTo(subject, roles)} />}>
            <Table
              rows={account.bindings}
              id={(b) => b.role}
              empty={<Empty>The account has no role, so it has no permissions.</Empty>}
              columns={bindingColumns(roles)}
            />
          </Card>
          <Card title="Tokens" actions={<ActionButton action={newToken(name)} />}>
            <Table
              rows={tokens}
              id={(t) => t.id}
              empty={<Empty>The account has no tokens.</Empty>}
              columns={[
                [
                  'ID',
                  (t) => (
                    <>
                      <code>{t.id}</code> {isOwnToken(t) && <small>(this session)</small>}
                    </>
                  ),
                ],
                ['State', (t) => <TokenState of={t} suspended={account.disabled} />],
                ['Created', (t) => <Time of={t.created} />],
                ['Expires', (t) => <Expiry of={t} />],
                ['Description', (t) => t.description, 'prose'],
                ['Actions', (t) => <ActionButton action={revoke(t, `token ${t.id}`)} />, 'controls'],
              ]}
            />
          </Card>
        </>
      )}
    </Page>
  )
}

function newToken(account: string): Action {
  return {
    label: 'New token',
    subject: `for ${account}`,
    operation: 'Access.IssueToken',
    says: 'Existing tokens stay valid. To rotate a token, deploy the new one and then revoke the old one.',
    fields: { description: { label: 'Description' }, lifetime: lifetimeField },
    run: ({ description, lifetime }) => issueToken(account, lifetime, description),
  }
}

function actions({ name = '', description, disabled }: Account): Action[] {
  const own = ownAccessWarning(`account:${name}`)
  return [
    {
      label: 'Edit',
      subject: name,
      operation: 'Access.PutAccount',
      says: 'Changes the description. Roles and tokens stay the same.',
      fields: { description: { label: 'Description', initial: description } },
      run: (values, requestId) => call('Access.PutAccount', { ...values, name, disabled, updateOnly: true, requestId }),
    },
    {
      label: disabled ? 'Enable' : 'Disable',
      subject: name,
      operation: 'Access.PutAccount',
      says: disabled
        ? 'The tokens of the account work again.'
        : `All tokens of the account stop working until you enable it again.${own}`,
      run: (_, requestId) =>
        changed(call('Access.PutAccount', { name, description, disabled: !disabled, updateOnly: true, requestId })),
    },
    deleteAction(
      name,
      'Access.DeleteAccount',
      `Permanently deletes the account with its tokens and bindings.${own}`,
      async (requestId) => {
        const outcome = await changed(call('Access.DeleteAccount', { name, requestId }))
        if (!outcome.warnings) go('/access')
        return outcome
      },
    ),
  ]
}
