import { useRef } from 'preact/hooks'
import type { Live } from '../api/live'

/** For so long after the pointer has moved over a list, its rows stay where they are. */
const aiming = 1500

/** Holds a live list still while somebody aims at a row. */
export function useSteady<T>(live: Live<T>): [Live<T>, onPointerMove: () => void] {
  const held = useRef({ live, until: 0 }).current
  if (!live.data || !held.live.data || performance.now() > held.until) held.live = live
  return [held.live, () => (held.until = performance.now() + aiming)]
}
