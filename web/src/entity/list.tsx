// The entity types, and the keys of one type.
import { go, here, href, useParams } from '../address'
import { useCall, useSettled } from '../api/live'
import { count } from '../format'
import { entityHref } from '../search/links'
import { ActionButton } from '../ui/action'
import { Card, Empty, Page } from '../ui/page'
import { Pager, Table } from '../ui/table'
import { Time } from '../ui/text'
import { callMethod } from './actions'
import { CallLink, EntityPage } from './page'

/** The key is a query parameter, because a browser would normalize a path segment such as "..". */
export function EntitiesPage({ name }: { name?: string }) {
  const { key } = useParams()
  if (!name) return <TypesPage />
  return key ? <EntityPage name={name} entityKey={key} /> : <KeysPage name={name} />
}

function TypesPage() {
  const live = useCall('Entity.Types', {}, 3000)
  return (
    <Page title="Entities" live={live}>
      {live.data && (
        <Card>
          <Table
            rows={live.data.types}
            id={(t) => t.name}
            filterBy={(t) => t.name}
            empty={
              <Empty>
                No entity types are registered. Start a worker that serves an <a href="/docs/entities">entity</a>.
              </Empty>
            }
            columns={[
              ['Type', (t) => <a href={href(['entities', t.name])}>{t.name}</a>],
              [
                'Methods',
                (t) =>
                  t.methods?.map((method, i) => (
                    <>
                      {i > 0 && ', '}
                      <a href={href(['definitions', `${t.name}.${method}`])}>{method}</a>
                    </>
                  )),
                'prose',
              ],
              ['Stored states', (t) => count(t.count), 'number'],
            ]}
          />
        </Card>
      )}
    </Page>
  )
}

/** The number of characters of a state that the list shows. */
const previewLength = 100

function KeysPage({ name }: { name: string }) {
  const { prefix = '', cursor } = useParams()
  const live = useCall('Entity.List', { type: name, prefix: useSettled(prefix), cursor, limit: 50 }, 3000)
  const type = useCall('Entity.Types', {}, 10_000).data?.types?.find((t) => t.name === name)
  return (
    <Page
      title={name}
      parent={['Entities', '/entities']}
      live={live}
      actions={type?.methods && <ActionButton action={callMethod(type)} />}
    >
      <Card>
        <div class="filter">
          <input
            type="search"
            aria-label="Key prefix"
            placeholder="Key prefix"
            value={prefix}
            onInput={(event) => go(here({ prefix: event.currentTarget.value, cursor: '' }), true)}
          />
          {prefix && <a href={entityHref(name, prefix)}>Open this key</a>}
        </div>
        {live.data && (
          <Table
            rows={live.data.entities}
            id={(e) => e.key}
            empty={<Empty>No key {prefix && 'with this prefix '}has a stored state.</Empty>}
            columns={[
              ['Entity key', (e) => <a href={entityHref(name, e.key)}>{e.key}</a>],
              [
                'State',
                ({ state = '' }) => (
                  <span class="mono">{state.length > previewLength ? `${state.slice(0, previewLength)}…` : state}</span>
                ),
                'prose',
              ],
              ['Running call', (e) => e.running && <CallLink of={e.running} />],
              ['Queued calls', (e) => count(e.waitingCount), 'number'],
              ['Updated', (e) => <Time of={e.updated} />, 'number'],
            ]}
          />
        )}
        <Pager next={live.data?.next} />
      </Card>
    </Page>
  )
}
