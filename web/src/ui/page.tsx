// The frame of a page and of its parts.
import type { ComponentChildren } from 'preact'
import { useEffect } from 'preact/hooks'
import type { Live } from '../api/live'
import { indexOf } from '../format'
import { namespace, prefix, withNamespaceFlag } from '../namespace/selection'
import { Failure } from './status'

interface PageProps {
  title: string
  /** The list that the page belongs to: its name and address. */
  parent?: [string, string]
  badge?: ComponentChildren
  actions?: ComponentChildren
  /** The main read of the page, whose index and error are shown. */
  live?: Live<{ position?: string }>
  children?: ComponentChildren
}

export function Page({ title, parent, badge, actions, live, children }: PageProps) {
  useEffect(() => void (document.title = `${title} · ${prefix && `${namespace} · `}Pawl`), [title])
  return (
    <>
      <header class="page-head">
        {parent && (
          <a class="parent" href={parent[1]}>
            {parent[0]}
          </a>
        )}
        <h1>{title}</h1>
        {badge}
        {live?.data?.position && (
          <span
            class={`as-of ${live.error ? 'warn' : 'good'}`}
            title={`Data as of log index ${indexOf(live.data.position)}`}
          >
            {live.error ? 'Out of date' : 'Live'}
          </span>
        )}
        <div class="actions">{actions}</div>
      </header>
      <Failure error={live?.error} />
      {children}
    </>
  )
}

export function Card({
  title,
  actions,
  children,
}: {
  title?: string
  actions?: ComponentChildren
  children: ComponentChildren
}) {
  return (
    <section class="card" aria-label={title}>
      {title && (
        <header>
          <h2>{title}</h2>
          <div class="actions">{actions}</div>
        </header>
      )}
      {children}
    </section>
  )
}

/** Links between the views of a page, by name. */
export function Tabs({ label, tabs, current }: { label: string; tabs: Record<string, string>; current: string }) {
  return (
    <nav class="tabs" aria-label={label}>
      {Object.entries(tabs).map(([name, to]) => (
        <a href={to} aria-current={name.toLowerCase() === current.toLowerCase()}>
          {name}
        </a>
      ))}
    </nav>
  )
}

/** Names with their values; those without one are left out. */
export function Facts({ of }: { of: Record<string, ComponentChildren> }) {
  return (
    <dl class="facts">
      {Object.entries(of).map(([name, value]) =>
        value ? (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ) : null,
      )}
    </dl>
  )
}

/** Stands where a list would, and names the command that fills it. */
export function Empty({ children, command }: { children: ComponentChildren; command?: string }) {
  return (
    <div class="empty">
      <p>{children}</p>
      {command && <code>{withNamespaceFlag(command)}</code>}
    </div>
  )
}

/** Shows an answer once it is there. */
export function Loaded<T>({ live, children }: { live: Live<T>; children: (data: T) => ComponentChildren }) {
  if (live.data !== undefined) return <>{children(live.data)}</>
  return live.error ? (
    <Failure error={live.error} />
  ) : (
    <p class="empty" aria-busy="true">
      Loading…
    </p>
  )
}
