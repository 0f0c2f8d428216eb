// Tracks who is signed in. The token is in an HttpOnly cookie, so the console learns about it only from WhoAmI.
import { prefix } from '../namespace/selection'
import { Store } from '../store'
import { CallError, procedureOf, request } from './request'
import type { GetLoginOptionsResponse, ListNamespacesResponse, WhoAmIResponse } from './types'

export interface Session {
  /** Counts how often a caller has been replaced by another one. */
  switches: number
  /** The node requires a credential, or refuses the cookie. */
  signedOut?: boolean
  /** The namespace in the URL does not exist. */
  unknownNamespace?: boolean
  /** The latest known caller. It is kept after the session ends, so that the open page keeps its unsaved edits. */
  caller?: WhoAmIResponse
  options?: GetLoginOptionsResponse
}

export const session = new Store<Session>({ switches: 0 })

export const isSignedIn = ({ caller, signedOut }: Session): boolean =>
  !signedOut && !!caller && caller.subject !== 'anonymous'

/** A new role takes effect in an open page within this time. */
const checkInterval = 10_000
/** Requests are sent after this time even if the caller is still unknown. */
const firstCheckTimeout = 2000

/** Notifies the other tabs of a sign-in or sign-out. The messages have no content. */
const tabs = new BroadcastChannel('pawl.session')

function update(change: Partial<Session>): void {
  const next = { ...session.value, ...change }
  if (session.value.caller && session.value.caller.subject !== next.caller?.subject) next.switches++
  // The comparison is reliable, because protobuf JSON sorts the keys of maps.
  if (JSON.stringify(next) === JSON.stringify(session.value)) return
  const signedIn = isSignedIn(next) && !isSignedIn(session.value)
  session.set(next)
  if (signedIn) tabs.postMessage(null)
}

/** Returns the namespace for a URL that selects none: that of the caller's account, or one in which they have a role. */
async function homeNamespace({ namespace, permissions }: WhoAmIResponse): Promise<string | undefined> {
  if (namespace !== 'default' || permissions) return namespace
  const list = await request<ListNamespacesResponse>(procedureOf('Namespace.List'), {}).catch(() => undefined)
  return list?.namespaces?.[0].name
}

async function check(): Promise<void> {
  const [caller, options] = await Promise.allSettled([
    request<WhoAmIResponse>(procedureOf('Access.WhoAmI'), {}),
    request<GetLoginOptionsResponse>(procedureOf('Access.GetLoginOptions'), {}),
  ])
  const home = !prefix && caller.status === 'fulfilled' && (await homeNamespace(caller.value))
  // The promise never settles, so that this page sends no requests before the browser replaces it.
  if (home && home !== 'default')
    return new Promise(() => location.replace(`/ns/${home}${location.pathname}${location.search}`))
  // Any other failure, such as a node that is down, says nothing about the session.
  const status = caller.status === 'rejected' && (caller.reason as CallError).status
  update({
    ...(caller.status === 'fulfilled' && { signedOut: false, unknownNamespace: false, caller: caller.value }),
    ...(status === 401 && { signedOut: true }),
    ...(prefix && (status === 400 || status === 409) && { signedOut: false, unknownNamespace: true }),
    ...(options.status === 'fulfilled' && { options: options.value }),
  })
}

let running = Promise.resolve()
let queued: Promise<void> | undefined

/** Updates the session with a check that starts after this call. Concurrent callers share one check. */
export function checkSession(): Promise<void> {
  return (queued ??= running.then(() => {
    queued = undefined
    return (running = check())
  }))
}

/** Requests wait for this, so that the console sends none that the node would refuse. */
export const firstCheck = Promise.race([
  checkSession(),
  new Promise((resolve) => setTimeout(resolve, firstCheckTimeout)),
])

/** Checks the session periodically while it lasts, and whenever the user may have signed in elsewhere. */
export function watchSession(): void {
  setInterval(
    () => document.hidden || (session.value.signedOut && session.value.options) || checkSession(),
    checkInterval,
  )
  document.addEventListener('visibilitychange', () => document.hidden || checkSession())
  tabs.onmessage = checkSession
}

/** Exchanges a token for the session cookie. */
export async function signIn(token: string): Promise<void> {
  await request('/auth/session', { token })
  await checkSession()
  if (!isSignedIn(session.value) && !session.value.unknownNamespace)
    throw new Error('The token is valid, but the session did not start. The browser must accept cookies over HTTPS.')
}

/** Deletes the session cookie, and loads the login page so that no data of the session stays in memory. */
export async function signOut(): Promise<void> {
  await request(procedureOf('Access.Logout'), {}).catch((error: CallError) => {
    if (error.status !== 401) throw error
  })
  tabs.postMessage(null)
  location.assign(`${prefix}/login`)
}
