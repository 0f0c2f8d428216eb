import { href } from '../address'
import { useCall } from '../api/live'
import type { Policy } from '../api/types'
import { count } from '../format'
import { ActionButton } from '../ui/action'
import { Card, Facts, Page } from '../ui/page'
import { Notice } from '../ui/status'
import { editAction, removeAction, type Revised } from './change'
import { closeAction, describeHold, Keys, oldestWait, openAction } from './keys'
import { PolicyState } from './list'
import { Revisions } from './revisions'
import { describeRules } from './rules'

export function PolicyPage({ name }: { name: string }) {
  const live = useCall('Policy.Get', { name })
  const policy = live.data?.policy
  const current: Revised = { kind: 'POLICY', name, revision: policy?.revision, forExecutions: !!policy?.workflows }
  return (
    <Page
      title={name}
      parent={['Policies', '/policies']}
      live={live}
      badge={policy && <PolicyState of={policy} />}
      actions={
        policy && (
          <>
            {!policy.hold && <ActionButton action={openAction(policy)} />}
            <ActionButton action={{ ...closeAction(policy), look: policy.hold && 'primary' }} />
            <ActionButton action={editAction(current, policy.source ?? '')} />
            <ActionButton action={removeAction(current)} />
          </>
        )
      }
    >
      {policy && (
        <>
          {policy.key && <Totals policy={policy} />}
          {policy.key && policy.hold && <Notice tone="warn">All keys are on hold. {describeHold(policy.hold)}</Notice>}
          {policy.recounting && (
            <Notice tone="active">The policy has changed, and the server is counting its open work again.</Notice>
          )}
          <Keys policy={policy} />
        </>
      )}
      <div class="halves ragged">
        {policy && <Rules policy={policy} />}
        <Revisions of={current} live={live} />
      </div>
    </Page>
  )
}

function Totals({ policy: { usage } }: { policy: Policy }) {
  return (
    <div class="summary">
      <Facts
        of={{
          Running: count(usage?.running),
          Waiting: count(usage?.waiting),
          'Oldest wait': oldestWait(usage),
          'Active keys': count(usage?.keys),
        }}
      />
    </div>
  )
}

function Rules({ policy: { source = '', description, taskTypes, workflows, key } }: { policy: Policy }) {
  // A task type need not be registered, but it has a queue.
  const links = (section: string, names?: string[]) =>
    names?.map((name, i) => (
      <>
        {i > 0 && ', '}
        <a href={href([section, name])}>{name}</a>
      </>
    ))
  return (
    <Card title="Rules">
      <div class="stack">
        <Facts
          of={{
            Description: description,
            'Task types': links('queues', taskTypes),
            Workflows: links('definitions', workflows),
            'Policy key': key && <code>{key}</code>,
            ...describeRules(source),
          }}
        />
      </div>
    </Card>
  )
}
