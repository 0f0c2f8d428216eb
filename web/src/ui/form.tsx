import type { ComponentChildren, JSX } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import { newRequestId } from '../api/call'
import { once, useLive } from '../api/live'

export interface Field {
  label: string
  kind?: 'code' | 'checkbox' | 'password' | 'number' | 'time'
  options?: string[]
  /** The text of each option that differs from its value. */
  labels?: Partial<Record<string, string>>
  /** Reads more options, which are appended to labels. The field is hidden until there is more than one option. */
  loadOptions?: () => Promise<Record<string, string>>
  /** Replaces the label and the input. */
  control?: (props: InputProps) => JSX.Element
  /** While this returns false, the field is hidden and its value is empty. */
  when?: (values: Values) => boolean
  initial?: string
  hint?: string
  required?: boolean
  /** Attributes by which the browser checks the value, such as min. */
  bounds?: Record<string, string>
}

/** What was entered, by the name of its field. A checkbox has 'true' or nothing. */
export type Values = Record<string, string>

export function Form({ onSubmit, children }: { onSubmit: () => void; children: ComponentChildren }) {
  const submit = (event: Event) => {
    event.preventDefault()
    onSubmit()
  }
  return (
    <form class="stack" onSubmit={submit}>
      {children}
    </form>
  )
}

const noFields: Record<string, Field> = {}

/** The values of some fields, their inputs, and a request id that stays while the values do. */
export function useFields(fields = noFields, error?: Error) {
  const [entered, setEntered] = useState<Values>({})
  const values = useMemo(() => {
    const all: Values = {
      ...Object.fromEntries(
        Object.entries(fields).map(([name, field]) => [name, field.initial ?? field.options?.[0] ?? '']),
      ),
      ...entered,
    }
    for (const [name, { when }] of Object.entries(fields)) if (when && !when(all)) all[name] = ''
    return all
  }, [fields, entered])
  const inputs = Object.entries(fields)
    .filter(([, { when }]) => !when || when(values))
    .map(([name, field]) => {
      const Control = field.control ?? (field.loadOptions ? LoadedSelect : Input)
      return (
        <Control
          key={name}
          field={field}
          value={values[name]}
          error={error}
          onChange={(value) => setEntered((old) => ({ ...old, [name]: value }))}
        />
      )
    })
  return { values, inputs, requestId: useMemo(newRequestId, [entered]) }
}

export interface InputProps {
  field: Field
  value: string
  /** The error of the form's last submission. */
  error?: Error
  onChange: (value: string) => void
}

function LoadedSelect({ field, ...input }: InputProps) {
  const labels = { ...field.labels, ...useLive(field.loadOptions!, null, once).data }
  const options = Object.keys(labels)
  return options.length > 1 ? <Input {...input} field={{ ...field, options, labels }} /> : null
}

export function Input({ field, value, problem, onChange }: InputProps & { problem?: string }) {
  const { label, kind, options, hint, required } = field
  const common = {
    ...field.bounds,
    value,
    required,
    'aria-invalid': !!problem || undefined,
    onInput: (event: Event) => onChange((event.target as HTMLInputElement).value),
  }
  function control() {
    if (options)
      return (
        <select {...common}>
          {options.map((option) => (
            <option value={option}>{field.labels?.[option] ?? option}</option>
          ))}
        </select>
      )
    switch (kind) {
      case 'checkbox':
        return (
          <input type="checkbox" required={required} checked={!!value} onChange={() => onChange(value ? '' : 'true')} />
        )
      case 'code':
        return <textarea {...common} rows={Math.min(16, value.split('\n').length + 2)} spellcheck={false} />
      case 'number':
        return <input {...common} type="number" />
      case 'time':
        return <input {...common} type="datetime-local" />
      case 'password':
        return <input {...common} type="password" autocomplete="off" />
      default:
        return <input {...common} type="text" autocomplete="off" />
    }
  }
  return (
    <label class={`field ${kind ?? ''}`}>
      <span>{label}</span>
      {control()}
      {problem && <small class="invalid">{problem}</small>}
      {hint && <small>{hint}</small>}
    </label>
  )
}
