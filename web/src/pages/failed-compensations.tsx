// The notice of the home page that counts the executions with failed compensations.
import { plural } from '../format'
import { useCount } from '../search/counts'
import { Notice } from '../ui/status'

/**
 * The notice covers a week, because the server cannot know that somebody has undone a step manually. This count needs
 * a scan. The statuses keep that scan away from the open executions, which pile up during an outage.
 */
const query = 'status IN (COMPLETED, FAILED, TIMED_OUT, TERMINATED) AND failedCompensations > 0 AND updateTime > -7d'

export function FailedCompensationsNotice() {
  const { total, atLeast, list } = useCount(query, 10_000)
  if (!total) return null
  return (
    <Notice tone="warn">
      Compensations failed or did not run in{' '}
      <a href={list}>
        {atLeast}
        {plural(total, 'execution')}
      </a>{' '}
      of the last 7 days.
    </Notice>
  )
}
