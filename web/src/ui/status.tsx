import type { ComponentChildren } from 'preact'
import { CallError, isDenied } from '../api/request'
import type { Execution, Problem } from '../api/types'
import { words } from '../format'
import { AdvisedText } from './advice'
import { Icon, type IconName } from './icon'

export type Tone = 'good' | 'bad' | 'warn' | 'active' | 'quiet'

/** Each status has a shape as well as a colour. */
const looks: Record<string, [Tone, IconName]> = {
  RUNNING: ['active', 'running'],
  IN_PROGRESS: ['active', 'running'],
  SCHEDULED: ['warn', 'queued'],
  PAUSED: ['warn', 'paused'],
  PARKED: ['warn', 'paused'],
  STALLED: ['warn', 'warning'],
  COMPLETED: ['good', 'done'],
  EXECUTED: ['good', 'done'],
  COMPLETED_WITH_ERRORS: ['warn', 'warning'],
  FAILED: ['bad', 'failed'],
  FAILED_WITH_TERMINAL_ERROR: ['bad', 'failed'],
  TIMED_OUT: ['bad', 'clock'],
  REGISTERED: ['quiet', 'loop'],
  SKIPPED: ['quiet', 'skipped'],
}

const toneIcons: Record<Tone, IconName> = {
  good: 'done',
  bad: 'failed',
  warn: 'warning',
  active: 'running',
  quiet: 'stopped',
}

export const look = (status = ''): [Tone, IconName] => looks[status] ?? ['quiet', 'stopped']

export const statusWords = (status?: string): string =>
  status === 'FAILED_WITH_TERMINAL_ERROR' ? 'Terminal error' : words(status)

export function Badge({ tone, icon, children }: { tone: Tone; icon?: IconName; children: ComponentChildren }) {
  return (
    <span class={`badge ${tone}`}>
      <Icon name={icon ?? toneIcons[tone]} />
      {children}
    </span>
  )
}

export function Status({ of }: { of?: string }) {
  const [tone, icon] = look(of)
  return (
    <Badge tone={tone} icon={icon}>
      {statusWords(of)}
    </Badge>
  )
}

/** Distinguishes a completed cancellation from a termination. Both have the status TERMINATED. */
export function ExecutionStatusBadge({ of: { status, canceled } = {} }: { of?: Execution }) {
  return canceled ? (
    <Badge tone="quiet" icon="undo">
      Canceled
    </Badge>
  ) : (
    <Status of={status} />
  )
}

export function StatusIcon({ of }: { of?: string }) {
  const [tone, icon] = look(of)
  return (
    <span class={`mark ${tone}`} role="img" aria-label={statusWords(of)} title={statusWords(of)}>
      <Icon name={icon} />
    </span>
  )
}

export function Notice({ tone, icon, children }: { tone: Tone; icon?: IconName; children: ComponentChildren }) {
  return (
    <div class={`notice ${tone}`} role={tone === 'bad' ? 'alert' : undefined}>
      <Icon name={icon ?? toneIcons[tone]} />
      <div>{children}</div>
    </div>
  )
}

/** Explains a missing permission. It is not an error, so it is no alert. */
export const Denied = ({ children }: { children: ComponentChildren }) => (
  <Notice tone="quiet" icon="lock">
    {children}
  </Notice>
)

export function Failure({ error }: { error?: Error }) {
  if (!error) return null
  if (isDenied(error)) return <Denied>{error.message}</Denied>
  return (
    <Notice tone="bad">
      <AdvisedText text={error.message} advice={error instanceof CallError ? error.advice : undefined} />
    </Notice>
  )
}

/** What the server finds wrong with a document, or that it finds nothing. */
export function Problems({ of, tone = 'bad' }: { of?: Problem[]; tone?: Tone }) {
  if (!of) return <Notice tone="good">Valid.</Notice>
  return (
    <Notice tone={tone}>
      <ul>
        {of.map(({ path, message }) => (
          <li>
            <code>{path}</code> {message}
          </li>
        ))}
      </ul>
    </Notice>
  )
}
