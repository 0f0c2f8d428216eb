// Pages stay live by reading again. Each read is linearizable and none is cached, so nothing that is
// shown later is older than what was shown before.
import { useEffect, useLayoutEffect, useState } from 'preact/hooks'
import { Store } from '../store'
import { call } from './call'
import { CallError, isDenied } from './request'
import { firstCheck, session } from './session'
import type { Calls } from './types'

export interface Live<T> {
  /** The last answer. It stays while the cluster cannot give a newer one. */
  data?: T
  error?: Error
}

const changes = new Store(0)

/** Has everything on the page read again now. */
export const refresh = (): void => changes.set(changes.value + 1)

document.addEventListener('visibilitychange', () => document.hidden || refresh())
firstCheck.then(() => session.watch(refresh))

/** For what is read only when its key changes. */
export const once = Infinity

/** A costly read rests this many times as long as it took, so that an open page is no load. */
const restFactor = 9

/** A page whose read takes so much longer than the one before is not live. */
const patience = 5000
const overdue = new Error('The node is responding slowly.')

/** Calls load now, when key changes, and every so many milliseconds while the page is visible. */
export function useLive<T>(load: () => Promise<T>, key: unknown, every = 1000): Live<T> {
  const id = JSON.stringify(key)
  const [state, setState] = useState<Live<T> & { id?: string }>({})
  useLayoutEffect(() => {
    let timer = 0
    let newest = 0
    let tookBefore = 0
    let denied = false
    async function read() {
      clearTimeout(timer)
      const [turn, began] = [++newest, performance.now()]
      if (every !== once)
        timer = window.setTimeout(
          () => setState((old) => (old.id === id ? { ...old, error: old.error ?? overdue } : old)),
          patience + tookBefore,
        )
      const { data, error }: Live<T> = await load().then(
        (data) => ({ data }),
        (error) => ({ error }),
      )
      if (turn !== newest) return
      clearTimeout(timer)
      // One slow read is no costly one: it may have met an election.
      const took = performance.now() - began
      const cost = Math.min(took, tookBefore)
      tookBefore = error ? 0 : took
      const passing = error instanceof CallError && !error.final
      setState((old) => ({ id, error, data: passing && old.id === id ? old.data : data }))
      // A denied read is repeated only after a refresh, which follows each change of the user's roles.
      denied = isDenied(error)
      const rest = denied ? once : passing ? 1000 : Math.max(error ? 5000 : 0, every, restFactor * cost)
      if (rest !== once) timer = window.setTimeout(() => document.hidden || read(), rest)
    }
    read()
    const unwatch = changes.watch(() => (every === once && !denied) || read())
    return () => {
      newest++
      clearTimeout(timer)
      unwatch()
    }
  }, [id])
  return state.id === id ? state : {}
}

export function useCall<C extends keyof Calls>(name: C, request: Calls[C][0] = {}, every?: number): Live<Calls[C][1]> {
  return useLive(() => call(name, request), [name, request], every)
}

/** Follows a value once typing has paused. */
export function useSettled<T>(value: T, initial = value): T {
  const [settled, setSettled] = useState(initial)
  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), 250)
    return () => clearTimeout(timer)
  }, [value])
  return settled
}
