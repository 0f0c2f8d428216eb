// Predicates for builds, and the URLs of their executions, tasks and workers.
import { href } from '../address'
import type { Build } from '../api/types'
import { literal } from '../search/complete'

/** Reports whether a name stands for an application's workers without a build. */
export const isNoBuild = (name = ''): boolean => name.endsWith('/none')

/** Reports whether a build has a share or open work, and a function or step without a worker. */
export const lacksWorkers = ({ unserved, drained }: Build): boolean => !!unserved && !drained

export const openExecutions = (name: string): string =>
  href(['executions'], { query: `build = ${literal(name)} AND status IN (RUNNING, PAUSED)` })

/** The search field "stalled" includes parked executions, but a build counts them separately. */
export const stalledExecutions = (name = ''): string =>
  href(['executions'], { query: `build = ${literal(name)} AND stalled = true AND parkedCalls = 0` })

export const parkedExecutions = (name = ''): string =>
  href(['executions'], { query: `build = ${literal(name)} AND parkedCalls > 0` })

/** Returns undefined for the workers without a build, because their queues have no common domain. */
export function openTasks(name: string): string | undefined {
  if (isNoBuild(name)) return
  const domains = `domain = ${literal(name)} OR domain STARTS_WITH ${literal(`${name}@`)}`
  return href(['tasks'], { query: `(${domains}) AND status IN (SCHEDULED, IN_PROGRESS)` })
}

export const workersOf = (name: string): string =>
  href(['queues'], { view: 'workers', filter: isNoBuild(name) ? '' : `${name}:` })
