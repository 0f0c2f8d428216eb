// The operations on a build. The server checks each change in a dry run before the user can confirm it.
import { call } from '../api/call'
import type { Build } from '../api/types'
import { millis } from '../format'
import { type Action, ActionButton } from '../ui/action'
import { withCode } from '../ui/advice'
import { openDialog } from '../ui/dialog'
import type { Field, Values } from '../ui/form'
import { deleteAction } from '../ui/registry'
import { Notice } from '../ui/status'
import { command } from '../ui/text'
import { isNoBuild } from './builds'
import { CommandLine } from './command-line'

/** A build, and the promoted builds of its application. */
interface Target {
  build: Build
  current?: Build
  canary?: Build
}

const staysPinned = 'Executions that have already begun stay on their build.'

export function BuildButtons(target: Target) {
  const { name = '', status, drained, percent } = target.build
  if (status === 'CURRENT') return null
  return (
    <div class="actions">
      <ActionButton action={promote(target)} />
      {!isNoBuild(name) && <ActionButton action={setCanary(target)} />}
      {status === 'CANARY' && <ActionButton action={endCanary(target)} />}
      {!drained && !percent && (
        <button onClick={() => openDialog(`Drain ${name}`, <Drain name={name} />)}>Drain</button>
      )}
      {drained && !isNoBuild(name) && <ActionButton action={remove(target.build)} />}
    </div>
  )
}

/** Returns the common parts of all promotions. The field "percent" overrides fixedPercent. */
function promotion({ name }: Build, fixedPercent?: string): Omit<Action, 'label' | 'says'> {
  const request = ({ percent = fixedPercent, skipWorkerCheck, force }: Partial<Values>) => ({
    name,
    percent: Number(percent ?? 100),
    skipWorkerCheck: !!skipWorkerCheck,
    force: !!force,
  })
  let previewed: string[] = []
  return {
    subject: name,
    operation: 'Build.Promote',
    command: ({ percent = fixedPercent, skipWorkerCheck, force }) =>
      command('build promote', [name], { percent, 'skip-worker-check': !!skipWorkerCheck, force: !!force }),
    async preview(values) {
      const { warnings } = await call('Build.Promote', { ...request(values), dryRun: true })
      previewed = warnings ?? []
      return warnings?.map((warning) => <Notice tone="warn">{withCode(warning)}</Notice>)
    },
    async run(values, requestId) {
      const { warnings = [] } = await call('Build.Promote', { ...request(values), requestId })
      // The dialog stays open only for warnings that the user has not already accepted.
      const unseen = warnings.filter((message) => !previewed.includes(message))
      return unseen.length ? { warnings: unseen.map((message) => ({ message })) } : undefined
    },
  }
}

const checkFields: Record<string, Field> = {
  skipWorkerCheck: {
    label: 'Skip the worker check',
    kind: 'checkbox',
    hint: 'Continue even if the build lacks workers or has a failing endpoint. Use this if its workers scale to zero.',
  },
  force: {
    label: 'Force',
    kind: 'checkbox',
    hint: 'Skip the worker check, and also continue if the build removes code that is in use. That work then waits.',
  },
}

const endsOtherCanary = ({ build, canary }: Target): string =>
  canary && canary !== build ? ` This ends the canary ${canary.name}.` : ''

const currentName = ({ current }: Target): string => current?.name ?? 'workers without a build'

function promote(target: Target): Action {
  const { build, current, canary } = target
  // After a rollback, the previous build is the newer one.
  const rollsBack = build.previous && build !== canary && millis(build.created) <= millis(current?.created)
  return {
    ...promotion(build),
    label: 'Promote',
    ...(rollsBack && { label: 'Roll back', subject: `to ${build.name}` }),
    says: `All new executions go to ${build.name} instead of ${currentName(target)}, and its triggers and MCP tools take effect.${endsOtherCanary(target)} ${staysPinned}`,
    fields: checkFields,
  }
}

function setCanary(target: Target): Action {
  const { build, canary } = target
  return {
    ...promotion(build),
    label: 'Start canary',
    ...(build === canary && { label: 'Set share', subject: `of ${build.name}` }),
    says: `This percentage of the new executions goes to ${build.name}, and the others go to ${currentName(target)}.${endsOtherCanary(target)} ${staysPinned}`,
    fields: {
      percent: {
        label: 'Percent',
        kind: 'number',
        initial: String(build.percent ?? 5),
        hint: 'From 1 to 99.',
        required: true,
        bounds: { min: '1', max: '99' },
      },
      ...checkFields,
    },
  }
}

const endCanary = (target: Target): Action => ({
  ...promotion(target.build, '0'),
  label: 'End canary',
  says: `All new executions go to ${currentName(target)} again. ${staysPinned}`,
})

const remove = ({ name = '' }: Build): Action => ({
  ...deleteAction(
    name,
    'Build.Delete',
    'The build and its statistics are deleted, and its finished executions remain. You cannot roll back to it unless a worker registers it again.',
    (requestId) => call('Build.Delete', { name, requestId }),
  ),
  preview: () => call('Build.Delete', { name, dryRun: true }).then(() => null),
  command: () => command('build delete', [name]),
})

/** Shows the commands for a drain. The CLI runs it, because a drain can replay 100,000 executions. */
function Drain({ name }: { name: string }) {
  return (
    <div class="stack">
      <div>
        This command replays each waiting execution on the current build, and shows a plan. After you confirm, it moves
        the executions whose replay shows no difference.
        <CommandLine text={command('build drain', [name])} />
      </div>
      <Notice tone="warn">
        Review the code change first. A replay cannot check step bodies, or code that the execution has not reached.
      </Notice>
      <div>
        Stop the old workers when this command returns:
        <CommandLine text={command('build wait', [name])} />
      </div>
      <a href="/docs/draining">Read about draining a build</a>
    </div>
  )
}
