// The login page. It replaces the console at any address, so the requested page appears after the sign-in.
import { useEffect, useState } from 'preact/hooks'
import { address, go, href, useParams } from '../address'
import { checkSession, isSignedIn, session, signIn } from '../api/session'
import { hasDrafts } from '../definition/drafts'
import { withPrefix } from '../namespace/selection'
import { useStore } from '../store'
import { useAttempt } from '../ui/action'
import { hasDialog } from '../ui/dialog'
import { Form, useFields } from '../ui/form'
import { Failure, Notice } from '../ui/status'
import { localPath } from './path'

/** The error comes from the URL, which anybody can write. */
const maxErrorLength = 300

const tokenField = { token: { label: 'Token', kind: 'password', required: true } } as const

export function LoginPage() {
  const current = useStore(session)
  const { mode, providers = [], keyRequired } = current.options ?? {}
  const params = useParams()
  const ownAddress = address.value.pathname.startsWith('/login')
  const destination = ownAddress ? withPrefix(localPath(params.return)) : location.pathname + location.search
  const failure = ownAddress && params.error?.slice(0, maxErrorLength)
  const ended = current.signedOut && current.caller && current.caller.subject !== 'anonymous'
  const unsaved = hasDrafts() || hasDialog()
  const keyless = current.options && !keyRequired
  const { values, inputs } = useFields(tokenField)
  const { busy, error, attempt } = useAttempt()
  const [title] = useState(document.title)
  useEffect(() => {
    document.title = 'Sign in · Pawl'
    return () => void (document.title = title)
  }, [])
  // A user who is still signed in must be able to read why another sign-in failed.
  useEffect(() => void (isSignedIn(current) && !failure && go(destination, true)), [current])
  async function submit() {
    await signIn(values.token.trim())
    if (ownAddress) go(destination, true)
  }
  return (
    <main class="login">
      <h1>
        <img src="/icon.svg" alt="" width="32" height="32" />
        Sign in to Pawl
      </h1>
      {failure && <Notice tone="bad">The sign-in failed: {failure}</Notice>}
      {ended && (
        <Notice tone="active">
          Your session has ended. Sign in again to continue.
          {unsaved && ' This tab keeps your unsaved changes.'}
          {unsaved && providers.length > 0 && ' Single sign-on opens in a new tab; return here afterwards.'}
        </Notice>
      )}
      {!isSecureContext && !keyless && (
        <Notice tone="warn">
          Signing in requires HTTPS. Open <a href={`https://${location.host}${destination}`}>https://{location.host}</a>
          .
        </Notice>
      )}
      {keyless ? (
        <Notice tone="quiet">
          This cluster has no accounts, because it has no cluster key. See <a href="/docs/security">Security</a> in the
          manual.
        </Notice>
      ) : (
        <section class="card">
          {providers.length > 0 && (
            <div class="stack">
              {providers.map(({ name, displayName }) => (
                <a
                  class="button primary"
                  href={href(['auth', 'login', name], { return: destination })}
                  target={unsaved ? '_blank' : undefined}
                >
                  Sign in with {displayName || name}
                </a>
              ))}
            </div>
          )}
          <Form onSubmit={() => attempt(submit)}>
            {inputs}
            <Failure error={error} />
            <button class={providers.length ? undefined : 'primary'} disabled={busy || !isSecureContext}>
              Sign in with a token
            </button>
          </Form>
        </section>
      )}
      {mode === 'ACCESS_MODE_OPEN' && (
        <button onClick={() => checkSession().then(() => go(destination, true))}>Continue without signing in</button>
      )}
      {!keyless && (
        <div class="muted">
          <p>
            An administrator can give you a <a href="/docs/access">token</a>. If you have the cluster key, create one
            yourself:
          </p>
          <pre>{`pawl login ${location.host} --keys DIR\npawl account create NAME --role admin`}</pre>
        </div>
      )}
    </main>
  )
}
