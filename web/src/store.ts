import { useLayoutEffect, useState } from 'preact/hooks'

/** A value that several components share. */
export class Store<T> {
  private readers = new Set<() => void>()

  constructor(public value: T) {}

  set(value: T): void {
    this.value = value
    for (const reader of [...this.readers]) reader()
  }

  /** Calls reader after each change, until the function that it returns is called. */
  watch(reader: () => void): () => void {
    this.readers.add(reader)
    return () => void this.readers.delete(reader)
  }
}

/** Gives the value of a store, and renders the component again when it changes. */
export function useStore<T>(store: Store<T>): T {
  const [, setSeen] = useState(store.value)
  useLayoutEffect(() => store.watch(() => setSeen(store.value)), [store])
  return store.value
}

/** A store that the browser keeps between visits, if it keeps anything. */
export function remembered<T>(name: string, initial: T): Store<T> {
  const key = `pawl.${name}`
  const store = new Store(initial)
  const read = () => store.set(JSON.parse(localStorage.getItem(key) ?? 'null') ?? initial)
  try {
    read()
    store.watch(() => localStorage.setItem(key, JSON.stringify(store.value)))
    addEventListener('storage', (event) => event.key === key && read())
  } catch {
    // Storage is switched off: the value lasts as long as the page.
  }
  return store
}
