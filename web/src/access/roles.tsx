import { href } from '../address'
import { call } from '../api/call'
import { useCall } from '../api/live'
import type { Role } from '../api/types'
import { type Action, ActionButton } from '../ui/action'
import type { Field } from '../ui/form'
import { Card } from '../ui/page'
import { deleteAction } from '../ui/registry'
import { Table } from '../ui/table'
import { Tags } from '../ui/text'
import { AccessTab, changed, pollInterval } from './parts'

const descriptions: Partial<Record<string, string>> = {
  'definition.read': 'Read definitions, schedules, queues, workers and the names of secrets.',
  'definition.write': 'Change definitions, schedules, handlers and integrations. An author can use every secret.',
  'execution.read': 'Read and search executions, tasks and logs.',
  'execution.start': 'Start executions of registered definitions.',
  'execution.signal': 'Signal executions, send messages and answer human tasks.',
  'execution.operate': 'Pause, retry, terminate and repair executions. Pause queues and schedules.',
  'execution.delete': 'Delete executions and set retention rules.',
  'event.publish': 'Publish events.',
  'task.work': 'Poll for tasks and report their results.',
  'secret.write': 'Set and delete secrets and variables.',
  'access.manage': 'Manage accounts, tokens and bindings.',
  'audit.read': 'Read the audit log.',
  'cluster.read': 'Read the cluster status and metrics.',
  'cluster.admin': 'Manage members, backups, roles, providers and the access mode.',
}

export function RolesPage() {
  const live = useCall('Access.ListRoles', {}, pollInterval)
  const { roles = [], permissions = [] } = live.data ?? {}
  const create = <ActionButton action={{ ...put(permissions, roles), look: 'primary' }} disabled={!live.data} />
  return (
    <AccessTab tab="Roles" live={live} actions={create}>
      {() => (
        <>
          <Card>
            <Table
              rows={roles.toSorted((a, b) => Number(!!a.builtIn) - Number(!!b.builtIn))}
              id={(r) => r.name}
              columns={[
                ['Role', (r) => <a href={href(['access', 'bindings'], { filter: r.name })}>{r.name}</a>],
                ['Description', (r) => r.description, 'prose'],
                ['Permissions', (r) => <Tags of={r.permissions} />, 'prose'],
                [
                  'Actions',
                  (r) =>
                    r.builtIn ? (
                      <small>Built-in</small>
                    ) : (
                      <>
                        <ActionButton action={put(permissions, roles, r)} /> <ActionButton action={remove(r)} />
                      </>
                    ),
                  'controls',
                ],
              ]}
            />
          </Card>
          <Card title="Permissions" actions={<a href="/docs/permissions">Permissions by operation</a>}>
            <Table
              rows={permissions}
              id={(p) => p}
              columns={[
                ['Permission', (p) => <code>{p}</code>],
                ['Allows', (p) => descriptions[p], 'prose'],
                ['Roles', (p) => roles.flatMap((r) => (r.permissions?.includes(p) ? r.name : [])).join(', '), 'prose'],
              ]}
            />
          </Card>
        </>
      )}
    </AccessTab>
  )
}

/** Edits a role, or creates one if none is given. */
function put(permissions: string[], roles: Role[], role?: Role): Action {
  const checkboxes = permissions.map((name): [string, Field] => [
    name,
    {
      label: name,
      kind: 'checkbox',
      hint: descriptions[name],
      initial: role?.permissions?.includes(name) ? 'true' : '',
    },
  ])
  return {
    label: role ? 'Edit' : 'New role',
    subject: role?.name,
    operation: 'Access.PutRole',
    says: role ? 'The change applies at once to every subject with this role.' : 'Creates a custom role.',
    fields: {
      ...(!role && { name: { label: 'Name', required: true } }),
      description: { label: 'Description', initial: role?.description },
      ...Object.fromEntries(checkboxes),
    },
    async run({ name = role?.name, description, ...chosen }, requestId) {
      if (!role && roles.some((other) => other.name === name)) throw new Error(`The role ${name} already exists.`)
      return changed(
        call('Access.PutRole', { name, description, permissions: permissions.filter((p) => chosen[p]), requestId }),
      )
    },
  }
}

const remove = ({ name = '' }: Role) =>
  deleteAction(name, 'Access.DeleteRole', 'Deletes the role and removes it from every subject.', (requestId) =>
    changed(call('Access.DeleteRole', { name, requestId })),
  )
