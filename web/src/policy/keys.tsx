// The keys of a policy, and the actions that open and close their circuits.
import { go, here, useParams } from '../address'
import { call, requireFeature } from '../api/call'
import { useCall, useSettled } from '../api/live'
import type { Policy, PolicyHold, PolicyKey } from '../api/types'
import { count, duration, millis, plural, relative } from '../format'
import { type Action, ActionButton } from '../ui/action'
import { Card, Empty, Loaded } from '../ui/page'
import { Badge, type Tone } from '../ui/status'
import { type Column, Table } from '../ui/table'
import { command } from '../ui/text'

/** The number of keys that the page lists. The search box finds any other key. */
const keysShown = 20

const KeyName = ({ of }: { of?: string }) => (of ? <>{of}</> : <span class="muted">(empty key)</span>)

export const oldestWait = (of: { waiting?: number; oldestWaitingMillis?: string } = {}): string =>
  of.waiting ? duration(Number(of.oldestWaitingMillis ?? 0)) : '–'

export function describeHold({ by, reason, until }: PolicyHold): string {
  const end = until ? `The hold ends ${relative(millis(until))}.` : 'The hold lasts until you close it.'
  return `Opened ${by ? `by ${by}` : 'manually'}${reason ? ` (${reason})` : ''}. ${end}`
}

/** Returns the tone and name of a key's state, and a sentence about its cause and end. */
export function stateOf(key: PolicyKey): [Tone, string, string] {
  const when = key.until ? relative(Math.max(millis(key.until), Date.now())) : 'soon'
  const failed = `${key.failures ?? 0} of the last ${key.results ?? 0} attempts failed.`
  if (key.hold) return ['warn', 'On hold', describeHold(key.hold)]
  if (key.breaker === 'OPEN') return ['bad', 'Breaker open', `${failed} The next probe starts ${when}.`]
  if (key.blocked === 'retry_after') return ['warn', 'Paused', `A Retry-After paused the work. The pause ends ${when}.`]
  if (key.breaker === 'HALF_OPEN')
    return ['warn', 'Breaker half-open', key.running ? 'A probe is running.' : 'The next task runs as a probe.']
  switch (key.blocked) {
    case 'limit':
      return [
        'warn',
        'At its limit',
        key.concurrency
          ? 'Waiting work starts when running work ends.'
          : 'Waiting work starts when you raise the concurrency.',
      ]
    case 'rate':
      return [
        'warn',
        'Rate limited',
        key.reserve
          ? `The next task needs ${plural(key.reserve, 'unit')}. Work continues ${when}.`
          : `The limit is ${count(key.rate)} per ${key.rateSeconds} s. Work continues ${when}.`,
      ]
    case 'debounce':
      return ['active', 'Debounced', `The newest execution begins ${when}.`]
  }
  if (key.breaker === 'CLOSED') return ['good', 'Breaker closed', key.failures ? failed : '']
  return key.running || key.waiting ? ['active', 'Active', ''] : ['quiet', 'Idle', '']
}

export function KeyState({ of }: { of: PolicyKey }) {
  const [tone, name] = stateOf(of)
  return <Badge tone={tone}>{name}</Badge>
}

const isOpen = ({ hold, breaker, blocked }: PolicyKey): boolean =>
  !!hold || breaker === 'OPEN' || breaker === 'HALF_OPEN' || blocked === 'retry_after'

const unitsColumn: Column<PolicyKey> = [
  'Units used',
  ({ reserve, unitsUsed, rate }) =>
    reserve && (
      <>
        {count(unitsUsed)}
        <span class="muted"> of {count(rate)}</span>
      </>
    ),
  'number',
]

export function Keys({ policy }: { policy: Policy }) {
  const { name = '', key: template } = policy
  const { key: typed = '' } = useParams()
  const wanted = useSettled(typed)
  // A policy without a key has one row, which is also shown while it is idle.
  const live = useCall('Policy.ListKeys', { name, key: template ? wanted || undefined : '', limit: keysShown })
  const columns: Column<PolicyKey>[] = [
    ['Policy key', (k) => (template ? <KeyName of={k.key} /> : `All ${policy.workflows ? 'executions' : 'tasks'}`)],
    ['State', (k) => <KeyState of={k} />],
    [
      'Running',
      ({ running, concurrency = 0 }) => (
        <>
          {count(running)}
          {concurrency >= 0 && <span class="muted"> of {count(concurrency)}</span>}
        </>
      ),
      'number',
    ],
    ...(live.data?.keys?.some((k) => k.reserve) ? [unitsColumn] : []),
    ['Waiting', (k) => count(k.waiting), 'number'],
    ['Oldest wait', oldestWait, 'number'],
    [
      'Details',
      (k) =>
        stateOf(k)[2] +
        (k.breaker === 'OPEN' && k.lastFailedWorker ? ` The last failure came from ${k.lastFailedWorker}.` : ''),
      'prose',
    ],
  ]
  // The server refuses to close one key while all keys are on hold.
  if (template && !policy.hold)
    columns.push([
      'Actions',
      (k) => <ActionButton action={(isOpen(k) ? closeAction : openAction)(policy, k.key ?? '')} />,
      'controls',
    ])
  return (
    <Card
      title={template ? 'Busiest keys' : 'Usage'}
      actions={
        template && (
          <input
            type="search"
            aria-label="Find a key"
            placeholder="Find an exact key"
            value={typed}
            onInput={(event) => go(here({ key: event.currentTarget.value }), true)}
          />
        )
      }
    >
      <Loaded live={live}>
        {({ keys, more }) => (
          <>
            <Table
              rows={keys}
              id={(k) => k.key ?? ''}
              columns={columns}
              empty={<Empty>No key is active. A key appears when it has work or a hold.</Empty>}
            />
            {more && (
              <footer>
                <span class="muted">
                  {keysShown} of {count(policy.usage?.keys)} keys are shown.
                </span>
              </footer>
            )}
          </>
        )}
      </Loaded>
    </Card>
  )
}

const subjectOf = ({ name }: Policy, key?: string): string =>
  key === undefined ? `of ${name}` : `of ${key || 'the empty key'} in ${name}`

/** Returns the CLI command. The CLI needs a JSON string for a key that is blank or starts with a quote. */
const holdCommand = (operation: string, { name }: Policy, key: string | undefined, flags: object) =>
  command(`policy ${operation}`, [name], { key: key?.match(/^("|\s*$)/) ? JSON.stringify(key) : key, ...flags })

const durations = { '': 'Until it is closed', '5m': '5 minutes', '30m': '30 minutes', '2h': '2 hours', '24h': '1 day' }

/** Puts one key on hold, or all keys if key is undefined. */
export function openAction(policy: Policy, key?: string): Action {
  const work = `${policy.workflows ? 'executions' : 'tasks'}${key !== undefined ? ' of this key' : policy.key ? ' of all keys' : ''}`
  const effect = policy.rules?.includes('fail fast')
    ? 'fail immediately'
    : policy.rules?.includes('REJECT')
      ? 'are rejected'
      : 'wait'
  return {
    label: 'Open circuit',
    subject: subjectOf(policy, key),
    operation: 'Policy.Open',
    says: `While the circuit is open, new ${work} ${effect}. Running work continues, and no probes are sent.`,
    fields: {
      time: { label: 'Duration', options: Object.keys(durations), labels: durations },
      reason: { label: 'Reason', hint: 'Shown on each execution that waits for the hold.' },
    },
    command: ({ time, reason }) => holdCommand('open', policy, key, { for: time, reason }),
    run({ time, reason }, requestId) {
      const holdMillis = String(parseInt(time || '0') * (time.endsWith('h') ? 3_600_000 : 60_000))
      return call('Policy.Open', { name: policy.name, key, holdMillis, reason, requestId })
    },
  }
}

/** Releases one key, or all keys if key is undefined. The end of a hold of all keys keeps the holds of single keys. */
export function closeAction(policy: Policy, key?: string): Action {
  const keepKeys = key === undefined && !!policy.key && !!policy.hold
  return {
    label: 'Close circuit',
    subject: subjectOf(policy, key),
    operation: 'Policy.Close',
    says: keepKeys
      ? 'This ends the hold of all keys. A key with its own hold or an open breaker keeps waiting.'
      : `This ends the manual hold and the Retry-After pause${key === undefined && policy.key ? ' of every key' : ''}, and resets the circuit breaker. Waiting work continues within the other limits.`,
    fields: { reason: { label: 'Reason' } },
    command: ({ reason }) => holdCommand('close', policy, key, { reason, 'keep-keys': keepKeys }),
    run: async ({ reason }, requestId) => {
      if (keepKeys) await requireFeature('keep_keys', 'Keep the holds of single keys')
      return call('Policy.Close', { name: policy.name, key, reason, requestId, keepKeys })
    },
  }
}
