import { go, here, href, useParams } from '../address'
import { call } from '../api/call'
import { useCall } from '../api/live'
import { isDenied } from '../api/request'
import type { AuditChain, AuditRecord } from '../api/types'
import { count, plural } from '../format'
import { namespace } from '../namespace/selection'
import { taskHref } from '../search/links'
import { useSteady } from '../search/steady'
import { type Action, ActionButton } from '../ui/action'
import { openDialog } from '../ui/dialog'
import { type Field, useFields } from '../ui/form'
import { Card, Empty, Facts, Loaded, Page } from '../ui/page'
import { Badge } from '../ui/status'
import { type Column, Pager, Table } from '../ui/table'
import { Copy } from '../ui/text'
import { accountHref, pollInterval, Subject } from './parts'

const pageSize = 50

const chainContents: Partial<Record<string, string>> = {
  access: 'Access, logins, members, backups and exports',
  work: 'Definitions, secrets and operations on executions',
  denied: 'Summaries of refused calls',
}

/** Only the cluster's administrators see the records of several namespaces. */
const namespaceColumn: Column<AuditRecord> = ['Namespace', (r) => r.namespace]

export function AuditPage() {
  const { chain, subject, action, target, since, until, cursor } = useParams()
  const filter = { chain, subject, action, target, since, until }
  const [live, aim] = useSteady(useCall('Audit.List', { ...filter, cursor, limit: pageSize }, pollInterval))
  return (
    <Page title="Audit log" live={{ error: live.error }} actions={live.data && <a href="#chains">Chains and sink</a>}>
      {!isDenied(live.error) && <Filters key={JSON.stringify(filter)} initial={filter} />}
      {live.data && (
        <>
          <Card>
            <div onPointerMove={aim}>
              <Table
                rows={live.data.records}
                id={(r) => `${r.chain} ${r.number}`}
                empty={<Empty>No records {live.data.cursor && 'on this page '}match.</Empty>}
                columns={[
                  ['Time', (r) => <time dateTime={r.time}>{localTime(r.time).replace('T', ' ')}</time>],
                  ['Subject', (r) => <Subject full of={r.subject} />],
                  ...(live.data.records?.some((r) => r.namespace !== namespace) ? [namespaceColumn] : []),
                  ['Action', (r) => r.action],
                  ['Outcome', (r) => <Outcome of={r} />],
                  ['Target', (r) => <Target of={r} />, 'prose'],
                  ['Details', (r) => <button onClick={() => showRecord(r)}>Show</button>, 'controls'],
                ]}
              />
            </div>
            <Pager
              next={live.data.cursor}
              partial={(live.data.records?.length ?? 0) < pageSize && !!live.data.cursor}
            />
          </Card>
          <Chains />
        </>
      )}
    </Page>
  )
}

/** Formats a time in the browser's zone, as a datetime-local input expects it. */
function localTime(time?: string): string {
  const date = new Date(time ?? NaN)
  return isNaN(+date) ? '' : new Date(+date - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 19)
}

function Filters({ initial }: { initial: Partial<Record<string, string>> }) {
  const text = (label: string, name: string): Field => ({ label, initial: initial[name] })
  const time = (label: string, name: string): Field => ({
    label,
    kind: 'time',
    initial: localTime(initial[name]).slice(0, 16),
  })
  const { values, inputs } = useFields({
    chain: { ...text('Chain', 'chain'), options: ['', ...Object.keys(chainContents)], labels: { '': 'All chains' } },
    subject: text('Subject', 'subject'),
    action: text('Action', 'action'),
    target: text('Target', 'target'),
    since: time('From', 'since'),
    until: time('To', 'until'),
  })
  function submit(event: Event) {
    event.preventDefault()
    const [since, until] = [values.since, values.until].map((local) => local && new Date(local).toISOString())
    go(here({ ...values, since, until, cursor: '' }))
  }
  return (
    <form class="filters" aria-label="Filters" onSubmit={submit}>
      {inputs}
      <div class="actions">
        <button class="primary">Filter</button>
        {Object.values(initial).some(Boolean) && (
          <a class="button" href="/audit">
            Clear
          </a>
        )}
      </div>
    </form>
  )
}

function Outcome({ of: { outcome, count: calls } }: { of: AuditRecord }) {
  if (outcome === 'ok') return <Badge tone="good">OK</Badge>
  return <Badge tone="bad">Refused{Number(calls) > 1 && ` ${count(calls)} times`}</Badge>
}

function Target({ of: { action = '', target = '', outcome, operation, namespace: owner } }: { of: AuditRecord }) {
  if (outcome !== 'ok')
    return (
      <>
        {target || operation?.replace('/pawl.api.v1.', '')}
        <small class="second-line">{outcome}</small>
      </>
    )
  const to = targetHref(action, target)
  const selection = owner && owner !== namespace && !to?.startsWith('/ns/') ? `/ns/${owner}` : ''
  return to ? <a href={selection + to}>{target}</a> : <>{target}</>
}

/** The pages of named objects, by the first part of an action. */
const sections: Partial<Record<string, string>> = {
  definition: 'definitions',
  task_type: 'task-types',
  policy: 'policies',
  schema: 'schemas',
  handler: 'events',
  queue: 'queues',
  schedule: 'schedules',
}

/** Returns the page of the object that an action changed, unless the action deleted it. */
function targetHref(action: string, target: string): string | undefined {
  const [kind, change] = action.split('.')
  if (change === 'delete' && kind !== 'binding') return
  if (kind === 'execution') return href(['executions', target])
  if (kind === 'task') return taskHref(target)
  const [, name, version] = /^(.*?)(?: version (\d+))?$/s.exec(target)!
  if (sections[kind]) return href([sections[kind], name], { version })
  const account = /^(?:\w{16} for )?account:(\S+)/.exec(target)?.[1]
  return account && accountHref(account)
}

function showRecord(r: AuditRecord): void {
  openDialog(
    `Record ${r.number} of the ${r.chain} chain`,
    <div class="stack">
      <Facts
        of={{
          Time: r.time,
          Namespace: r.namespace !== 'default' && r.namespace,
          Subject: <Subject full of={r.subject} />,
          'Token ID': r.tokenId && <code>{r.tokenId}</code>,
          Source: r.source,
          Operation: r.operation && <code>{r.operation}</code>,
          Action: r.action,
          Target: r.target,
          Outcome: r.outcome,
          'Refused calls': r.count,
          'Log index': count(r.index),
          Hash: <code>{r.hash}</code>,
          'Previous hash': <code>{r.previousHash}</code>,
        }}
      />
    </div>,
  )
}

function setSink(current?: string): Action {
  return {
    label: 'Set sink',
    operation: 'Audit.SetSink',
    says: 'The sink receives every record, in the order of its chain and at least once.',
    fields: {
      sink: {
        label: 'Sink',
        initial: current,
        hint: 'kafka:INTEGRATION:TOPIC, nats:INTEGRATION:SUBJECT or webhook:INTEGRATION. Leave empty to remove the sink.',
      },
    },
    run: ({ sink }, requestId) => call('Audit.SetSink', { sink: sink.trim(), requestId }),
  }
}

function Delivery({ of: { last = '0', delivered = '0' } }: { of: AuditChain }) {
  const pending = Number(last) - Number(delivered)
  return pending > 0 ? (
    <Badge tone="warn">{plural(pending, 'record')} pending</Badge>
  ) : (
    <Badge tone="good">Up to date</Badge>
  )
}

function Chains() {
  const live = useCall('Audit.Status', {}, pollInterval)
  return (
    <div id="chains">
      <Card title="Chains and sink" actions={<ActionButton action={setSink(live.data?.sink)} disabled={!live.data} />}>
        <Loaded live={live}>
          {({ chains, sink }) => (
            <>
              <Table
                rows={chains}
                id={(c) => c.name}
                columns={[
                  ['Chain', (c) => <a href={href(['audit'], { chain: c.name })}>{c.name}</a>],
                  ['Records', (c) => (c.last ? `${count(c.first)} to ${count(c.last)}` : 'None')],
                  [
                    'Head',
                    (c) =>
                      c.last && (
                        <>
                          <code>{c.head?.slice(0, 16)}…</code>
                          <Copy text={c.head ?? ''} label={`Copy the head of the ${c.name} chain`} />
                        </>
                      ),
                  ],
                  ['Sink', (c) => (sink ? <Delivery of={c} /> : 'None')],
                  ['Contents', (c) => chainContents[c.name ?? ''], 'prose'],
                ]}
              />
              <footer>
                <p class="muted">
                  {sink ? (
                    <>
                      Records are sent to <code>{sink}</code>.
                    </>
                  ) : (
                    'Without a sink, only the newest records of each chain are kept.'
                  )}{' '}
                  <code>pawl audit verify</code> checks the chains. See <a href="/docs/audit">Audit log</a>.
                </p>
              </footer>
            </>
          )}
        </Loaded>
      </Card>
    </div>
  )
}
