// pawl.check and pawl.replay receive "***" in place of each value that maskedFields hides.

/** Ends the reason of a replay that stops because of a masked value. A worker receives the real value. */
export const uncheckable = 'so the rest of the execution cannot be checked'

/** Reports whether a JSON text contains a masked value. */
export function hasMask(json: string): boolean {
  return json.includes('"***"')
}
