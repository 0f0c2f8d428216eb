import { call } from '../api/call'
import { session } from '../api/session'
import type { IssueTokenResponse, Token } from '../api/types'
import { millis } from '../format'
import type { Action, Outcome } from '../ui/action'
import { closeDialog } from '../ui/dialog'
import type { Field } from '../ui/form'
import { Badge, Notice } from '../ui/status'
import { command, Copy, Time } from '../ui/text'
import { changed } from './parts'

const day = 86_400

/** The values are days. */
export const lifetimeField: Field = {
  label: 'Token lifetime',
  options: ['1', '7', '30', '90', '365', 'never'],
  labels: { 1: '1 day', 7: '7 days', 30: '30 days', 90: '90 days', 365: '365 days', never: 'Never expires' },
  initial: '365',
}

/** Issues a token, and returns the view that shows it. Only that view holds the secret. */
export async function issueToken(account: string, lifetime: string, description?: string): Promise<Outcome> {
  const expiry = lifetime === 'never' ? { noExpiry: true } : { ttlSeconds: String(Number(lifetime) * day) }
  const issued = await call('Access.IssueToken', { account, description, ...expiry })
  return { view: <IssuedToken {...issued} lifetime={lifetime} /> }
}

function IssuedToken({ secret, conductorSecret, token, lifetime }: IssueTokenResponse & { lifetime: string }) {
  return (
    <div class="stack">
      <Notice tone="warn">
        <strong>Copy the token now. It is not shown again.</strong> It belongs to {token?.subject} and{' '}
        {lifetime === 'never' ? 'never expires' : `expires in ${lifetimeField.labels![lifetime]}`}.
      </Notice>
      <Variable name="PAWL_TOKEN" value={secret} />
      <p class="muted">Conductor's SDKs take the same token in two parts:</p>
      <Variable name="CONDUCTOR_AUTH_KEY" value={token?.id} />
      <Variable name="CONDUCTOR_AUTH_SECRET" value={conductorSecret} />
      <footer>
        <button class="primary" onClick={closeDialog}>
          Done
        </button>
      </footer>
    </div>
  )
}

function Variable({ name, value = '' }: { name: string; value?: string }) {
  return (
    <div class="json" role="group" aria-label={name}>
      <div class="caption">
        <span>{name}</span>
        <Copy text={value} label={`Copy ${name}`} />
      </div>
      <pre>{value}</pre>
    </div>
  )
}

export const isOwnToken = ({ id }: Token): boolean => id === session.value.caller?.tokenId

export function revoke(token: Token, subject: string): Action {
  return {
    label: 'Revoke',
    subject,
    look: 'danger',
    operation: 'Access.RevokeToken',
    says:
      'The token stops working at once, also for open streams. This cannot be undone.' +
      (isOwnToken(token) ? ' You are signed in with this token, so your session will end.' : ''),
    command: () => command('token revoke', [token.id]),
    run: (_, requestId) => changed(call('Access.RevokeToken', { id: token.id, requestId })),
  }
}

/** The cluster status warns about an expiring token equally early. */
const expiryWarning = 30 * day * 1000

export function TokenState({ of: { expired, disabled, expires }, suspended }: { of: Token; suspended?: boolean }) {
  if (expired) return <Badge tone="bad">Expired</Badge>
  if (disabled || suspended) return <Badge tone="quiet">Disabled</Badge>
  if (expires && millis(expires) - Date.now() < expiryWarning) return <Badge tone="warn">Expires soon</Badge>
  return <Badge tone="good">Active</Badge>
}

export const Expiry = ({ of }: { of: Token }) => (of.expires ? <Time of={of.expires} /> : <>Never</>)
