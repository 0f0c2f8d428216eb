import { call } from '../api/call'
import { useCall } from '../api/live'
import { type Action, ActionButton } from '../ui/action'
import { Card, Empty, Page } from '../ui/page'
import { deleteAction } from '../ui/registry'
import { Table } from '../ui/table'
import { Time } from '../ui/text'

const put: Action = {
  label: 'Set a secret',
  operation: 'Setting.PutSecret',
  says: 'It replaces the secret of the same name. Its value is never shown again; tasks that name it get it.',
  fields: { name: { label: 'Name', required: true }, value: { label: 'Value', kind: 'password', required: true } },
  run: ({ name, value }, requestId) => call('Setting.PutSecret', { name, value, requestId }),
}

const remove = (name = '') =>
  deleteAction(name, 'Setting.DeleteSecret', 'Tasks that name it no longer get its value.', (requestId) =>
    call('Setting.DeleteSecret', { name, requestId }),
  )

export function SecretsPage() {
  const live = useCall('Setting.ListSecrets', {}, 3000)
  return (
    <Page title="Secrets" live={live} actions={<ActionButton action={put} />}>
      {live.data && (
        <Card>
          <Table
            rows={live.data.secrets}
            id={(s) => s.name}
            empty={<Empty command="pawl secret put NAME">There is no secret.</Empty>}
            columns={[
              ['Name', (s) => s.name],
              ['In a definition', (s) => <code>{`\${workflow.secrets.${s.name}}`}</code>],
              ['Changed', (s) => <Time of={s.updated ?? s.created} />],
              ['Actions', (s) => <ActionButton action={remove(s.name)} />, 'controls'],
            ]}
          />
        </Card>
      )}
    </Page>
  )
}
