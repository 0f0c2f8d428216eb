// The text editor and the YAML converter. They are a separate bundle that only the editor page loads.
import { defaultKeymap, history, historyKeymap } from '@codemirror/commands'
import { json } from '@codemirror/lang-json'
import { yaml } from '@codemirror/lang-yaml'
import { bracketMatching, HighlightStyle, indentOnInput, syntaxHighlighting } from '@codemirror/language'
import { Compartment } from '@codemirror/state'
import { EditorView, highlightActiveLineGutter, highlightSpecialChars, keymap, lineNumbers } from '@codemirror/view'
import { tags } from '@lezer/highlight'

export { toJson, toYaml } from './yaml'

export type Format = 'YAML' | 'JSON'

export interface TextEditor {
  /** Replaces the text if it differs, and selects the syntax to highlight. */
  update(text: string, format: Format): void
  destroy(): void
}

const languages = { YAML: yaml(), JSON: json() }

const colours = HighlightStyle.define([
  { tag: tags.propertyName, color: 'var(--accent)' },
  { tag: [tags.string, tags.content], color: 'var(--good)' },
  { tag: [tags.number, tags.bool, tags.null], color: 'var(--warn)' },
  { tag: tags.comment, color: 'var(--muted)', fontStyle: 'italic' },
])

const theme = EditorView.theme({
  '&': { height: '100%', fontSize: '12.5px' },
  '&.cm-focused': { outline: 'none' },
  '.cm-scroller': { fontFamily: 'var(--mono)', lineHeight: '1.6' },
  '.cm-content': { padding: '10px 0', caretColor: 'var(--text)' },
  '.cm-gutters': { color: 'var(--muted)', backgroundColor: 'var(--page)', borderColor: 'var(--line)' },
  '.cm-lineNumbers .cm-gutterElement': { padding: '0 8px 0 12px' },
  '.cm-activeLineGutter': { backgroundColor: 'var(--chosen)' },
})

/** When Chromium itself replaces highlighted text, it adds inline styles that violate the content security policy. */
const typeOverSelection = EditorView.domEventHandlers({
  beforeinput({ inputType, data }, view) {
    if (inputType !== 'insertText' || !data || view.state.selection.main.empty) return false
    view.dispatch(view.state.replaceSelection(data), { userEvent: 'input.type', scrollIntoView: true })
    return true
  },
})

/**
 * Creates an editor in a shadow root of host. There CodeMirror uses a constructed style sheet; in the document it
 * would add a style element, which the content security policy forbids.
 */
export function createEditor(
  host: HTMLElement,
  label: string,
  doc: string,
  onChange: (text: string) => void,
): TextEditor {
  const language = new Compartment()
  const view = new EditorView({
    doc,
    parent: host.attachShadow({ mode: 'open' }),
    extensions: [
      lineNumbers(),
      highlightActiveLineGutter(),
      highlightSpecialChars(),
      history(),
      indentOnInput(),
      bracketMatching(),
      keymap.of([...defaultKeymap, ...historyKeymap]),
      syntaxHighlighting(colours),
      theme,
      typeOverSelection,
      language.of([]),
      EditorView.contentAttributes.of({ 'aria-label': label, tabindex: '0' }),
      EditorView.updateListener.of(({ docChanged, state }) => docChanged && onChange(state.doc.toString())),
    ],
  })
  return {
    update(text, format) {
      if (language.get(view.state) !== languages[format])
        view.dispatch({ effects: language.reconfigure(languages[format]) })
      if (text !== view.state.doc.toString())
        view.dispatch({ changes: { from: 0, to: view.state.doc.length, insert: text } })
    },
    destroy: () => view.destroy(),
  }
}
