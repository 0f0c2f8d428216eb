import { Copy } from '../ui/text'

/** Shows a shell command with a button that copies it. */
export const CommandLine = ({ text }: { text: string }) => (
  <div class="command-line">
    <code>{text}</code>
    <Copy text={text} label="Copy command" />
  </div>
)
