// The Deployments page, which shows the builds of each application, and the named applications.
import { useParams } from '../address'
import { useCall } from '../api/live'
import type { Build, BuildStatus } from '../api/types'
import { count, plural, shellWord, words } from '../format'
import type { IconName } from '../ui/icon'
import { Card, Page } from '../ui/page'
import { Badge, Notice, type Tone } from '../ui/status'
import { Table } from '../ui/table'
import { namespace, prefix } from '../namespace/selection'
import { command, Time } from '../ui/text'
import { BuildButtons } from './actions'
import {
  isNoBuild,
  lacksWorkers,
  openExecutions,
  openTasks,
  parkedExecutions,
  stalledExecutions,
  workersOf,
} from './builds'
import { CanaryComparison, failureRate, sampleSize } from './canary'
import { CommandLine } from './command-line'
import { NamedApplicationDetails } from './named-application'
import { BuildWarnings } from './warnings'

const looks: Partial<Record<BuildStatus, [Tone, IconName]>> = {
  CURRENT: ['good', 'done'],
  CANARY: ['active', 'fork'],
  DRAINING: ['warn', 'clock'],
  REGISTERED: ['quiet', 'queued'],
}

/** Shows one application, or all of them. */
export function DeploymentsPage({ application }: { application?: string }) {
  const live = useCall('Build.List', { application }, 2000)
  const { builds = [], applications: named = [], unreached } = live.data ?? {}
  const applications = [...new Set(builds.map((b) => b.application!))]
  return (
    <Page
      title={application || 'Deployments'}
      parent={application ? ['Deployments', '/deployments'] : undefined}
      live={live}
    >
      {unreached && (
        <Notice tone="warn">
          The worker counts may be too low. These nodes did not respond: {unreached.join(', ')}.
        </Notice>
      )}
      {applications.map((name) => (
        <Card key={name} title={application ? 'Builds' : name}>
          <Application builds={builds.filter((b) => b.application === name)} />
        </Card>
      ))}
      {named.map((one) => (
        <Card key={one.name} title={application ? 'Named application' : `${one.name} (named application)`}>
          <NamedApplicationDetails of={one} complete={!!application} />
        </Card>
      ))}
      {live.data && !builds.length && !named.length && <NoBuilds application={application || 'shop'} />}
    </Page>
  )
}

function Application({ builds }: { builds: Build[] }) {
  const [current, canary] = ['CURRENT', 'CANARY'].map((status) => builds.find((b) => b.status === status))
  return (
    <div class="builds">
      <div class="stack">
        {builds.map((build) => (
          <BuildWarnings key={build.name} build={build} />
        ))}
        {!current && <Notice tone="quiet">No build is promoted. Promote one to send new executions to it.</Notice>}
        {current && canary && <CanaryComparison current={current} canary={canary} />}
      </div>
      <Table
        rows={builds}
        id={(b) => b.name}
        columns={[
          ['Build', (b) => <Name build={b} />],
          ['State', (b) => <State build={b} />],
          ['Share', (b) => <Share build={b} />, 'number'],
          ['Open work', (b) => <OpenWork build={b} />, 'number'],
          ['Workers', (b) => <Workers build={b} />, 'number'],
          ['Failure rate', (b) => <Failures build={b} />, 'number'],
          ['Stalls', (b) => <Stalls build={b} />, 'number'],
          ['Actions', (b) => <BuildButtons build={b} current={current} canary={canary} />, 'controls'],
        ]}
      />
    </div>
  )
}

function Name({ build: { name, created, promoted } }: { build: Build }) {
  return (
    <>
      <strong class="mono" aria-current={useParams().build === name}>
        {name}
      </strong>
      <small class="second-line">
        {isNoBuild(name) ? (
          'Workers without a build'
        ) : (
          <>
            {promoted ? 'Promoted' : 'Registered'} <Time of={promoted ?? created} />
          </>
        )}
      </small>
    </>
  )
}

function State({ build: { status } }: { build: Build }) {
  const [tone, icon] = looks[status!] ?? ['quiet', 'stopped']
  return (
    <Badge tone={tone} icon={icon}>
      {words(status)}
    </Badge>
  )
}

function Share({ build: { percent = 0, missesOutsideCalls } }: { build: Build }) {
  return (
    <>
      {percent}%{missesOutsideCalls && <small class="second-line">No remote calls</small>}
    </>
  )
}

function OpenWork({ build }: { build: Build }) {
  return (
    <>
      <a href={openExecutions(build.name!)}>{plural(Number(build.openExecutions ?? 0), 'execution')}</a>
      <small class="second-line">
        <a href={openTasks(build.name!)}>{plural(Number(build.openTasks ?? 0), 'task')}</a>
      </small>
    </>
  )
}

function Workers({ build }: { build: Build }) {
  const { name = '', workers = [], waker, status } = build
  if (lacksWorkers(build) && !workers.length) return <Badge tone="bad">No worker</Badge>
  return (
    <>
      <a href={workersOf(name)} title={workers.join(', ')}>
        {count(workers.length)}
      </a>
      {waker ? (
        <small class="second-line">
          <a href="/integrations" title={waker.sink}>
            Serverless
          </a>
          :{' '}
          {waker.statusUnknown
            ? 'status unknown'
            : waker.problem
              ? 'failing'
              : `${count(waker.invocations)} of ${count(waker.max)} running`}
        </small>
      ) : (
        status === 'DRAINED' && workers.length > 0 && <small class="second-line">Can be stopped</small>
      )}
    </>
  )
}

function Failures({ build: { total } }: { build: Build }) {
  return (
    <>
      {failureRate(total)}
      {sampleSize(total) > 0 && <small class="second-line">of {count(sampleSize(total))} in total</small>}
    </>
  )
}

function Stalls({ build: { name, total: { stalled, parked } = {}, stallsTruncated } }: { build: Build }) {
  const more = stallsTruncated && '+'
  if (!stalled && !parked) return <>0{more}</>
  return (
    <>
      <a href={stalledExecutions(name)}>
        {count(stalled)}
        {more} stalled
      </a>
      <small class="second-line">
        <a href={parkedExecutions(name)}>
          {count(parked)}
          {more} parked
        </a>
      </small>
    </>
  )
}

function NoBuilds({ application }: { application: string }) {
  const name = `${application}/v1`
  return (
    <Card title="No builds yet">
      <div class="stack">
        <p>
          A build is one version of an application's code. An execution stays on the build that started it, so a
          deployment cannot break its replay.
        </p>
        <div>
          1. Start your workers with a build name, in the form APPLICATION/ID. Use a new ID for each code change.
          <CommandLine text={`export ${prefix && `PAWL_NAMESPACE=${namespace} `}PAWL_BUILD=${shellWord(name)}`} />
        </div>
        <div>
          2. Promote the build on this page or with the CLI, so that it receives new executions.
          <CommandLine text={command('build promote', [name])} />
        </div>
        <a href="/docs/builds">Read about builds, canaries and rollbacks</a>
      </div>
    </Card>
  )
}
