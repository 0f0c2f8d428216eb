// Names, reasons, logs and payloads come from users and workers, and may contain control characters.
import { options } from 'preact'

/* eslint-disable no-control-regex -- these patterns exist to find control characters */
const ansiSequence = /\x1b\[[0-9;?]*[A-Za-z]/g
/** C0 and C1 controls except tabs and line breaks, and the bidirectional embeddings, overrides and isolates. */
const control = /[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]/g
/* eslint-enable no-control-regex */

/** Removes ANSI sequences, and writes other control characters as JSON escapes so that they cannot reorder text. */
export const escapeControls = (text: string): string =>
  text.replace(ansiSequence, '').replace(control, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`)

const escapeChildren = (children: unknown): unknown =>
  typeof children === 'string'
    ? escapeControls(children)
    : Array.isArray(children)
      ? children.map(escapeChildren)
      : children

/** Applies escapeControls to all rendered text. Form values and copied text keep the original characters. */
export function escapeRenderedText(): void {
  const previous = options.vnode
  options.vnode = (vnode) => {
    const props = vnode.props as { children?: unknown }
    if (props.children) props.children = escapeChildren(props.children)
    previous?.(vnode)
  }
}
