// The two kinds of stalled executions, and the parts of lists that describe a stall.
import type { Execution } from '../api/types'
import { Badge } from '../ui/status'
import { stalledQuery } from './links'

/** The server answers these queries from counters, so their cost does not depend on the number of stalls. */
export const stallKinds = {
  parked: { label: 'Needs a person', query: `${stalledQuery} AND parkedCalls > 0` },
  retrying: { label: 'Retrying', query: `${stalledQuery} AND parkedCalls = 0` },
}

export type StallKind = keyof typeof stallKinds

export function StallBadge({ of: { stalled, parkedCalls, status } }: { of: Execution }) {
  if (!stalled) return null
  if (parkedCalls)
    return (
      <Badge tone="bad" icon="person">
        {stallKinds.parked.label}
      </Badge>
    )
  // A paused execution is not retried until somebody resumes it.
  return status === 'PAUSED' ? null : (
    <Badge tone="warn" icon="loop">
      {stallKinds.retrying.label}
    </Badge>
  )
}

export const StalledStep = ({ of: { stalledAt } }: { of: Execution }) =>
  stalledAt === '$function' ? <>the function’s code</> : <code>{stalledAt}</code>

export const stallError = ({ stallReason = '' }: Execution): string => stallReason.split('\n')[0].slice(0, 200)
