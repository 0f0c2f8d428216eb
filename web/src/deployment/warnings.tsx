// The problems of a build that need an operator, each with its remedy.
import type { Build } from '../api/types'
import { count, plural } from '../format'
import { Notice } from '../ui/status'
import { command, Time } from '../ui/text'
import { isNoBuild, lacksWorkers, openExecutions } from './builds'
import { CommandLine } from './command-line'

const shownNames = 5

export function BuildWarnings({ build }: { build: Build }) {
  const { name, application, waker, drained, unassigned, blockers, unhealthy, missesOutsideCalls } = build
  return (
    <>
      {lacksWorkers(build) && <MissingWorkers build={build} />}
      {unhealthy && (
        <Notice tone="bad">
          <strong>The canary {name} is less healthy than the current build.</strong> A larger share of its executions
          has failed, stalled or parked. Check them before you promote it, or end the canary.
        </Notice>
      )}
      {missesOutsideCalls && (
        <Notice tone="warn">
          <strong>The canary {name} gets no remote step calls or JSON workflow tasks.</strong> They stay on the current
          build until a full promotion. Its share applies only to new functions and jobs.
        </Notice>
      )}
      {blockers && <Blockers build={build} />}
      {waker?.problem && !drained && (
        <Notice tone="warn">
          <strong>The leader cannot wake {name}:</strong> {waker.problem.replace(/\.?$/, '.')}
          <p>
            {waker.retryAt && (
              <>
                The backoff ends <Time of={waker.retryAt} />.{' '}
              </>
            )}
            After you fix the cause, retry immediately:
          </p>
          <CommandLine text={command('build wake', [name], { sink: waker.sink, max: String(waker.max) })} />
        </Notice>
      )}
      {unassigned && (
        <Notice tone="warn">
          No promoted build declares the function of{' '}
          <a href={openExecutions(`${application}/(pending)`)}>{plural(Number(unassigned), 'waiting execution')}</a>.
          Promote a build that declares it, or cancel the executions.
        </Notice>
      )}
    </>
  )
}

function Blockers({ build: { name, blockers = [] } }: { build: Build }) {
  return (
    <Notice tone="warn">
      <strong>{name} has code that is still in use, and no promoted build declares it.</strong>
      <ul>
        {blockers.slice(0, shownNames).map((text) => (
          <li key={text}>{text}</li>
        ))}
        {blockers.length > shownNames && <li>{count(blockers.length - shownNames)} more</li>}
      </ul>
      <p>
        Promote a build that declares that code, or <a href="/docs/builds#removing-code">cancel or change the work</a>.
      </p>
    </Notice>
  )
}

function MissingWorkers({ build: { name, status, workers, unserved = [] } }: { build: Build }) {
  const more = unserved.length > shownNames ? ` and ${count(unserved.length - shownNames)} more` : ''
  const [alternative, text] =
    status === 'CURRENT'
      ? ['promote another build', command('build promote', ['BUILD'])]
      : status === 'CANARY'
        ? ['end the canary', command('build promote', [name], { percent: '0' })]
        : ['move the executions to the current build', command('build drain', [name])]
  return (
    <Notice tone="warn">
      <strong>
        {name} has no worker{workers && ` for ${unserved.slice(0, shownNames).join(', ')}${more}`}, so its executions
        wait.
      </strong>
      <p>
        Start a worker {isNoBuild(name) ? 'without' : 'with'} <code>PAWL_BUILD{!isNoBuild(name) && `=${name}`}</code>,
        or {alternative}:
      </p>
      <CommandLine text={text} />
    </Notice>
  )
}
