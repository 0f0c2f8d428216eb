package cli

import (
	"io"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
)

// scopedCommand matches a command that acts in a namespace, up to the end of its quotation or line.
const scopedCommand = `pawl (?:--namespace \S+ )?(?:account|build|definition|doctor|entity|env|execution|grant|handler|human|integration|` +
	`listener|policy|queue|retention|schedule|schema|secret|task|token|whoami|worker)\b[^` + "`" + `"\n]*`

var (
	anyCommand    = regexp.MustCompile(`\b` + scopedCommand)
	quotedCommand = regexp.MustCompile("[`\"]" + scopedCommand)
)

// selection returns the flags that make another command use the same context and namespace, as pairs of name and value.
// It does not rely on variables, because they may have been set for one command.
func selection(cmd *cobra.Command) (flags [][2]string) {
	d, err := DestinationOf(cmd)
	if err == nil && (d.From == "--context" || d.From == "PAWL_CONTEXT") {
		flags = append(flags, [2]string{"--context", ShellWord(d.Context)})
	}
	if name, _, err := NamespaceOf(cmd, d); err == nil && name != "" {
		flags = append(flags, [2]string{"--namespace", name})
	}
	return flags
}

// addFlags adds each flag to the commands in a message that lack it.
func addFlags(commands *regexp.Regexp, message string, flags [][2]string) string {
	if len(flags) == 0 {
		return message
	}
	return commands.ReplaceAllStringFunc(message, func(command string) string {
		program := "pawl"
		for _, flag := range flags {
			if !strings.Contains(command, " "+flag[0]+" ") {
				program += " " + flag[0] + " " + flag[1]
			}
		}
		return strings.Replace(command, "pawl", program, 1)
	})
}

// KeepSelection adds the user's context and namespace to the commands that a message suggests. Standard error does that
// by itself for quoted commands.
func KeepSelection(cmd *cobra.Command, message string) string {
	return addFlags(anyCommand, message, selection(cmd))
}

// KeepingSelection returns a writer that adds the user's context and namespace to quoted commands. Do not print payloads
// with it.
func KeepingSelection(cmd *cobra.Command, to io.Writer) io.Writer {
	if flags := selection(cmd); flags != nil {
		return suggestionWriter{to, flags}
	}
	return to
}

type suggestionWriter struct {
	to    io.Writer
	flags [][2]string
}

// Write implements io.Writer.
func (w suggestionWriter) Write(p []byte) (int, error) {
	if _, err := io.WriteString(w.to, addFlags(quotedCommand, string(p), w.flags)); err != nil {
		return 0, err
	}
	return len(p), nil
}
