import { useMemo } from 'preact/hooks'
import { href } from '../address'
import { once, useCall } from '../api/live'
import { isDenied } from '../api/request'
import type { Definition } from '../api/types'
import { count, words } from '../format'
import { asText, fieldsOf } from '../json'
import { executionStatuses } from '../search/complete'
import { query } from '../search/links'
import { LinkButton } from '../ui/action'
import { WhenVisible } from '../ui/lazy'
import { Card, Empty, Page, Tabs } from '../ui/page'
import { Badge, StatusIcon } from '../ui/status'
import { Table } from '../ui/table'
import { Time } from '../ui/text'

export const DefinitionTabs = ({ current }: { current: string }) => (
  <Tabs
    label="Definition types"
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
        <LinkButton operation="Definition.Apply" look="primary" href="/editor">
          New workflow
        </LinkButton>
      }
    >
      <DefinitionTabs current="Workflows" />
      {live.data && (
        <Card>
          <Table
            rows={[...newest.values()]}
            id={(d) => d.name}
            filterBy={(d) => d.name}
            empty={<Empty command="pawl definition apply FILE">No workflows are registered.</Empty>}
            columns={[
              [
                'Name',
                (d) => (
                  <>
                    <a href={href(['definitions', d.name])}>{d.name}</a>
                    {d.toolName && (
                      <>
                        {' '}
                        <ToolBadge of={d} />
                      </>
                    )}
                  </>
                ),
              ],
              ['Latest version', (d) => d.version ?? 0],
              ['Updated', (d) => <Time of={d.updated ?? d.created} />],
              [
                'Executions',
                (d) => (
                  <WhenVisible>
                    <Counts name={d.name} />
                  </WhenVisible>
                ),
              ],
              [
                'Description',
                (d) => (
                  <WhenVisible key={`${d.version} ${d.updated}`}>
                    <Description of={d} />
                  </WhenVisible>
                ),
                'prose',
              ],
            ]}
          />
        </Card>
      )}
    </Page>
  )
}

/** Marks a definition that is an MCP tool, and shows the name of the tool if it differs. */
export const ToolBadge = ({ of: { name, toolName, toolProblem } }: { of: Definition }) => (
  <Badge tone={toolProblem ? 'warn' : 'active'} icon={toolProblem ? 'warning' : 'plug'}>
    MCP tool{toolName !== name && `: ${toolName}`}
  </Badge>
)

function Description({ of: { name, version } }: { of: Definition }) {
  const source = useCall('Definition.Get', { name, version }, once).data?.definition?.source
  return <>{useMemo(() => asText(fieldsOf(source).description).slice(0, 200), [source])}</>
}

/** Counts may scan the archive, so they are refreshed less often than the list. */
const countInterval = 15_000

/** Counts the executions of a definition, or of one version, by status. */
export function Counts({ name, version }: { name?: string; version?: number }) {
  const filter = query({ workflowType: name, version })
  const { data, error } = useCall('Execution.List', { query: filter, limit: 1, tally: true }, countInterval)
  const statuses = executionStatuses.filter((status) => Number(data?.statuses?.[status]))
  return (
    <div class="counts">
      {isDenied(error) && (
        <span class="muted" title={error?.message}>
          No access
        </span>
      )}
      {data && !statuses.length && <span class="muted">None</span>}
      {statuses.map((status) => (
        <a href={href(['executions'], { query: filter, status })} title={words(status)}>
          <StatusIcon of={status} /> {data?.statusesPartial && '≥ '}
          {count(data?.statuses?.[status])}
        </a>
      ))}
    </div>
  )
}
