// Changes to a policy or a task type. Each shows a dry run first, and applies only to the revision that the user saw.
import { go } from '../address'
import { call } from '../api/call'
import type { ApplyDefinitionResponse, ChangePreview, FieldChange, Problem } from '../api/types'
import { toYaml } from '../definition/yaml'
import { count, plural } from '../format'
import type { Action } from '../ui/action'
import type { Field } from '../ui/form'
import { Notice, Problems } from '../ui/status'
import { command } from '../ui/text'

export type Kind = 'POLICY' | 'TASK_TYPE'

/** One revision of a policy or a task type. */
export interface Revised {
  kind: Kind
  name: string
  revision?: number
  /** The policy applies to executions instead of tasks. */
  forExecutions?: boolean
}

const nouns = { POLICY: 'policy', TASK_TYPE: 'task type' }

const reason: Field = { label: 'Reason', hint: 'Recorded with the revision.' }

const documentField = (json: string): Field => ({
  label: 'Document',
  kind: 'code',
  initial: toYaml(json),
  hint: 'YAML or JSON. Comments are not saved.',
  required: true,
})

/** Validates a document first, because only that call returns each problem with its path. */
async function dryRun(source: string, ifAbsent = false): Promise<ApplyDefinitionResponse> {
  const { problems } = await call('Definition.Validate', { source })
  if (problems)
    throw new Error(problems.map(({ path, message }) => (path ? `${path}: ${message}` : message)).join('\n'))
  return call('Definition.Apply', { source, ifAbsent, dryRun: true })
}

export function createAction(kind: Kind, sample: object): Action {
  function check(result: ApplyDefinitionResponse) {
    if (result.kind !== kind) throw new Error(`The document is not a ${nouns[kind]}.`)
    if (result.skipped || result.unchanged) throw new Error(`The ${nouns[kind]} ${result.name} already exists.`)
    return result
  }
  return {
    label: `New ${nouns[kind]}`,
    operation: 'Definition.Apply',
    says: `The ${nouns[kind]} also applies to work that has already started.`,
    fields: { source: documentField(JSON.stringify(sample)), reason },
    async preview({ source }) {
      const { preview, warnings } = check(await dryRun(source, true))
      const forExecutions = preview?.diff?.some(({ path }) => path?.startsWith('workflows'))
      return <Preview of={{ ...preview, diff: [] }} warnings={warnings} noun={unitOf({ forExecutions })} />
    },
    async run({ source, reason }, requestId) {
      check(await call('Definition.Apply', { source, ifAbsent: true, reason, requestId }))
    },
  }
}

export function editAction(current: Revised, initial: string): Action {
  const { kind, name, revision: ifRevision } = current
  return {
    label: 'Edit',
    subject: `${nouns[kind]} ${name}`,
    operation: 'Definition.Apply',
    says: 'The change also applies to work that has already started. It overrides any defaults that code declares.',
    fields: { source: documentField(initial), reason },
    async preview({ source }) {
      // The dry run has no condition, so that a changed name gets its own error.
      const result = await dryRun(source)
      if (result.kind !== kind || result.name !== name)
        throw new Error(`The document must remain the ${nouns[kind]} ${name}. To rename it, create a new one.`)
      if (result.revision !== ifRevision)
        throw new Error(
          `The ${nouns[kind]} was changed while you edited it, and is now at revision ${result.revision}. Copy your changes, and open this dialog again.`,
        )
      if (result.unchanged) return <Notice tone="quiet">Edit the document to preview the change.</Notice>
      return <Preview of={result.preview} warnings={result.warnings} noun={unitOf(current)} />
    },
    async run({ source, reason }, requestId) {
      await call('Definition.Apply', { source, ifRevision, reason, requestId })
    },
  }
}

export function removeAction(current: Revised): Action {
  const { kind, name, revision: ifRevision } = current
  const [operation, list, says] =
    kind === 'POLICY'
      ? (['Policy.Delete', '/policies', 'The limits and holds of the policy end, and waiting work continues.'] as const)
      : ([
          'Definition.DeleteTaskType',
          '/task-types',
          'Tasks of this type continue with the default settings.',
        ] as const)
  return {
    label: 'Delete',
    subject: `${nouns[kind]} ${name}`,
    look: 'danger',
    operation,
    says: `${says} The revisions are kept.`,
    fields: { reason },
    async preview() {
      const { preview } = await call(operation, { name, ifRevision, dryRun: true })
      return <Preview of={{ ...preview, diff: [] }} noun={unitOf(current)} />
    },
    run: ({ reason }, requestId) => call(operation, { name, ifRevision, reason, requestId }).then(() => go(list)),
  }
}

export function rollbackAction(current: Revised, toRevision: number): Action {
  const { kind, name, revision: ifRevision } = current
  const request = { kind, name, toRevision, ifRevision }
  return {
    label: 'Roll back',
    subject: `${name} to revision ${toRevision}`,
    operation: 'Definition.Rollback',
    says: `Revision ${toRevision} is restored as a new revision. It also applies to work that has already started.`,
    fields: { reason },
    async preview() {
      const { preview, unchanged, warnings } = await call('Definition.Rollback', { ...request, dryRun: true })
      if (unchanged) return <Notice tone="quiet">This revision is identical to the current one.</Notice>
      return <Preview of={preview} warnings={warnings} noun={unitOf(current)} />
    },
    command: ({ reason }) =>
      command(`${kind === 'POLICY' ? 'policy' : 'definition'} rollback`, [name], {
        'task-type': kind === 'TASK_TYPE',
        to: String(toRevision),
        'if-revision': String(ifRevision),
        reason,
      }),
    run: ({ reason }, requestId) => call('Definition.Rollback', { ...request, reason, requestId }),
  }
}

const unitOf = ({ forExecutions }: Partial<Revised>): string => (forExecutions ? 'execution' : 'task')

export function Diff({ of = [], truncated }: { of?: FieldChange[]; truncated?: boolean }) {
  if (!of.length) return null
  return (
    <pre class="hunk" role="group" aria-label="Differences">
      {of.map(({ path, oldValue, newValue }) => (
        <>
          {oldValue && <del class="bad">{`- ${path}: ${oldValue}`}</del>}
          {newValue && <ins class="good">{`+ ${path}: ${newValue}`}</ins>}
        </>
      ))}
      {truncated && <span>Further differences are not shown.</span>}
    </pre>
  )
}

/** The number of keys that a preview lists. */
const previewKeys = 5

function Preview({ of = {}, warnings, noun }: { of?: ChangePreview; warnings?: Problem[]; noun: string }) {
  const { tasks = 0, held, released, timedOut, missingKey, truncated, keys = [] } = of
  const effects = [
    held && `${count(held)} would have to wait`,
    released && `${count(released)} would be released`,
    timedOut && `${count(timedOut)} would time out immediately`,
    missingKey && `${count(missingKey)} would have no key, and would share the empty key`,
  ].filter(Boolean)
  const largest = keys
    .slice(0, previewKeys)
    .map(({ key, running = 0, waiting = 0 }) => `${key || '(empty key)'} (${count(running + waiting)})`)
  return (
    <>
      <Diff of={of.diff} truncated={of.diffTruncated} />
      <Notice tone={held || timedOut || missingKey ? 'warn' : 'active'}>
        <strong>Dry run: </strong>
        {tasks
          ? `Of ${truncated ? 'the first ' : ''}${plural(tasks, `open ${noun}`)}, ${effects.join('; ') || 'none would be held, released or timed out'}.`
          : 'No open work is affected.'}
        {keys.some(({ key }) => key) && ` Largest keys: ${largest.join(', ')}.`}
      </Notice>
      {warnings && <Problems of={warnings} tone="warn" />}
    </>
  )
}
