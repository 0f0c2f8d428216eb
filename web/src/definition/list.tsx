import { href } from '../address'
import { useCall } from '../api/live'
import { executionsWhere } from '../search/links'
import { Card, Empty, Page, Tabs } from '../ui/page'
import { Table } from '../ui/table'
import { Time } from '../ui/text'

export const DefinitionTabs = ({ current }: { current: string }) => (
  <Tabs
    label="Kinds"
    current={current}
    tabs={{ Workflows: '/definitions', 'Task types': '/task-types', Schemas: '/schemas' }}
  />
)

export function DefinitionsPage() {
  const live = useCall('Definition.List', {}, 3000)
  const newest = new Map(live.data?.definitions?.map((definition) => [definition.name, definition]))
  return (
    <Page
      title="Definitions"
      live={live}
      actions={
        <a class="button primary" href="/editor">
          New workflow
        </a>
      }
    >
      <DefinitionTabs current="Workflows" />
      {live.data && (
        <Card>
          <Table
            rows={[...newest.values()]}
            id={(d) => d.name}
            empty={<Empty command="pawl definition apply FILE">No workflow is registered.</Empty>}
            columns={[
              ['Name', (d) => <a href={href(['definitions', d.name])}>{d.name}</a>],
              ['Newest version', (d) => d.version ?? 0],
              ['Changed', (d) => <Time of={d.updated ?? d.created} />],
              ['Executions', (d) => <a href={executionsWhere({ workflowType: d.name })}>Executions</a>, 'controls'],
            ]}
          />
        </Card>
      )}
    </Page>
  )
}
