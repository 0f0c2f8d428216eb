// Validates an input in the caller, before the execution that would receive it exists.
import { parse, stringify } from './json.js'
import { chain, decode } from './payload.js'
import { declaredFunction, type Spec } from './spec.js'
import { selectInput } from './trigger-metadata.js'

/** Throws if the target would reject an encoded input. It returns a promise only if a schema is asynchronous. */
export function checkInput({ input, requestTo }: Spec, text: string): unknown {
  if (!requestTo) return input.schema && chain(selectInput(text, input), (selected) => decode(selected, input))
  const { start } = parse(text) as { start?: object }
  const receiver = start && declaredFunction(requestTo)
  return chain(
    decode(text, { ...input, envelope: 'request' }),
    () => receiver && checkInput(receiver, stringify(start)),
  )
}
