// The parts of the home page that show the stalled executions.
import { href } from '../address'
import type { StallCount } from '../api/types'
import { count, plural, sum } from '../format'
import { useCount } from '../search/counts'
import { query, stalledQuery } from '../search/links'
import { StalledStep, stallError, type StallKind, stallKinds } from '../search/stalls'
import { Icon, type IconName } from '../ui/icon'
import type { Tone } from '../ui/status'
import { Table } from '../ui/table'
import { Time } from '../ui/text'
import { EndOutageButton, isCourierOutage } from './dev'

const intervalMs = 2000
/** Limits the rows of each kind. The server returns the largest groups first. */
const shownGroups = 5

const cards: Record<StallKind, { title: string; note: string; tone: Tone; icon: IconName }> = {
  parked: {
    title: 'Stalled, needs a person',
    note: 'A call waits until you retry or resolve it.',
    tone: 'bad',
    icon: 'person',
  },
  retrying: {
    title: 'Stalled, retrying',
    note: 'These continue by themselves once the cause is fixed.',
    tone: 'warn',
    icon: 'loop',
  },
}

type Stalls = Record<StallKind, ReturnType<typeof useCount>>

/** Polls the counters of each kind of stall. */
export const useStalls = (): Stalls => ({
  parked: useCount(stallKinds.parked.query, intervalMs),
  retrying: useCount(stallKinds.retrying.query, intervalMs),
})

export function StalledTile({ of: { parked, retrying } }: { of: Stalls }) {
  return (
    <a class="card tile" href={href(['executions'], { query: stalledQuery })}>
      <span>
        <span aria-hidden="true">
          <span class="mark warn">
            <Icon name="warning" />
          </span>
        </span>
        Stalled
      </span>
      <strong>
        {parked.atLeast || retrying.atLeast}
        {parked.total === undefined || retrying.total === undefined ? '–' : count(parked.total + retrying.total)}
      </strong>
    </a>
  )
}

/** Lists the stalls by function and step. It is empty if no execution is stalled. local is true under pawl dev. */
export function StallCards({ of, local }: { of: Stalls; local: boolean }) {
  const outage = local ? [...of.parked.stalls, ...of.retrying.stalls].find(isCourierOutage) : undefined
  return (
    <>
      <StallCard kind="parked" of={of.parked} outage={outage} />
      <StallCard kind="retrying" of={of.retrying} outage={outage} />
    </>
  )
}

interface StallCardProps {
  kind: StallKind
  of: Stalls[StallKind]
  /** The row that has the button of the example shop. */
  outage?: StallCount
}

function StallCard({ kind, of: { total, atLeast, stalls }, outage }: StallCardProps) {
  if (!total) return null
  const { title, note, tone, icon } = cards[kind]
  const rows = stalls.filter((row, i) => i < shownGroups || row === outage)
  const others = total - sum(rows.map((row) => row.count))
  const listOf = ({ oldest }: StallCount) =>
    href(['executions'], {
      stall: kind,
      definition: oldest?.definition,
      query: query({ stalledAt: oldest?.stalledAt }),
    })
  return (
    <section class="card stalls" aria-label={title}>
      <header>
        <span class={`mark ${tone}`}>
          <Icon name={icon} />
        </span>
        <h2>{title}</h2>
        <span class="muted">{note}</span>
      </header>
      <Table
        rows={rows}
        id={({ oldest }) => JSON.stringify([oldest?.definition, oldest?.stalledAt])}
        columns={[
          ['Function', ({ oldest }) => oldest?.definition],
          ['Step', ({ oldest = {} }) => <StalledStep of={oldest} />],
          ['Executions', (row) => <a href={listOf(row)}>{count(row.count)}</a>, 'number'],
          [
            'Oldest started',
            ({ oldest }) => (
              <a href={href(['executions', oldest?.id])}>
                <Time of={oldest?.created} />
              </a>
            ),
          ],
          [
            'Error of the oldest',
            (row) => (
              <div class="stall-error">
                <span>{stallError(row.oldest ?? {})}</span>
                {row === outage && <EndOutageButton />}
              </div>
            ),
            'prose',
          ],
        ]}
      />
      {others > 0 && (
        <footer>
          <a href={href(['executions'], { stall: kind })}>
            {atLeast}
            {plural(others, 'execution')} at other steps
          </a>
        </footer>
      )}
    </section>
  )
}
