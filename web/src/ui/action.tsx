// Every change goes the same way: a button, a dialog that says what will happen, and then the call.
import type { ComponentChildren } from 'preact'
import { useRef, useState } from 'preact/hooks'
import { denial, type Operation, readOnly, refusal } from '../api/access'
import { once, refresh, useLive, useSettled } from '../api/live'
import { CallError } from '../api/request'
import { session } from '../api/session'
import type { Problem } from '../api/types'
import { useStore } from '../store'
import { Choice, closeDialog, openDialog } from './dialog'
import { type Field, Form, useFields, type Values } from './form'
import { Loaded } from './page'
import { Denied, Failure, Notice, Problems } from './status'
import { Copy } from './text'

export interface Action {
  label: string
  /** What is acted on; it follows the label in the title of the dialog. */
  subject?: string
  operation: Operation
  /** Returns the definition, event or queue, for a permission that patterns can restrict. */
  target?: (values: Partial<Values>) => string | undefined
  look?: 'primary' | 'danger'
  /** What will happen. */
  says: string
  /** The label of the confirming button. Set it if label could also mean "leave this dialog". */
  confirm?: string
  /** The label of the button that closes the dialog without any change. The default is "Go back". */
  decline?: string
  fields?: Record<string, Field>
  /** Asks the server what would happen. The action cannot be confirmed while this fails. */
  preview?: (values: Values) => Promise<ComponentChildren>
  /** Replaces preview for a repair. The plan is read again after a rejection, because it may have changed. */
  plan?: (values: Values) => Promise<Planned>
  command?: (values: Values) => string
  /** The dialog closes afterwards, unless the result has a field of Outcome. */
  run: (values: Values, requestId: string, digest?: string) => Promise<unknown>
}

/** The plan of a repair. It has a digest if the user must confirm it. */
export interface Planned {
  view: ComponentChildren
  digest?: string
}

/** The content that a dialog shows after its action has succeeded. */
export interface Outcome {
  warnings?: Problem[]
  view?: ComponentChildren
}

export const reasonField: Field = { label: 'Reason', hint: "Recorded in the execution's trace." }

export const payloadField: Field = {
  label: 'Payload',
  kind: 'code',
  initial: '{}',
  hint: 'A JSON object. Send any other value as {"result": VALUE}.',
}

interface ButtonProps {
  operation: Operation
  target?: string
  look?: string
  disabled?: boolean
  /** Without one the button submits its form. */
  onClick?: () => void
  children: ComponentChildren
}

/** A button that works only while the page may do the operation. */
export function Button({ operation, target, look, disabled, onClick, children }: ButtonProps) {
  useStore(readOnly)
  useStore(session)
  const refused = refusal(operation, target)
  return (
    <button
      type={onClick ? 'button' : 'submit'}
      class={look}
      disabled={disabled || !!refused}
      title={refused}
      onClick={onClick}
    >
      {children}
    </button>
  )
}

/** A link to the page of an operation. It is a disabled button if the user's roles forbid the operation. */
export function LinkButton({ href, ...button }: ButtonProps & { href: string }) {
  useStore(session)
  if (denial(button.operation)) return <Button {...button} />
  return (
    <a class={`button ${button.look ?? ''}`} href={href}>
      {button.children}
    </a>
  )
}

export function ActionButton({ action, disabled }: { action: Action; disabled?: boolean }) {
  const ask = () => openDialog(`${action.label} ${action.subject ?? ''}`.trim(), <Confirmation action={action} />)
  return (
    <Button
      operation={action.operation}
      target={action.target?.({})}
      look={action.look}
      disabled={disabled}
      onClick={ask}
    >
      {action.label}
    </Button>
  )
}

/** Runs what a person asked for, and keeps its outcome to be shown in that place. */
export function useAttempt<T>() {
  const [state, setState] = useState<{ busy?: boolean; data?: T; error?: Error }>({})
  async function attempt(work: () => Promise<T>) {
    setState({ busy: true })
    try {
      setState({ data: await work() })
    } catch (error) {
      setState({ error: error as Error })
    }
    refresh()
  }
  return { ...state, attempt }
}

/** "Edit" and "New …" open a form, so they do not describe the button that submits it. */
const submitLabel = ({ label, confirm }: Action): string =>
  confirm ?? (label === 'Edit' ? 'Save' : label.replace(/^New /, 'Create '))

function Confirmation({ action }: { action: Action }) {
  const { data: outcome, busy, error, attempt } = useAttempt<Outcome | undefined>()
  const { values, inputs, requestId } = useFields(action.fields, error)
  // A dry run that starts after the operation would be rejected, because the operation has changed the state.
  const [latest, previewed] = [useSettled(values), useRef(values)]
  if (!busy && !outcome) previewed.current = latest
  const settled = previewed.current
  const previews = action.plan ?? action.preview
  const previewKey = (of: Values) => previews && JSON.stringify({ ...of, reason: '' })
  const [rejection, setRejection] = useState<{ error: Error; count: number; key?: string; digest?: string }>()
  const preview = useLive<Planned>(
    async () => action.plan?.(settled) ?? { view: await action.preview?.(settled) },
    [previewKey(settled), rejection?.count],
    once,
  )
  async function run() {
    const digest = preview.data?.digest
    const result = (await action.run(values, requestId, digest).catch((error) => {
      // After an unknown outcome the plan stays, so that the user can repeat the same request.
      if (action.plan && error instanceof CallError && error.final)
        setRejection({ error, digest, key: previewKey(values), count: (rejection?.count ?? 0) + 1 })
      throw error
    })) as Outcome | undefined
    if (!result?.warnings && !result?.view) closeDialog()
    return result
  }
  const rejected = error && error === rejection?.error
  const reread = rejected && rejection.key === previewKey(settled) && preview.data
  const planChanged = reread && reread.digest !== rejection.digest
  const target = action.target?.(values)
  const denied = denial(action.operation, target)
  if (outcome?.view) return <>{outcome.view}</>
  if (outcome?.warnings)
    return (
      <div class="stack">
        <p>The operation succeeded with warnings:</p>
        <Problems of={outcome.warnings} tone="warn" />
      </div>
    )
  return (
    <Form onSubmit={() => attempt(run)}>
      <p class="description">{action.says}</p>
      {inputs}
      {planChanged && <Notice tone="bad">The plan has changed, so nothing was done. Review the new plan.</Notice>}
      {previews && <Loaded live={preview}>{({ view }) => view}</Loaded>}
      {denied ? <Denied>{denied}</Denied> : !planChanged && (!rejected || reread) && <Failure error={error} />}
      <footer>
        {action.command && <Copy named label="Copy as command" text={action.command(values)} />}
        <Choice decline={action.decline}>
          <Button
            operation={action.operation}
            target={target}
            look={`primary ${action.look ?? ''}`}
            disabled={busy || preview.data === undefined || previewKey(settled) !== previewKey(values)}
          >
            {submitLabel(action)}
          </Button>
        </Choice>
      </footer>
    </Form>
  )
}
