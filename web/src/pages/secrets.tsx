import { call } from '../api/call'
import { useCall } from '../api/live'
import { type Action, ActionButton } from '../ui/action'
import { Card, Empty, Page } from '../ui/page'
import { deleteAction } from '../ui/registry'
import { Table } from '../ui/table'
import { Copy, Time } from '../ui/text'

const put: Action = {
  label: 'Set a secret',
  operation: 'Setting.PutSecret',
  says: 'Saves the secret, replacing any secret with the same name. Tasks that refer to it receive its value, which is never shown again.',
  fields: { name: { label: 'Name', required: true }, value: { label: 'Value', kind: 'password', required: true } },
  run: ({ name, value }, requestId) => call('Setting.PutSecret', { name, value, requestId }),
}

const replace = (name?: string): Action => ({
  label: 'Replace',
  subject: name,
  operation: 'Setting.PutSecret',
  says: 'Replaces the value of the secret. The value is never shown again.',
  fields: { value: put.fields!.value },
  run: ({ value }, requestId) => call('Setting.PutSecret', { name, value, requestId }),
})

function Reference({ name }: { name?: string }) {
  const text = `\${workflow.secrets.${name}}`
  return (
    <>
      <code>{text}</code>
      <Copy text={text} label={`Copy the reference to ${name}`} />
    </>
  )
}

const remove = (name = '') =>
  deleteAction(
    name,
    'Setting.DeleteSecret',
    'Tasks that refer to this secret will no longer receive its value.',
    (requestId) => call('Setting.DeleteSecret', { name, requestId }),
  )

export function SecretsPage() {
  const live = useCall('Setting.ListSecrets', {}, 3000)
  return (
    <Page title="Secrets" live={live} actions={<ActionButton action={put} />}>
      {live.data && (
        <Card>
          <Table
            rows={live.data.secrets}
            filterBy={(s) => s.name}
            id={(s) => s.name}
            empty={<Empty command="pawl secret put NAME">No secrets are stored.</Empty>}
            columns={[
              ['Name', (s) => s.name],
              ['Reference', (s) => <Reference name={s.name} />, 'prose'],
              ['Updated', (s) => <Time of={s.updated ?? s.created} />],
              [
                'Actions',
                (s) => (
                  <>
                    <ActionButton action={replace(s.name)} /> <ActionButton action={remove(s.name)} />
                  </>
                ),
                'controls',
              ],
            ]}
          />
        </Card>
      )}
    </Page>
  )
}
