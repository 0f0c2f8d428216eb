import { call } from '../api/call'
import { once, useCall } from '../api/live'
import type { CheckIntegrationResponse } from '../api/types'
import { ActionButton, Button, useAttempt } from '../ui/action'
import { openDialog } from '../ui/dialog'
import { Card, Empty, Loaded, Page } from '../ui/page'
import { Json } from '../ui/payload'
import { deleteAction, putAction } from '../ui/registry'
import { Badge } from '../ui/status'
import { Table } from '../ui/table'
import { Time } from '../ui/text'

const create = putAction(
  'New integration',
  'Integration.Put',
  'Saves the integration, replacing any integration with the same name. Refer to passwords as ${workflow.secrets.NAME}.',
  { name: 'orders', type: 'nats', configuration: { url: 'nats://127.0.0.1:4222' } },
  (request) => call('Integration.Put', request),
)

const remove = (name = '') =>
  deleteAction(
    name,
    'Integration.Delete',
    'Steps and handlers that use this integration will stop working.',
    (requestId) => call('Integration.Delete', { name, requestId }),
  )

export function IntegrationsPage() {
  const live = useCall('Integration.List', {}, 3000)
  return (
    <Page title="Integrations" live={live} actions={<ActionButton action={create} />}>
      {live.data && (
        <Card>
          <Table
            rows={live.data.integrations}
            filterBy={(i) => `${i.name} ${i.type}`}
            id={(i) => i.name}
            empty={
              <Empty command="pawl integration put FILE">
                No integrations are configured. An integration connects to Kafka, NATS, a webhook, an LLM or an MCP
                server.
              </Empty>
            }
            columns={[
              ['Name', (i) => i.name],
              ['Type', (i) => i.type],
              ['State', (i) => <Badge tone={i.enabled ? 'good' : 'quiet'}>{i.enabled ? 'Enabled' : 'Disabled'}</Badge>],
              ['Updated', (i) => <Time of={i.updated ?? i.created} />],
              ['Connection', (i) => <Check name={i.name} />, 'prose'],
              [
                'Actions',
                ({ name = '' }) => (
                  <>
                    <button onClick={() => openDialog(name, <Settings name={name} />)}>Show</button>{' '}
                    <ActionButton action={remove(name)} />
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

function Settings({ name }: { name: string }) {
  return (
    <div class="stack">
      <Loaded live={useCall('Integration.Get', { name }, once)}>
        {({ integration }) => <Json title="Integration" text={integration?.source} />}
      </Loaded>
    </div>
  )
}

function Check({ name }: { name?: string }) {
  const { data, error, busy, attempt } = useAttempt<CheckIntegrationResponse>()
  const problem = error?.message ?? data?.problem
  return (
    <div class="actions" aria-live="polite">
      <Button
        operation="Integration.Check"
        disabled={busy}
        onClick={() => attempt(() => call('Integration.Check', { name }))}
      >
        Check connection
      </Button>
      {busy && 'Connecting…'}
      {problem ? (
        <>
          <Badge tone="bad">Failed</Badge>
          {problem}
        </>
      ) : (
        data && <Badge tone="good">Connected</Badge>
      )}
    </div>
  )
}
