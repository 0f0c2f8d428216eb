// One dialog is open at a time. It belongs to the console, not to the button that opened it: a live
// page may take that away while somebody types.
import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { address } from '../address'
import { Store, useStore } from '../store'
import { Icon } from './icon'

const open = new Store<{ title: string; content: ComponentChildren } | undefined>(undefined)

export const openDialog = (title: string, content: ComponentChildren): void => open.set({ title, content })

export const closeDialog = (): void => open.set(undefined)

export const hasDialog = (): boolean => !!open.value

address.watch(closeDialog)

/** Puts a button that closes the dialog without any change before the confirming button, which is the child. */
export function Choice({ decline = 'Go back', children }: { decline?: string; children: ComponentChildren }) {
  return (
    <div class="actions">
      <button type="button" onClick={closeDialog}>
        {decline}
      </button>
      {children}
    </div>
  )
}

/** A suspended dialog is hidden, but keeps the state of its content. */
export function Dialog({ suspended }: { suspended: boolean }) {
  const dialog = useStore(open)
  const element = useRef<HTMLDialogElement>(null)
  useLayoutEffect(
    () => (dialog && !suspended ? element.current?.showModal() : element.current?.close()),
    [dialog, suspended],
  )
  return (
    <dialog
      ref={element}
      aria-label={dialog?.title}
      onClose={() => suspended || element.current?.open || closeDialog()}
    >
      {dialog && (
        <>
          <h2>{dialog.title}</h2>
          {dialog.content}
          <button class="plain close" aria-label="Close" onClick={closeDialog}>
            <Icon name="close" />
          </button>
        </>
      )}
    </dialog>
  )
}
