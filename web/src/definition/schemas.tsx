import { go, href, useParams } from '../address'
import { call } from '../api/call'
import { useCall } from '../api/live'
import type { CheckSchemaResponse, Schema } from '../api/types'
import { ActionButton, Button, useAttempt } from '../ui/action'
import { Form, useFields } from '../ui/form'
import { Card, Empty, Page } from '../ui/page'
import { Json } from '../ui/payload'
import { deleteAction, putAction } from '../ui/registry'
import { Failure, Problems } from '../ui/status'
import { Table } from '../ui/table'
import { Time } from '../ui/text'
import { DefinitionTabs } from './list'

const put = (label: string, initial: string | object) =>
  putAction(
    label,
    'Schema.Put',
    'Saves the schema, replacing any schema with the same name and version.',
    initial,
    (request) => call('Schema.Put', request),
  )

const create = put('New schema', {
  name: 'person',
  version: 1,
  type: 'JSON',
  data: { type: 'object', required: ['name'] },
})

export function SchemasPage() {
  const live = useCall('Schema.List', {}, 3000)
  const schemas = live.data?.schemas ?? []
  const newest = new Map(schemas.map((schema) => [schema.name, schema]))
  return (
    <Page title="Schemas" live={live} actions={<ActionButton action={create} />}>
      <DefinitionTabs current="Schemas" />
      {live.data && (
        <Card>
          <Table
            rows={[...newest.values()]}
            filterBy={(s) => s.name}
            id={(s) => s.name}
            empty={
              <Empty command="pawl schema put FILE">
                No schemas are registered. Schemas validate payloads and define the forms of human tasks.
              </Empty>
            }
            columns={[
              ['Name', (s) => <a href={href(['schemas', s.name])}>{s.name}</a>],
              ['Versions', (s) => <Versions of={schemas.filter(({ name }) => name === s.name)} />],
              ['Type', (s) => s.type],
              ['Updated', (s) => <Time of={s.updated ?? s.created} />],
            ]}
          />
        </Card>
      )}
    </Page>
  )
}

function Versions({ of }: { of: Schema[] }) {
  return (
    <span class="tags">
      {of.map(({ name, version }) => (
        <a href={href(['schemas', name], { version })}>
          <code>v{version}</code>
        </a>
      ))}
    </span>
  )
}

export function SchemaPage({ name }: { name: string }) {
  const live = useCall('Schema.Get', { name, version: Number(useParams().version ?? 0) }, 3000)
  const { source, version } = live.data?.schema ?? {}
  const {
    values: { document },
    inputs,
  } = useFields({ document: { label: 'Payload', kind: 'code', initial: '{}' } })
  const { data, error, attempt } = useAttempt<CheckSchemaResponse>()
  const remove = deleteAction(
    `${name} version ${version}`,
    'Schema.Delete',
    'Definitions that refer to this schema will no longer validate their payloads against it.',
    (requestId) => call('Schema.Delete', { name, version, requestId }).then(() => go('/schemas')),
  )
  return (
    <Page
      title={name}
      parent={['Schemas', '/schemas']}
      badge={source && <span class="muted">version {version}</span>}
      live={live}
      actions={
        source && (
          <>
            <ActionButton action={put('Edit', source)} />
            <ActionButton action={remove} />
          </>
        )
      }
    >
      {source && (
        <div class="halves">
          <Card>
            <div class="stack tall">
              <Json title="Schema" text={source} />
            </div>
          </Card>
          <Card title="Validate a payload">
            <Form onSubmit={() => attempt(() => call('Schema.Check', { name, version, document }))}>
              {inputs}
              <div class="actions">
                <Button operation="Schema.Check">Validate</Button>
              </div>
              <Failure error={error} />
              {data && <Problems of={data.problems} />}
            </Form>
          </Card>
        </div>
      )}
    </Page>
  )
}
