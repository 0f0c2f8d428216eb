package cli

import (
	"cmp"
	"io"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/fsm/advice"
)

// scopedCommand matches a command that acts in a namespace, up to the end of its quotation or line.
const scopedCommand = `pawl (?:--namespace \S+ )?(?:account|build|definition|doctor|entity|env|execution|grant|handler|human|integration|` +
	`listener|policy|queue|retention|schedule|schema|secret|task|token|whoami|worker)\b[^` + "`" + `"\n]*`

var (
	anyCommand    = regexp.MustCompile(`\b` + scopedCommand)
	quotedCommand = regexp.MustCompile("[`\"]" + scopedCommand)
)

// selection returns the flags that make another command use the same context and namespace, as pairs of name and value.
// It does not rely on variables or on the caller's account, because they may have been set for one command.
func selection(cmd *cobra.Command) (flags [][2]string) {
	d, err := DestinationOf(cmd)
	if err == nil && (d.From == "--context" || d.From == "PAWL_CONTEXT") {
		flags = append(flags, [2]string{"--context", d.Context})
	}
	name, _, err := NamespaceOf(cmd, d)
	if name = cmp.Or(name, reportedNamespace(cmd)); err == nil && name != "" {
		flags = append(flags, [2]string{"--namespace", name})
	}
	return flags
}

// AdvisedLine returns the line of a recommended command, for the cluster and the namespace that cmd has used.
func AdvisedLine(cmd *cobra.Command, c advice.Command) string {
	for _, flag := range (&Hints{Cmd: cmd}).connectionValues() {
		if flag[0] == "namespace" {
			flag[1], c.Namespace = cmp.Or(c.Namespace, flag[1]), ""
		}
		c = c.With(flag[0], flag[1])
	}
	return c.Line()
}

// globalsKey finds the Globals in the context of the root command.
type globalsKey struct{}

func reportedNamespace(cmd *cobra.Command) string {
	if ctx := cmd.Root().Context(); ctx != nil {
		if g, ok := ctx.Value(globalsKey{}).(*Globals); ok && g.ReportedNamespace != nil {
			return g.ReportedNamespace()
		}
	}
	return ""
}

// addFlags adds each flag of the selection to the commands in a message that lack it.
func addFlags(commands *regexp.Regexp, message string, cmd *cobra.Command) string {
	if !strings.Contains(message, "pawl ") {
		return message
	}
	return commands.ReplaceAllStringFunc(message, func(command string) string {
		program := "pawl"
		for _, flag := range selection(cmd) {
			if !strings.Contains(command, " "+flag[0]+" ") {
				program += " " + flag[0] + " " + ShellWord(flag[1])
			}
		}
		return strings.Replace(command, "pawl", program, 1)
	})
}

// KeepSelection adds the user's context and namespace to the commands that a message suggests. Standard error does that
// by itself for quoted commands.
func KeepSelection(cmd *cobra.Command, message string) string {
	return addFlags(anyCommand, message, cmd)
}

// KeepingSelection returns a writer that adds the user's context and namespace to quoted commands. Do not print payloads
// with it.
func KeepingSelection(cmd *cobra.Command, to io.Writer) io.Writer {
	return suggestionWriter{to, cmd}
}

type suggestionWriter struct {
	to  io.Writer
	cmd *cobra.Command
}

// Write implements io.Writer.
func (w suggestionWriter) Write(p []byte) (int, error) {
	if _, err := io.WriteString(w.to, addFlags(quotedCommand, string(p), w.cmd)); err != nil {
		return 0, err
	}
	return len(p), nil
}
