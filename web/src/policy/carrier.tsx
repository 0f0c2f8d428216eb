// The switch of the example shop's parcel carrier. It sets a variable that the shop's worker reads.
import { href } from '../address'
import { call, newRequestId } from '../api/call'
import { useLive } from '../api/live'
import { plural } from '../format'
import { Button, useAttempt } from '../ui/action'
import { Card } from '../ui/page'
import { Badge, Failure } from '../ui/status'
import { KeyState, stateOf } from './keys'

/** The name of the variable and of the policy in cmd/pawl/shop. */
const name = 'example_carrier'

async function readCarrier() {
  const [{ variables }, { policies }] = await Promise.all([call('Setting.ListVariables'), call('Policy.List')])
  const variable = variables?.find((variable) => variable.name === name)
  if (!variable || !policies?.some((policy) => policy.name === name)) return undefined
  const { keys = [] } = await call('Policy.ListKeys', { name, key: '' })
  return { off: variable.value === 'off', key: keys[0] }
}

/** Lets the user cause an outage and watch a circuit breaker. It is empty unless the example shop is registered. */
export function CarrierPanel() {
  const { data } = useLive(readCarrier, null, 500)
  const { error, busy, attempt } = useAttempt()
  if (!data) return null
  const { off, key } = data
  const value = off ? 'on' : 'off'
  const closed = key.breaker === 'CLOSED' && !key.hold
  const explanation = !closed
    ? stateOf(key)[2]
    : off
      ? `${plural(key.failures ?? 0, 'attempt')} failed so far.`
      : 'If the parcel carrier goes down, a circuit breaker opens, and orders wait instead of failing.'
  return (
    <Card
      title="Test a circuit breaker"
      actions={
        <>
          <a class="button" href={href(['policies', name])}>
            View policy
          </a>
          <Button
            operation="Setting.PutVariable"
            look={off ? 'primary' : 'danger'}
            disabled={busy}
            onClick={() => attempt(() => call('Setting.PutVariable', { name, value, requestId: newRequestId() }))}
          >
            Switch the carrier {value}
          </Button>
        </>
      }
    >
      <div class="stack">
        <div class="actions">
          <Badge tone={off ? 'bad' : 'good'}>Carrier {off ? 'off' : 'on'}</Badge>
          <KeyState of={key} />
          {key.waiting && (
            <Badge tone="warn" icon="queued">
              {plural(key.waiting, 'parcel')} waiting
            </Badge>
          )}
          <span class="muted">{explanation}</span>
        </div>
        <Failure error={error} />
      </div>
    </Card>
  )
}
