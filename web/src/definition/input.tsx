// The input of the Start dialog for a function with an input schema. The user can switch between a form and JSON.
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { stepsOf } from '../graph/steps'
import { asList, asObject, checked, fieldsOf, pretty } from '../json'
import { type Field, Input, type InputProps, type Values } from '../ui/form'
import { type InputForm, inputForm, problemsOf } from './parameters'

/** A method also needs its entity's key, which the SDKs omit from the schema. */
const entityKey = { properties: { entityKey: { type: 'string' } }, required: ['entityKey'] }

/** Returns a field whose value is the input as JSON, or undefined if the definition has no schema that fits a form. */
export function schemaField(source = ''): Field | undefined {
  const [{ inputSchema, inputTemplate }, [step]] = [fieldsOf(source), stepsOf(source)]
  const schema = asObject(asObject(inputSchema).data)
  if (step?.type !== '$function' || Object.keys(asObject(inputTemplate)).length) return
  let form = inputForm(schema)
  if (form && asObject(step.own.pawl).entity)
    form = inputForm({ ...schema, allOf: [entityKey, ...asList(schema.allOf)] })
  if (!form) return
  return {
    label: 'Input',
    kind: 'code',
    initial: form.encode(initialValues(form)),
    control: (props) => <SchemaInput {...props} form={form} />,
  }
}

const initialValues = ({ parameters }: InputForm): Values =>
  Object.fromEntries(parameters.map(({ id, field }) => [id, field.initial ?? '']))

function SchemaInput({ form, field, value, error, onChange }: InputProps & { form: InputForm }) {
  // values is undefined while the user edits JSON.
  const [values, setValues] = useState<Values | undefined>(() => initialValues(form))
  // Editing a field dismisses its part of the current error.
  const [dismissed, setDismissed] = useState<Record<string, Error | undefined>>({})
  const element = useRef<HTMLDivElement>(null)
  useLayoutEffect(() => {
    element.current?.querySelector<HTMLElement>('[aria-invalid="true"]')?.focus()
  }, [error])
  const formValues = values ?? form.decode(value)
  const isValid = (of: Values) =>
    form.parameters.every(({ id, field }) => field.kind !== 'code' || !syntaxError(of[id]))
  function change(id: string, text: string) {
    const next = { ...values, [id]: text }
    setValues(next)
    setDismissed({ ...dismissed, [id]: error })
    if (isValid(next)) onChange(form.encode(next))
  }
  function showJson() {
    setValues(undefined)
    onChange(pretty(value))
  }
  return (
    <div class="parameters" role="group" aria-label="Parameters" ref={element} onInput={rejectInvalidJson}>
      {!values && <Input field={field} value={value} onChange={onChange} />}
      {values && !form.parameters.length && <p class="muted">The function takes no input.</p>}
      {values &&
        form.parameters.map((one) => (
          <Input
            key={one.id}
            field={one.field}
            value={values[one.id]}
            problem={dismissed[one.id] === error ? '' : problemsOf(one, error?.message).join('; ')}
            onChange={(text) => change(one.id, text)}
          />
        ))}
      <div class="actions">
        {values ? (
          <button type="button" disabled={!isValid(values)} onClick={showJson}>
            Edit as JSON
          </button>
        ) : (
          <button type="button" disabled={!formValues} onClick={() => setValues(formValues)}>
            Edit as a form
          </button>
        )}
        {!formValues && <small>The form cannot show this input.</small>}
      </div>
    </div>
  )
}

/** Makes the browser refuse to submit the form while a text area has invalid JSON. */
function rejectInvalidJson({ target }: Event) {
  if (target instanceof HTMLTextAreaElement) target.setCustomValidity(syntaxError(target.value))
}

function syntaxError(text: string): string {
  try {
    if (text) checked('Value', text)
    return ''
  } catch (error) {
    return (error as Error).message
  }
}
