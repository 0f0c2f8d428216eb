// The script with the namespace selector, the quota and the page for an unknown namespace.
import { address } from '../address'
import { useCall } from '../api/live'
import type { Namespace } from '../api/types'
import { count } from '../format'
import { Card, Empty, Page } from '../ui/page'
import { Table } from '../ui/table'
import { namespace } from './selection'

/** The share of the quota from which its use is shown as a warning. The alert and pawl doctor use the same value. */
const quotaWarning = 0.9

/** Opens the current section in another namespace. The rest of the URL names objects that do not exist there. */
const switchTo = (name: string) => location.assign(`/ns/${name}/${address.value.pathname.split('/')[1]}`)

/** Shows the selector if there is a choice or the namespace is not the default one, and the quota if it is set. */
export function NamespaceMenu({ all }: { all: Namespace[] }) {
  const current = all.find(({ name }) => name === namespace)
  return (
    <>
      {(namespace !== 'default' || all.some(({ name }) => name !== 'default')) && (
        <label>
          Namespace
          <select
            value={namespace}
            title={current?.description}
            onChange={({ currentTarget: select }) => {
              switchTo(select.value)
              select.value = namespace // The browser can restore this page from its back/forward cache.
            }}
          >
            {!current && <option disabled>{namespace}</option>}
            {all.map(({ name }) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
      )}
      {current?.maxOpen && <Quota open={Number(current.openExecutions ?? 0)} max={Number(current.maxOpen)} />}
    </>
  )
}

function Quota({ open, max }: { open: number; max: number }) {
  const tone = open >= max ? 'bad' : open >= quotaWarning * max ? 'warn' : 'active'
  return (
    <div class={`quota ${tone}`} title="The namespace refuses new starts while its quota of open executions is full.">
      <progress aria-label="Quota of open executions" value={open} max={max} />
      {count(open)} of {count(max)} open executions
      {open >= max && <strong>New starts are refused</strong>}
    </div>
  )
}

export function UnknownNamespacePage() {
  const { namespaces } = useCall('Namespace.List', {}, 5000).data ?? {}
  const isValid = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(namespace)
  return (
    <Page title="Namespace not found">
      <Card>
        <Empty command={isValid ? `pawl namespace create ${namespace}` : undefined}>
          The namespace <strong>{namespace}</strong> does not exist.{' '}
          {isValid
            ? 'Check the URL, or ask an administrator to create it:'
            : 'A name has only lower-case letters, digits and hyphens.'}
        </Empty>
      </Card>
      {namespaces && (
        <Card title="Your namespaces">
          <Table
            rows={namespaces}
            id={(n) => n.name}
            columns={[
              ['Name', (n) => <a href={`/ns/${n.name}/`}>{n.name}</a>],
              ['Description', (n) => n.description],
            ]}
          />
        </Card>
      )}
    </Page>
  )
}
