import { useMemo } from 'preact/hooks'
import { call } from '../api/call'
import type { TaskStatus, TestAttempt, TestDefinitionResponse, TestMocks } from '../api/types'
import { cause } from '../format'
import { flatten, type Step } from '../graph/steps'
import { asText, checked, fieldsOf, members, objectOf, pretty } from '../json'
import { Button, useAttempt } from '../ui/action'
import { Form, useFields } from '../ui/form'
import { Card } from '../ui/page'
import { Json } from '../ui/payload'
import { Failure, Notice, Status } from '../ui/status'
import { blankInput } from './page'

interface TrialProps {
  source: string
  /** The source converted to JSON. */
  json: string
  steps: Step[]
  disabled: boolean
  onResult: (result: TestDefinitionResponse) => void
}

/** Runs a definition with mocked results. Nothing is registered or kept, and time skips. */
export function Trial({ source, json, steps, disabled, onResult }: TrialProps) {
  const blankMocks = useMemo(
    () =>
      pretty(
        objectOf(
          flatten(steps)
            .filter(({ type }) => ['SIMPLE', 'HUMAN', 'HTTP'].includes(type))
            .map(({ ref }) => [ref, '{}']),
        ),
      ),
    [steps],
  )
  const { values, inputs } = useFields({
    input: { label: 'Input', kind: 'code', initial: useMemo(() => blankInput(json), [json]) },
    mocks: {
      label: 'Mocked results',
      kind: 'code',
      initial: blankMocks,
      hint: 'Give each step an output or a list of attempts: [{"status": "FAILED", "reason": "down"}, {"output": {}}]',
    },
  })
  const { data, error, busy, attempt } = useAttempt<TestDefinitionResponse>()
  async function run() {
    const result = await call('Definition.Test', {
      sources: [source],
      start: { input: values.input },
      mocks: mocksOf(checked('Mocked results', values.mocks)),
    })
    onResult(result)
    return result
  }
  return (
    <Card title="Test run">
      <Form onSubmit={() => attempt(run)}>
        {inputs}
        <div class="actions">
          <Button operation="Definition.Test" disabled={disabled || busy}>
            Run with mocks
          </Button>
          {data && <Status of={data.execution?.status} />}
          {cause(data?.execution?.reason)}
        </div>
        <Failure error={error} />
        {data?.waiting && (
          <Notice tone="warn">
            The test run stopped because these steps have no mocked result:{' '}
            {data.waiting.map(({ ref }) => ref).join(', ')}
          </Notice>
        )}
        {data?.cut && <Notice tone="warn">The test run was stopped because it exceeded its limit.</Notice>}
        {data?.execution?.ended && <Json title="Output" text={data.execution.output} />}
      </Form>
    </Card>
  )
}

function mocksOf(json: string): TestMocks {
  function attemptOf([, text]: [string, string]): TestAttempt {
    const { status, reason, output } = fieldsOf(text)
    if (!status && !output) return { output: text }
    return { status: status as TaskStatus, reason: asText(reason), output: new Map(members(text)).get('output') }
  }
  return {
    tasks: Object.fromEntries(
      members(json).map(([ref, text]) => [
        ref,
        { attempts: text[0] === '[' ? members(text).map(attemptOf) : [{ output: text }] },
      ]),
    ),
  }
}
