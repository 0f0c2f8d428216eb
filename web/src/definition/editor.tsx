import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { go, href, useParams } from '../address'
import { call } from '../api/call'
import { type Live, once, useCall, useLive, useSettled } from '../api/live'
import type { TestDefinitionResponse, ValidateDefinitionResponse } from '../api/types'
import { Progress } from '../execution/progress'
import { Graph } from '../graph/graph'
import { type Step, stepsOf } from '../graph/steps'
import { pretty } from '../json'
import { type Action, ActionButton } from '../ui/action'
import { Card, Empty, Page } from '../ui/page'
import { Failure, Notice, Problems } from '../ui/status'
import { Trial } from './trial'

const sample = JSON.stringify({
  name: 'greeting',
  version: 1,
  schemaVersion: 2,
  tasks: [
    { name: 'greet', taskReferenceName: 'hello', type: 'SIMPLE', inputParameters: { whom: '${workflow.input.name}' } },
    { name: 'a_moment', taskReferenceName: 'moment', type: 'WAIT', inputParameters: { duration: '2 seconds' } },
  ],
  outputParameters: { said: 'Hello ${hello.output.whom}' },
})

/** What was typed and not registered, by the text that it began with. It outlasts a look at other pages. */
const drafts = new Map<string, string>()

addEventListener('beforeunload', (event) => drafts.size > 0 && event.preventDefault())

const parent: [string, string] = ['Definitions', '/definitions']

export function EditorPage() {
  const { name, version } = useParams()
  const { data, error } = useLive(
    async () =>
      name ? (await call('Definition.Get', { name, version: Number(version ?? 0) })).definition?.source : sample,
    [name, version],
    once,
  )
  return data ? <Editor key={data} original={pretty(data)} /> : <Page title="Editor" parent={parent} live={{ error }} />
}

function Editor({ original }: { original: string }) {
  const [source, setSource] = useState(drafts.get(original) ?? original)
  useEffect(() => void (source === original ? drafts.delete(original) : drafts.set(original, source)), [source])
  const settled = useSettled(source)
  const verdict = useCall('Definition.Validate', { source: settled }, once)
  const valid = source === settled && !!verdict.data && !verdict.data.problems
  const [tried, setTried] = useState<{ source: string; result: TestDefinitionResponse }>()
  // While the text is no JSON, the last picture stays.
  const drawn = useRef<Step[]>([])
  const steps = useMemo(() => {
    const read = stepsOf(settled)
    return (drawn.current = read.length || !settled.trimStart().startsWith('{') ? read : drawn.current)
  }, [settled])
  const register: Action = {
    label: 'Register',
    subject: `${verdict.data?.name} version ${verdict.data?.version ?? 0}`,
    look: 'primary',
    operation: 'Definition.Apply',
    says: 'Starts that name no version take the highest. Executions under way keep the definition that they began with.',
    fields: { overwrite: { label: 'Replace this version if it is registered already', kind: 'checkbox' } },
    async run({ overwrite }, requestId) {
      const { name, version, kind } = await call('Definition.Apply', { source, overwrite: !!overwrite, requestId })
      drafts.delete(original)
      go(href([kind === 'WORKFLOW' ? 'definitions' : 'task-types', name], { version }))
    },
  }
  return (
    <Page
      title="Editor"
      parent={parent}
      actions={
        <>
          <button disabled={source === original} onClick={() => setSource(original)}>
            Discard changes
          </button>
          <ActionButton action={register} disabled={!valid} />
        </>
      }
    >
      <div class="halves">
        <div class="column">
          <textarea
            class="source"
            aria-label="Definition, in JSON or YAML"
            wrap="off"
            spellcheck={false}
            value={source}
            onInput={(event) => setSource(event.currentTarget.value)}
          />
          <div aria-live="polite">
            <Verdict live={verdict} />
          </div>
        </div>
        <div class="column">
          <Card>
            {!steps.length ? (
              <Empty>Steps are drawn here when the definition is JSON.</Empty>
            ) : tried?.source === settled ? (
              <Progress steps={steps} run={tried.result} />
            ) : (
              <Graph steps={steps} />
            )}
          </Card>
          <Trial
            source={settled}
            steps={steps}
            disabled={!valid}
            onResult={(result) => setTried({ source: settled, result })}
          />
        </div>
      </div>
    </Page>
  )
}

function Verdict({ live: { data, error } }: { live: Live<ValidateDefinitionResponse> }) {
  if (error) return <Failure error={error} />
  if (!data) return <Notice tone="quiet">Checking…</Notice>
  return <Problems of={data.problems} />
}
