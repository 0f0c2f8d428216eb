// What stands around every page.
import { useEffect, useErrorBoundary, useLayoutEffect } from 'preact/hooks'
import { address, go } from './address'
import { readOnly } from './api/access'
import { showKeys } from './keys'
import { fromConductor, menu, pageAt } from './routes'
import { remembered, useStore } from './store'
import { Dialog } from './ui/dialog'
import { Icon } from './ui/icon'
import { Failure } from './ui/status'

const themes = ['system', 'light', 'dark']
const chosenTheme = remembered('theme', themes[0])

export function Shell() {
  const { pathname } = useStore(address)
  const theme = useStore(chosenTheme)
  const locked = useStore(readOnly)
  useLayoutEffect(() => void (document.documentElement.dataset.theme = theme), [theme])
  return (
    <>
      <nav class="menu" aria-label="Console">
        <a class="skip" href="#page">
          Skip to the page
        </a>
        <span class="brand">
          <img src="/icon.svg" alt="" width="26" height="26" />
          Pawl
        </span>
        {menu.map(({ name, icon, sections }) => (
          <a href={`/${sections[0]}`} aria-current={sections.includes(pathname.split('/')[1])}>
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
          Keyboard
        </button>
        <button onClick={() => chosenTheme.set(themes[(themes.indexOf(theme) + 1) % themes.length])}>
          <Icon name="theme" />
          Theme: {theme}
        </button>
        <label>
          <input type="checkbox" checked={locked} onChange={() => readOnly.set(!locked)} />
          Read only
        </label>
      </nav>
      <main id="page" tabIndex={-1}>
        <Boundary key={pathname} pathname={pathname} />
      </main>
      <Dialog />
    </>
  )
}

/** A page that cannot be drawn says so, and leaves the menu working. */
function Boundary({ pathname }: { pathname: string }) {
  const [error] = useErrorBoundary((error) => console.error(error))
  return error ? <Failure error={new Error(`This page cannot be shown: ${error}`)} /> : <Route pathname={pathname} />
}

function Route({ pathname }: { pathname: string }) {
  const path = pathname.slice(1).split('/').map(decodeURIComponent)
  const ours = fromConductor(path)
  useEffect(() => void (ours && go(ours, true)), [ours])
  return <>{!ours && pageAt(path)}</>
}
