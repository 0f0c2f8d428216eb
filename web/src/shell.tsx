// What stands around every page.
import { useEffect, useErrorBoundary, useLayoutEffect, useState } from 'preact/hooks'
import { address, go } from './address'
import { readOnly } from './api/access'
import { useCall } from './api/live'
import { session } from './api/session'
import { showKeys } from './keys'
import { namespace } from './namespace/selection'
import { fromConductor, menu, pageAt, visibleMenu } from './routes'
import { NamespaceScript } from './scripts'
import { Identity } from './session/identity'
import { LoginPage } from './session/login'
import { remembered, useStore } from './store'
import { closeDialog, Dialog } from './ui/dialog'
import { Icon } from './ui/icon'
import { Failure } from './ui/status'

const themes = ['system', 'light', 'dark']
const chosenTheme = remembered('theme', themes[0])

export function Shell() {
  const { pathname } = useStore(address)
  const { signedOut, caller, switches, unknownNamespace } = useStore(session)
  const theme = useStore(chosenTheme)
  useLayoutEffect(() => void (document.documentElement.dataset.theme = theme), [theme])
  // A dialog can show a token, which the next user must not see.
  useLayoutEffect(closeDialog, [switches])
  const login = signedOut || pathname.split('/')[1] === 'login'
  // After a session ends, its page and dialog stay mounted but hidden, so that they keep unsaved edits.
  return (
    <>
      {login ? <LoginPage /> : <Menu pathname={pathname} />}
      <main id="page" tabIndex={-1} hidden={login}>
        {unknownNamespace ? (
          <NamespaceScript>{(s) => <s.UnknownNamespacePage />}</NamespaceScript>
        ) : (
          (caller || !signedOut) && <Boundary key={`${pathname} ${switches}`} pathname={pathname} />
        )}
      </main>
      <Dialog suspended={login} />
    </>
  )
}

function Menu({ pathname }: { pathname: string }) {
  const theme = useStore(chosenTheme)
  const locked = useStore(readOnly)
  const [menuOpen, setMenuOpen] = useState(false) // only narrow screens collapse the menu
  useLayoutEffect(() => address.watch(() => setMenuOpen(false)), [])
  const current = menu.find(({ sections }) => sections.includes(pathname.split('/')[1]))
  return (
    <nav class={`menu ${menuOpen ? 'open' : ''}`} aria-label="Console">
      <a class="skip" href="#page">
        Skip to content
      </a>
      <span class="brand">
        <img src="/icon.svg" alt="" width="26" height="26" />
        Pawl
      </span>
      <button
        class="toggle"
        aria-label={`Menu: ${current?.name}`}
        aria-expanded={menuOpen}
        onClick={() => setMenuOpen(!menuOpen)}
      >
        {current?.name}
        <Icon name={menuOpen ? 'close' : 'menu'} />
      </button>
      <Identity />
      <Namespaces />
      {visibleMenu().map(({ name, icon, sections }) => (
        <a href={`/${sections[0]}`} aria-current={name === current?.name}>
          <Icon name={icon} />
          {name}
        </a>
      ))}
      <a class="apart" href="/docs/">
        <Icon name="book" />
        Manual
      </a>
      <button onClick={showKeys}>
        <Icon name="keys" />
        Shortcuts
      </button>
      <button onClick={() => chosenTheme.set(themes[(themes.indexOf(theme) + 1) % themes.length])}>
        <Icon name="theme" />
        Theme: {theme}
      </button>
      <label>
        <input type="checkbox" checked={locked} onChange={() => readOnly.set(!locked)} />
        Read-only
      </label>
    </nav>
  )
}

/** Loads the selector only on a cluster that uses namespaces or a quota. */
function Namespaces() {
  const all = useCall('Namespace.List', {}, 5000).data?.namespaces ?? []
  return namespace !== 'default' || all.some(({ name, maxOpen }) => name !== 'default' || maxOpen) ? (
    <div class="namespace">
      <NamespaceScript>{(s) => <s.NamespaceMenu all={all} />}</NamespaceScript>
    </div>
  ) : null
}

/** A page that cannot be drawn says so, and leaves the menu working. */
function Boundary({ pathname }: { pathname: string }) {
  const [error] = useErrorBoundary((error) => console.error(error))
  return error ? <Failure error={new Error(`This page failed to render: ${error}`)} /> : <Route pathname={pathname} />
}

function Route({ pathname }: { pathname: string }) {
  const path = pathname.slice(1).split('/').map(decodeURIComponent)
  const ours = fromConductor(path)
  useEffect(() => void (ours && go(ours, true)), [ours])
  return <>{!ours && pageAt(path)}</>
}
