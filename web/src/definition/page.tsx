import { useMemo } from 'preact/hooks'
import { go, here, href, useParams } from '../address'
import { call, requireFeature } from '../api/call'
import { useCall } from '../api/live'
import type { Definition } from '../api/types'
import { FunctionOverview } from '../function/overview'
import { Graph } from '../graph/graph'
import { flatten, stepsOf } from '../graph/steps'
import { asList, asObject, asText, fieldsOf, members, objectOf, pretty, stringify } from '../json'
import { executionsWhere } from '../search/links'
import { type Action, ActionButton, LinkButton } from '../ui/action'
import { Card, Page, Tabs } from '../ui/page'
import { Json } from '../ui/payload'
import { deleteAction } from '../ui/registry'
import { Badge, Notice } from '../ui/status'
import { command } from '../ui/text'
import { Difference } from './difference'
import { schemaField } from './input'
import { ToolBadge } from './list'

export function DefinitionPage({ name }: { name: string }) {
  const params = useParams()
  const live = useCall('Definition.Get', { name, version: Number(params.version ?? 0) }, 3000)
  const registered = (useCall('Definition.List', {}, 3000).data?.definitions ?? []).filter((d) => d.name === name)
  const versions = registered.map((d) => String(d.version ?? 0))
  const { definition } = live.data ?? {}
  const { version = 0, source = '' } = definition ?? {}
  const isFunction = useMemo(() => stepsOf(source)[0]?.type === '$function', [source])
  const description = useMemo(() => asText(fieldsOf(source).description), [source])
  const overview = isFunction && params.view !== 'definition'
  const remove = deleteAction(
    `${name} version ${version}`,
    'Definition.Delete',
    'This version can no longer be started. Its running executions continue.',
    (requestId) => call('Definition.Delete', { name, version, requestId }).then(() => go('/definitions')),
  )
  const choice = (label: string, param: string, value: string, options: string[]) => (
    <label>
      {label}{' '}
      <select value={value} onChange={(event) => go(here({ [param]: event.currentTarget.value }))}>
        {options.map((option) => (
          <option value={option}>{option || 'none'}</option>
        ))}
      </select>
    </label>
  )
  return (
    <Page
      title={name}
      parent={['Definitions', '/definitions']}
      live={live}
      badge={
        <>
          {isFunction && (
            <Badge tone="quiet" icon="code">
              Function, version {version}
            </Badge>
          )}
          {definition?.toolName && <ToolBadge of={definition} />}
        </>
      }
      actions={
        definition && (
          <>
            <ActionButton action={start(definition)} />
            <LinkButton operation="Definition.Apply" href={href(['editor'], { name, version })}>
              Edit
            </LinkButton>
            <a class="button" href={executionsWhere({ workflowType: name, version })}>
              Executions
            </a>
            <ActionButton action={remove} />
          </>
        )
      }
    >
      {definition?.toolProblem && (
        <Notice tone="warn">MCP clients cannot call this tool: {definition.toolProblem}</Notice>
      )}
      {isFunction && (
        <Tabs
          label="Views"
          current={overview ? 'Overview' : 'Definition'}
          tabs={{ Overview: here({ view: '' }), Definition: here({ view: 'definition' }) }}
        />
      )}
      {overview && description && <p class="description muted">{description}</p>}
      {overview && <FunctionOverview name={name} versions={registered} />}
      {definition && !overview && (
        <>
          <div class="actions">
            {versions.length > 0 && choice('Version', 'version', String(version), versions)}
            {versions.length > 1 && choice('Compare with', 'compare', params.compare ?? '', ['', ...versions])}
            <span class="muted">{description}</span>
          </div>
          {params.compare ? (
            <Difference name={name} from={Number(params.compare)} to={definition} />
          ) : (
            <Steps source={source} />
          )}
        </>
      )}
    </Page>
  )
}

function Steps({ source }: { source: string }) {
  const params = useParams()
  const steps = useMemo(() => stepsOf(source), [source])
  const selected = params.step ? flatten(steps).find(({ ref }) => ref === params.step) : undefined
  return (
    <div class="split">
      <Card>
        {steps[0]?.type === '$function' ? (
          <div class="stack">
            <Notice tone="active" icon="code">
              <strong>This is a function, so its steps are defined by code.</strong> Workers that serve the queue{' '}
              <a href={href(['queues', steps[0].name])}>{steps[0].name}</a> run it. Open an execution to see the graph
              of its calls.
            </Notice>
            <p class="muted">
              The definition holds only settings, such as the timeout, schemas and masked fields. Retries and limits
              belong to the <a href="/task-types">task types</a> of the steps.
            </p>
          </div>
        ) : (
          <Graph
            steps={steps}
            startAt={params.step}
            mark={(step) => ({ href: here({ step: step === selected ? '' : step.ref }), selected: step === selected })}
          />
        )}
      </Card>
      <Card>
        <div class="stack tall">
          {selected ? (
            <Json title={`Step ${selected.ref}`} text={stringify(selected.own)} />
          ) : (
            <Json title="Definition" text={source} />
          )}
        </div>
      </Card>
    </div>
  )
}

/** An input with the names that a definition declares or reads, and its defaults. */
export function blankInput(source = ''): string {
  if (stepsOf(source)[0]?.type === '$request') return pretty('{"key":"","payload":{}}')
  const read = Array.from(source.matchAll(/\$\{workflow\.input\.(\w+)/g), (match) => match[1])
  const names = [...asList(fieldsOf(source).inputParameters).map(asText), ...read]
  if (asObject(stepsOf(source)[0]?.own.pawl).entity) names.unshift('entityKey')
  const defaults = fieldsOf(source).inputTemplate ? members(new Map(members(source)).get('inputTemplate')!) : []
  return pretty(objectOf([...new Map([...names.map((name) => [name, '""'] as const), ...defaults])]))
}

function start({ name, version, source }: Definition): Action {
  return {
    label: 'Start',
    subject: name,
    look: 'primary',
    operation: 'Execution.Start',
    target: () => name,
    says: `${asText(fieldsOf(source).description)}\nStarts a new execution of version ${version}.`.trim(),
    fields: {
      input: schemaField(source) ?? { label: 'Input', kind: 'code', initial: blankInput(source) },
      key: { label: 'Execution key', hint: 'Optional. A second start with the same key is rejected.' },
      delay: {
        label: 'Delay in seconds',
        kind: 'number',
        bounds: { min: '0' },
        hint: 'Optional. The execution is created now, and begins after the delay.',
      },
    },
    command: ({ input, key, delay }) =>
      command('execution start', [name], {
        version: String(version ?? ''),
        input,
        key,
        delay: delay && `${Number(delay)}s`,
      }),
    async run({ input, key, delay }, requestId) {
      const delayMillis = Number(delay) ? String(1000 * Number(delay)) : undefined
      if (delayMillis) await requireFeature('interaction', 'Delay')
      const { executionId } = await call('Execution.Start', { name, version, input, key, delayMillis, requestId })
      go(href(['executions', executionId]))
    },
  }
}
