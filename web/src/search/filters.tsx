// The controls that filter the list of executions by function, start time and kind of stall.
import { go, here, type Params, useParams } from '../address'
import { once, useCall } from '../api/live'
import { literal } from './complete'
import { type StallKind, stallKinds } from './stalls'

/** The names of the periods that end now, by their duration in the query language. */
export const periods = new Map([
  ['1h', 'hour'],
  ['24h', '24 hours'],
  ['168h', '7 days'],
  ['720h', '30 days'],
])

/** Returns the query for the filters in the URL, or '' if there are none. The time range excludes its end. */
export const filterQuery = ({ definition, period, from, to, stall }: Params): string =>
  [
    ['workflowType =', definition],
    ['startTime >', period && period !== 'custom' && `-${period}`],
    ['startTime >=', from],
    ['startTime <', to],
  ]
    .flatMap(([comparison, value]) => (value ? `${comparison} ${literal(String(value))}` : []))
    .concat(stallKinds[stall as StallKind]?.query ?? [])
    .join(' AND ')

/** Converts a time from the URL to the local time of a datetime-local input. */
function localTime(text = ''): string {
  const time = new Date(text)
  return isNaN(+time) ? '' : new Date(+time - time.getTimezoneOffset() * 60_000).toISOString().slice(0, 16)
}

const change = (params: Params) => go(here({ ...params, cursor: '' }))

export function Filters() {
  const params = useParams()
  const { definition = '', stall = '', from, to } = params
  const period = params.period ?? (from || to ? 'custom' : '')
  const names = useCall('Definition.List', {}, once).data?.definitions?.map(({ name }) => name!) ?? []
  function applyRange(event: Event) {
    event.preventDefault()
    const times = [...new FormData(event.currentTarget as HTMLFormElement)] as [string, string][]
    change({ period, ...Object.fromEntries(times.map(([name, time]) => [name, time && new Date(time).toISOString()])) })
  }
  // The input is uncontrolled, because a refresh of the list would otherwise erase a partly typed time.
  const timeField = (label: string, name: string) => (
    <label class="field time">
      <span>{label}</span>
      <input
        key={params[name]}
        name={name}
        type="datetime-local"
        max="9999-12-31T23:59"
        defaultValue={localTime(params[name])}
      />
    </label>
  )
  return (
    <form class="filters compact" aria-label="Filters" onSubmit={applyRange}>
      <label class="field">
        <span>Function or workflow</span>
        <select value={definition} onChange={(event) => change({ definition: event.currentTarget.value })}>
          {[...new Set(['', ...names, definition])].map((name) => (
            <option value={name}>{name || 'All'}</option>
          ))}
        </select>
      </label>
      <label class="field">
        <span>Started</span>
        <select value={period} onChange={(event) => change({ period: event.currentTarget.value, from: '', to: '' })}>
          <option value="">Any time</option>
          {[...new Set([...periods.keys(), period, 'custom'])].filter(Boolean).map((value) => (
            <option value={value}>{value === 'custom' ? 'Custom range' : `Last ${periods.get(value) ?? value}`}</option>
          ))}
        </select>
      </label>
      {(period === 'custom' || from || to) && (
        <>
          {timeField('From', 'from')}
          {timeField('Before', 'to')}
          <button>Apply</button>
        </>
      )}
      <label class="field">
        <span>Stalled</span>
        <select value={stall} onChange={(event) => change({ stall: event.currentTarget.value })}>
          <option value="">Stalled or not</option>
          {Object.entries(stallKinds).map(([kind, { label }]) => (
            <option value={kind}>{label}</option>
          ))}
        </select>
      </label>
      {(definition || period || stall) && (
        <a class="button" href={here({ definition: '', period: '', from: '', to: '', stall: '', cursor: '' })}>
          Clear filters
        </a>
      )}
    </form>
  )
}
