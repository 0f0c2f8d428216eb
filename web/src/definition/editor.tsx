import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { go, href, useParams } from '../address'
import { call } from '../api/call'
import { type Live, once, useCall, useLive, useSettled } from '../api/live'
import type { TestDefinitionResponse, ValidateDefinitionResponse } from '../api/types'
import { Progress } from '../execution/progress'
import { Graph } from '../graph/graph'
import { stepsOf } from '../graph/steps'
import { checked, pretty } from '../json'
import { remembered } from '../store'
import { type Action, ActionButton } from '../ui/action'
import { Card, Empty, Page } from '../ui/page'
import { Failure, Notice, Problems } from '../ui/status'
import type { Format, TextEditor } from './codemirror'
import { drafts } from './drafts'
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

const parent: [string, string] = ['Definitions', '/definitions']

type Library = typeof import('./codemirror')

const formats: Format[] = ['YAML', 'JSON']
const preferredFormat = remembered<Format>('format', 'YAML')

const formatOf = (source: string): Format => (source.trimStart().startsWith('{') ? 'JSON' : 'YAML')

export function EditorPage() {
  const { name, version } = useParams()
  const { data, error } = useLive(
    () =>
      Promise.all([
        name ? call('Definition.Get', { name, version: Number(version ?? 0) }) : { definition: { source: sample } },
        import('./codemirror').catch(() => {
          throw new Error('The editor could not be loaded. Reload the page to try again.')
        }),
      ]),
    [name, version],
    once,
  )
  if (!data) return <Page title="Editor" parent={parent} live={{ error }} />
  const original = data[0].definition?.source ?? ''
  return <Editor key={original} original={original} library={data[1]} />
}

function Editor({ original, library }: { original: string; library: Library }) {
  const unchanged = useMemo(() => ({ JSON: pretty(original), YAML: library.toYaml(original) }), [original])
  const [source, setSource] = useState(drafts.get(original) ?? unchanged[preferredFormat.value])
  const format = formatOf(source)
  const changed = source !== unchanged[format]
  useEffect(() => void (changed ? drafts.set(original, source) : drafts.delete(original)), [source])
  const [conversionError, setConversionError] = useState<Error>()
  useLayoutEffect(() => setConversionError(undefined), [source])
  function convert(to: Format) {
    if (to === format) return
    try {
      if (!changed) setSource(unchanged[to])
      else setSource(to === 'YAML' ? library.toYaml(checked('Definition', source)) : library.toJson(source))
      preferredFormat.set(to)
    } catch (error) {
      setConversionError(new Error(`Cannot convert to ${to}: ${(error as Error).message}`))
    }
  }
  const settled = useSettled(source)
  const verdict = useCall('Definition.Validate', { source: settled }, once)
  const valid = source === settled && !!verdict.data && !verdict.data.problems
  const [tried, setTried] = useState<{ source: string; result: TestDefinitionResponse }>()
  // While the text has a syntax error, the graph shows the last text that could be parsed.
  const parsed = useRef(original)
  const json = useMemo(() => {
    try {
      parsed.current = formatOf(settled) === 'JSON' ? checked('Definition', settled) : library.toJson(settled)
    } catch {
      // The server reports the error, with its position.
    }
    return parsed.current
  }, [settled])
  const steps = useMemo(() => stepsOf(json), [json])
  const register: Action = {
    label: 'Register',
    subject: `${verdict.data?.name} version ${verdict.data?.version ?? 0}`,
    look: 'primary',
    operation: 'Definition.Apply',
    says: 'New executions use the highest version by default. Running executions keep the definition that they started with.',
    fields: { overwrite: { label: 'Overwrite this version if it already exists', kind: 'checkbox' } },
    async run({ overwrite }, requestId) {
      const { name, version, kind } = await call('Definition.Apply', { source, overwrite: !!overwrite, requestId })
      drafts.delete(original)
      go(href([kind === 'WORKFLOW' ? 'definitions' : kind === 'POLICY' ? 'policies' : 'task-types', name], { version }))
    },
  }
  return (
    <Page
      title="Editor"
      parent={parent}
      actions={
        <>
          <button disabled={!changed} onClick={() => setSource(unchanged[format])}>
            Discard changes
          </button>
          <ActionButton action={register} disabled={!valid} />
        </>
      }
    >
      <div class="halves">
        <div class="column">
          <Card
            title="Definition"
            actions={formats.map((name) => (
              <button aria-pressed={name === format} onClick={() => convert(name)}>
                {name}
              </button>
            ))}
          >
            <SourceEditor library={library} source={source} onChange={setSource} />
          </Card>
          <Failure error={conversionError} />
          <div aria-live="polite">
            <Verdict live={verdict} />
          </div>
        </div>
        <div class="column">
          <Card>
            {!steps.length ? (
              <Empty>The definition has no steps.</Empty>
            ) : tried?.source === settled ? (
              <Progress steps={steps} run={tried.result} />
            ) : (
              <Graph steps={steps} />
            )}
          </Card>
          <Trial
            source={settled}
            json={json}
            steps={steps}
            disabled={!valid}
            onResult={(result) => setTried({ source: settled, result })}
          />
        </div>
      </div>
    </Page>
  )
}

function SourceEditor({
  library,
  source,
  onChange,
}: {
  library: Library
  source: string
  onChange: (source: string) => void
}) {
  const host = useRef<HTMLDivElement>(null)
  const editor = useRef<TextEditor>(null)
  useLayoutEffect(() => {
    editor.current = library.createEditor(host.current!, 'Definition in YAML or JSON', source, onChange)
    return editor.current.destroy
  }, [])
  useLayoutEffect(() => editor.current!.update(source, formatOf(source)), [source])
  return <div class="source" ref={host} />
}

function Verdict({ live: { data, error } }: { live: Live<ValidateDefinitionResponse> }) {
  if (error) return <Failure error={error} />
  if (!data) return <Notice tone="quiet">Validating…</Notice>
  if (data.problems || !data.warnings) return <Problems of={data.problems} />
  return <Problems of={data.warnings} tone="warn" />
}
