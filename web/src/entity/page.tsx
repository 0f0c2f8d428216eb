// The page of one entity: its state, its open calls and its past calls.
import { href, useParams } from '../address'
import { call } from '../api/call'
import { useCall, useLive } from '../api/live'
import type { Entity, EntityCall } from '../api/types'
import { Why } from '../execution/why'
import { cause, count, shortId } from '../format'
import { literal } from '../search/complete'
import { ActionButton } from '../ui/action'
import { Card, Empty, Facts, Loaded, Page } from '../ui/page'
import { Json } from '../ui/payload'
import { ExecutionStatusBadge } from '../ui/status'
import { Pager, Table } from '../ui/table'
import { Time } from '../ui/text'
import { callMethod, deleteState, setState } from './actions'

export function EntityPage({ name, entityKey: key }: { name: string; entityKey: string }) {
  const live = useCall('Entity.Get', { type: name, key })
  const type = useCall('Entity.Types', {}, 10_000).data?.types?.find((t) => t.name === name)
  const { entity } = live.data ?? {}
  return (
    <Page
      title={key}
      parent={[name, href(['entities', name])]}
      live={live}
      actions={
        entity && (
          <>
            {type?.methods && <ActionButton action={callMethod(type, key)} />}
            <ActionButton action={setState(entity)} disabled={!!entity.running} />
            {entity.state && <ActionButton action={deleteState(entity)} disabled={!!entity.running} />}
          </>
        )
      }
    >
      {entity && (
        <div class="split">
          <div class="column">
            <OpenCalls entity={entity} />
            <PastCalls entity={entity} />
          </div>
          <Card title="State">
            <div class="stack">
              {entity.state ? (
                <>
                  <Facts of={{ Revision: entity.revision, Updated: <Time of={entity.updated} /> }} />
                  <Json title="Committed state" text={entity.state} />
                </>
              ) : (
                <p>No state is stored. A call starts with the defaults.</p>
              )}
              {entity.running && <p class="muted">You cannot set or delete the state while a call is running.</p>}
            </div>
          </Card>
        </div>
      )}
    </Page>
  )
}

export const CallLink = ({ of: { executionId, method } }: { of: EntityCall }) => (
  <a href={href(['executions', executionId])}>
    {method} <span class="mono muted">{shortId(executionId)}</span>
  </a>
)

function OpenCalls({ entity: { running, waiting = [], waitingCount = 0 } }: { entity: Entity }) {
  const calls = running ? [running, ...waiting] : waiting
  return (
    <Card title="Open calls" actions={waitingCount > 0 && <span class="muted">{count(waitingCount)} queued</span>}>
      {calls.length > 0 && <WaitReasons id={calls[0].executionId} />}
      <Table
        rows={calls}
        id={(c) => c.executionId}
        empty={<Empty>No call is running or queued.</Empty>}
        columns={[
          ['Position', (c) => (c === running ? 'Holds the lock' : waiting.indexOf(c) + 1)],
          ['Call', (c) => <CallLink of={c} />],
          ['Created', (c) => <Time of={c.created} />, 'number'],
        ]}
      />
      {waitingCount > waiting.length && <footer class="muted">Showing the first {waiting.length} queued calls.</footer>}
    </Card>
  )
}

/** Explains the wait of the first open call, which delays all the others. */
function WaitReasons({ id }: { id?: string }) {
  const reasons = useCall('Execution.Explain', { id }).data?.reasons
  return reasons ? (
    <div class="stack">
      <Why reasons={reasons} />
    </div>
  ) : null
}

async function readPastCalls(type: string, key: string, cursor?: string) {
  const conditions = `workflowType STARTS_WITH ${literal(`${type}.`)} AND input.entityKey = ${literal(key)} AND ended IS NOT null`
  const list = await call('Execution.List', { query: conditions, cursor, limit: 20 })
  if (Number.isNaN(Number(key)) || String(Number(key)) === key) return list
  // A search for a key such as "007" also finds the calls whose key was sent as the JSON number 7.
  const { executions = [] } = list
  const details = await Promise.all(executions.map(({ id }) => call('Execution.Get', { executionId: id })))
  return { ...list, executions: executions.filter((_, i) => details[i].execution?.entityKey === key) }
}

function PastCalls({ entity: { type = '', key = '' } }: { entity: Entity }) {
  const { cursor } = useParams()
  const live = useLive(() => readPastCalls(type, key, cursor), [type, key, cursor], 3000)
  return (
    <Card title="Past calls">
      <Loaded live={live}>
        {({ executions, next, partial }) => (
          <>
            <Table
              rows={executions}
              id={(e) => e.id}
              empty={<Empty>No finished calls were found.</Empty>}
              columns={[
                ['Status', (e) => <ExecutionStatusBadge of={e} />],
                ['Call', (e) => <CallLink of={{ executionId: e.id, method: e.definition?.slice(type.length + 1) }} />],
                ['Reason', (e) => cause(e.reason).slice(0, 200), 'prose'],
                ['Finished', (e) => <Time of={e.ended} />, 'number'],
              ]}
            />
            <Pager next={next} partial={partial} />
          </>
        )}
      </Loaded>
    </Card>
  )
}
