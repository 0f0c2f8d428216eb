import { structuredPatch } from 'diff'
import { useMemo } from 'preact/hooks'
import { useCall } from '../api/live'
import type { Definition } from '../api/types'
import { Graph, type Mark } from '../graph/graph'
import { flatten, type Step, stepsOf } from '../graph/steps'
import { pretty, stringify } from '../json'
import { Card, Empty, Loaded } from '../ui/page'
import { Notice } from '../ui/status'

/** Documents that differ in more lines are not compared: the time grows with the square. */
const maxEditLength = 2000

/** What has changed between two versions, on the graph and line by line. */
export function Difference({ name, from, to }: { name: string; from: number; to: Definition }) {
  const live = useCall('Definition.Get', { name, version: from }, 3000)
  return (
    <Loaded live={live}>
      {({ definition }) => (
        <Changes
          title={`From version ${from} to ${to.version}`}
          before={definition?.source ?? ''}
          after={to.source ?? ''}
        />
      )}
    </Loaded>
  )
}

function Changes({ title, before, after }: { title: string; before: string; after: string }) {
  const { steps, old, removed, patch } = useMemo(() => {
    const steps = stepsOf(after)
    const old = new Map(flatten(stepsOf(before)).map((step) => [step.ref, stringify(step.own)]))
    const kept = new Set(flatten(steps).map(({ ref }) => ref))
    const patch = structuredPatch('', '', pretty(before) + '\n', pretty(after) + '\n', '', '', { maxEditLength })
    return { steps, old, patch, removed: [...old.keys()].filter((ref) => !kept.has(ref)) }
  }, [before, after])
  const mark = ({ ref, own }: Step): Mark =>
    !old.has(ref)
      ? { tone: 'good', note: 'Added' }
      : old.get(ref) === stringify(own)
        ? {}
        : { tone: 'warn', note: 'Changed' }
  return (
    <>
      {removed.length > 0 && <Notice tone="warn">Removed: {removed.join(', ')}</Notice>}
      <div class="halves">
        <Card>
          <Graph steps={steps} mark={mark} />
        </Card>
        <Card title={title}>
          {!patch?.hunks.length && (
            <Empty>
              {patch ? 'The versions are identical.' : 'The versions differ too much for a line-by-line comparison.'}
            </Empty>
          )}
          {patch?.hunks.map(({ lines }) => (
            <pre class="hunk">
              {lines.map((line) =>
                line[0] === '+' ? (
                  <ins class="good">{line}</ins>
                ) : line[0] === '-' ? (
                  <del class="bad">{line}</del>
                ) : (
                  <span>{line}</span>
                ),
              )}
            </pre>
          ))}
        </Card>
      </div>
    </>
  )
}
