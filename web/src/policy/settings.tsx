// The settings of a task type that are in effect. A test in fsm/def keeps defaults.json equal to the server's defaults.
import { duration, plural } from '../format'
import { isFunctionType } from '../graph/kinds'
import { asText, fieldsOf } from '../json'
import { Card, Facts } from '../ui/page'
import defaults from './defaults.json'

type TaskKind = keyof typeof defaults

const kindLabels: Record<TaskKind, string> = {
  $function: 'As a function',
  $step: 'As a step in code',
  SIMPLE: 'As a worker task',
}

/** A document does not say which kind of task uses it, so the console shows each possible kind. */
const kindsOf = (name: string): TaskKind[] => [isFunctionType(name) ? '$function' : '$step', 'SIMPLE']

const backoffs: Partial<Record<string, string>> = {
  EXPONENTIAL_BACKOFF: 'exponential backoff from',
  LINEAR_BACKOFF: 'linear backoff from',
}

const timeoutPolicies: Partial<Record<string, string>> = {
  RETRY: 'The task is retried',
  ALERT_ONLY: 'The task continues',
}

const seconds = (value: unknown): string => (Number(value) ? duration(Number(value) * 1000) : '')

function retryPolicy(source: string, kind: TaskKind): string {
  const [fields, fallback] = [fieldsOf(source), defaults[kind]]
  const retries = Number(fields.retryCount ?? (kind === '$function' ? Infinity : fallback.retryCount))
  if (!retries) return 'No retries'
  const delay = Number(fields.retryDelaySeconds ?? fallback.retryDelaySeconds)
  const defaultCap = fallback.maxRetryDelaySeconds && Math.max(fallback.maxRetryDelaySeconds, delay)
  const cap = Number(fields.maxRetryDelaySeconds ?? defaultCap) || Infinity
  const backoff = cap > delay && backoffs[asText(fields.retryLogic ?? fallback.retryLogic)]
  const timing = backoff
    ? `${backoff} ${seconds(delay)}${cap < Infinity ? ` to ${seconds(cap)}` : ''}`
    : `fixed delay of ${seconds(Math.min(delay, cap))}`
  return `${retries < Infinity ? retries : 'Unlimited'} ${retries === 1 ? 'retry' : 'retries'}, ${delay ? timing : 'no delay'}`
}

/** Shows one line for each kind of task, unless their retry policies are equal. */
export function RetryPolicies({ name, source }: { name: string; source: string }) {
  const kinds = kindsOf(name)
  const policies = kinds.map((kind) => retryPolicy(source, kind))
  if (new Set(policies).size === 1) return <>{policies[0]}</>
  return (
    <>
      {kinds.map((kind, i) => (
        <div>
          <span class="muted">{kindLabels[kind]}:</span> {policies[i]}
        </div>
      ))}
    </>
  )
}

export function Settings({ name, source }: { name: string; source: string }) {
  const fields = fieldsOf(source)
  const [attempt, poll, total] = [fields.timeoutSeconds, fields.pollTimeoutSeconds, fields.totalTimeoutSeconds].map(
    seconds,
  )
  const [concurrency, rate] = [Number(fields.concurrentExecLimit), Number(fields.rateLimitPerFrequency)]
  return (
    <Card title="Effective settings">
      <div class="stack wide-labels">
        {kindsOf(name).map((kind) => (
          <div role="group" aria-label={kindLabels[kind]}>
            <strong>{kindLabels[kind]}</strong>
            <Facts
              of={{
                'Retry policy': retryPolicy(source, kind),
                'Response timeout':
                  seconds(fields.responseTimeoutSeconds ?? defaults[kind].responseTimeoutSeconds) || 'None',
                'Timeout policy':
                  (attempt || poll || total) &&
                  (timeoutPolicies[asText(fields.timeoutPolicy ?? defaults[kind].timeoutPolicy)] ??
                    'The execution times out'),
              }}
            />
          </div>
        ))}
        {typeof fields.retryCount !== 'number' && !isFunctionType(name) && (
          <p class="muted">
            Without a retryCount, a compensation or a step of a forward-only function is retried for about a day.
          </p>
        )}
        <div>
          <strong>For all tasks</strong>
          <Facts
            of={{
              Description: asText(fields.description),
              Owner: asText(fields.ownerEmail),
              'Attempt timeout': attempt || 'None',
              'Progress timeout': seconds(fields.progressTimeoutSeconds),
              'Poll timeout': poll || 'None',
              'Total timeout': total || 'None',
              'Concurrency limit': concurrency ? plural(concurrency, 'task') : 'None',
              'Rate limit': rate
                ? `${plural(rate, 'task')} per ${seconds(fields.rateLimitFrequencyInSeconds) || '1 s'}`
                : 'None',
            }}
          />
        </div>
      </div>
    </Card>
  )
}
