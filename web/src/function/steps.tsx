import { href } from '../address'
import { useCall } from '../api/live'
import type { ListTasksResponse } from '../api/types'
import { count, duration, millis, plural, relative } from '../format'
import { kindName } from '../graph/kinds'
import { periods } from '../search/filters'
import { query, taskHref } from '../search/links'
import { Card, Empty, Loaded } from '../ui/page'
import { type Column, Table } from '../ui/table'
import { Time } from '../ui/text'
import { percentile, type StepStatistics, stepStatistics } from './statistics'

/** The search may scan the archive, so its size and its frequency are limited. */
const sampleSize = 2000
const pollInterval = 15_000

const failedStatuses = 'FAILED, FAILED_WITH_TERMINAL_ERROR, TIMED_OUT'
/** Excludes the function's own task, sleeps, waits for signals, recorded values and state changes. */
const onlySteps =
  "taskReferenceName != '$function' AND taskType != WAIT AND taskType != NOOP AND taskType != SET_VARIABLE"

/** Shows the failure rate and the run time of each step that a function has called recently. */
export function StepsCard({ name, period }: { name: string; period: string }) {
  const recent = `${query({ workflowType: name })} AND scheduledTime > -${period}`
  const finished = `${recent} AND status IN (COMPLETED, ${failedStatuses})`
  const live = useCall('Task.List', { query: `${finished} AND ${onlySteps}`, limit: sampleSize }, pollInterval)
  const list = (filter: string, step: StepStatistics) =>
    href(['tasks'], { query: `${filter} AND ${query({ taskDefName: step.name })}` })
  return (
    <Card title="Steps">
      <Loaded live={live}>
        {(found) => (
          <>
            <Table
              rows={stepStatistics(found.tasks?.map(({ task }) => task!) ?? [])}
              id={(s) => `${s.kind} ${s.name}`}
              empty={
                <Empty>
                  No finished steps were found in the last {periods.get(period)}. Steps are defined by code, so they
                  appear after they have run.
                </Empty>
              }
              columns={[
                ['Step', (s) => <StepName of={s} />],
                ['Attempts', (s) => <a href={list(finished, s)}>{count(s.attempts)}</a>, 'number'],
                [
                  'Failed',
                  (s) =>
                    s.failures ? (
                      <a href={list(`${recent} AND status IN (${failedStatuses})`, s)}>{count(s.failures)}</a>
                    ) : (
                      0
                    ),
                  'number',
                ],
                ['Failure rate', (s) => `${count((100 * s.failures) / s.attempts)}%`, 'number'],
                runTime('Median duration', 50),
                runTime('p95', 95),
                runTime('Maximum', 100),
                [
                  'Latest failure',
                  ({ lastFailure: task }) =>
                    task && (
                      <>
                        <a href={taskHref(task.id)}>
                          <Time of={task.ended} />
                        </a>
                        {task.reason && ': '}
                        {task.reason?.split('\n')[0].slice(0, 200)}
                      </>
                    ),
                  'prose',
                ],
              ]}
            />
            {found.tasks && (
              <footer class="muted note">
                {describeSample(found, periods.get(period)!)} Durations are run times, without queue waits and retry
                delays.
              </footer>
            )}
          </>
        )}
      </Loaded>
    </Card>
  )
}

const runTime = (heading: string, percent: number): Column<StepStatistics> => [
  heading,
  ({ durations }) => (durations.length ? duration(percentile(durations, percent)) : '–'),
  'number',
]

function StepName({ of: { name, kind } }: { of: StepStatistics }) {
  if (kind === '$step')
    return (
      <a href={href(['task-types', name])} title="Retries and timeouts">
        {name}
      </a>
    )
  return (
    <>
      {name} <small>{kindName(kind, true)}</small>
    </>
  )
}

function describeSample({ tasks = [], next }: ListTasksResponse, period: string): string {
  const attempts = plural(tasks.length, 'finished attempt')
  const executions = plural(new Set(tasks.map(({ task }) => task?.executionId)).size, 'retained execution')
  if (!next) return `Based on ${attempts} from ${executions} in the last ${period}, across all versions.`
  const oldest = relative(Math.min(...tasks.map(({ task }) => millis(task?.scheduled))))
  return `Based on a sample, not the whole period: ${attempts} from the newest ${executions}, across all versions. The oldest attempt was scheduled ${oldest}.`
}
