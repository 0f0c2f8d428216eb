import { href } from '../address'
import { useCall } from '../api/live'
import type { Policy } from '../api/types'
import { count, plural } from '../format'
import { ActionButton } from '../ui/action'
import { Card, Empty, Page } from '../ui/page'
import { Badge } from '../ui/status'
import { Table } from '../ui/table'
import { createAction } from './change'
import { oldestWait } from './keys'

const create = createAction('POLICY', {
  policy: 'tenants',
  taskTypes: ['greet'],
  key: '${workflow.input.tenant}',
  concurrency: 20,
  fair: true,
})

/** The number of task types or workflows that a row names. */
const targetsShown = 3

export function PoliciesPage() {
  const live = useCall('Policy.List')
  return (
    <Page title="Policies" live={live} actions={<ActionButton action={create} />}>
      {live.data && (
        <Card>
          <Table
            rows={live.data.policies}
            id={(p) => p.name}
            filterBy={(p) => [p.name, ...targetsOf(p)].join(' ')}
            empty={
              <Empty command="pawl definition apply FILE">
                No policies are registered. A <a href="/docs/policies">policy</a> sets limits by key, fairness, a
                circuit breaker or rules for starts.
              </Empty>
            }
            columns={[
              ['Name', (p) => <a href={href(['policies', p.name])}>{p.name}</a>],
              ['State', (p) => <PolicyState of={p} />],
              ['Running', (p) => count(p.usage?.running), 'number'],
              ['Waiting', (p) => count(p.usage?.waiting), 'number'],
              ['Oldest wait', (p) => oldestWait(p.usage), 'number'],
              ['Keys', (p) => (p.key ? count(p.usage?.keys) : '–'), 'number'],
              ['Rules', summarize, 'prose'],
            ]}
          />
        </Card>
      )}
    </Page>
  )
}

const targetsOf = ({ taskTypes, workflows }: Policy): string[] => taskTypes ?? workflows ?? []

function summarize(policy: Policy): string {
  const targets = targetsOf(policy)
  const more = targets.length > targetsShown ? ` and ${targets.length - targetsShown} more` : ''
  return `${targets.slice(0, targetsShown).join(', ')}${more}: ${policy.rules?.join(', ') ?? 'no rules'}`
}

export function PolicyState({ of: { hold, key, recounting, usage = {} } }: { of: Policy }) {
  if (hold) return <Badge tone="warn">On hold</Badge>
  if (usage.openBreakers)
    return <Badge tone="bad">{key ? plural(usage.openBreakers, 'breaker') : 'Breaker'} open</Badge>
  if (recounting) return <Badge tone="warn">Recounting</Badge>
  return usage.running || usage.waiting ? (
    <Badge tone="active">Active</Badge>
  ) : (
    <Badge tone="quiet" icon="done">
      Idle
    </Badge>
  )
}
