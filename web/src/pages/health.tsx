// Summarizes the state of the cluster in one badge.
import type { Member } from '../api/types'
import { Badge } from '../ui/status'
import type { Cluster } from './dev'

export const historyLost = (member: Member) => member.history?.state === 'lost'
export const historyMissing = (member: Member) => historyLost(member) || member.history?.state === 'unavailable'

export function Health({ cluster: { data, error } }: { cluster: Cluster }) {
  if (error) return <Badge tone="quiet">Unknown</Badge>
  if (!data) return null
  const { leaderId, members = [] } = data
  if (!leaderId) return <Badge tone="bad">No leader</Badge>
  if (members.some(historyLost)) return <Badge tone="bad">History lost</Badge>
  if (members.some((member) => !member.alive || historyMissing(member))) return <Badge tone="warn">Degraded</Badge>
  return members.some((member) => member.warnings) ? (
    <Badge tone="warn">Warnings</Badge>
  ) : (
    <Badge tone="good">Healthy</Badge>
  )
}
