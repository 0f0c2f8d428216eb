// The option "Final" of the cancel dialogs. An older node would ignore it, so it needs the feature cancel_final.
import { useLayoutEffect } from 'preact/hooks'
import { hasFeature } from '../api/call'
import { once, useLive } from '../api/live'
import { type Field, Input, type InputProps } from '../ui/form'

export const finalEffect =
  'A function cannot catch the request and continue, because only its shielded calls and its compensations run. A clean-up that is not shielded does not run.'

/** Returns the field for a cluster that is known to have the feature. */
export const finalField = (preselected: boolean): Field => ({
  label: 'Final',
  kind: 'checkbox',
  initial: preselected ? 'true' : '',
  hint: finalEffect,
})

/** Returns a field that clears and hides itself in a cluster without the feature. */
export const finalFieldIfSupported = (preselected: boolean): Field => ({
  ...finalField(preselected),
  control: CheckboxIfSupported,
})

function CheckboxIfSupported(props: InputProps) {
  const unsupported = useLive(() => hasFeature('cancel_final'), null, once).data === false
  useLayoutEffect(() => void (unsupported && props.onChange('')), [unsupported])
  return unsupported ? <></> : <Input {...props} />
}
