import { go } from './address'
import { session } from './api/session'
import { menu, visibleMenu } from './routes'
import { openDialog } from './ui/dialog'

export function showKeys(): void {
  const keys = [
    ['/', 'Search'],
    ['j', 'Next row or step'],
    ['k', 'Previous row or step'],
    ['?', 'Show shortcuts'],
    ...visibleMenu().map(({ key, name }) => [`g ${key}`, name]),
  ]
  openDialog(
    'Keyboard shortcuts',
    <ul class="keys">
      {keys.map(([key, what]) => (
        <li>
          <kbd>{key}</kbd> {what}
        </li>
      ))}
    </ul>,
  )
}

export function listenToKeys(): void {
  let previous = ''
  addEventListener('keydown', (event) => {
    const typing = (event.target as Element).closest(
      'input:not([type=checkbox]), textarea, select, .source, dialog[open]',
    )
    if (typing || session.value.signedOut || event.ctrlKey || event.metaKey || event.altKey) return
    const entry = previous === 'g' && menu.find(({ key }) => key === event.key)
    previous = event.key
    if (entry) go(`/${entry.sections[0]}`)
    else if (event.key === '?') showKeys()
    else if (event.key === '/') search()
    else if (event.key === 'j') moveFocus(1)
    else if (event.key === 'k') moveFocus(-1)
    else return
    event.preventDefault()
  })
}

function search(): void {
  const box = () => document.querySelector<HTMLElement>('[role=search] input, .filter input')
  if (!box()) go('/executions')
  queueMicrotask(() => box()?.focus()) // behind the rendering of that page
}

function moveFocus(by: number): void {
  const rows = [...document.querySelectorAll('[data-row]:has(a, summary)')]
  const current = rows.findLastIndex((row) => row.contains(document.activeElement))
  rows[Math.max(0, current + by)]?.querySelector<HTMLElement>('a, summary')?.focus()
}
