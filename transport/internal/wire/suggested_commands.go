package wire

import (
	"regexp"
	"strings"

	"github.com/pawlhq/pawl/fsm/advice"
)

// commandWithName matches the start of a command that selects its object by name. An execution's id needs no namespace,
// because a command in another one does not find it.
const commandWithName = `pawl (?:account|build|definition|entity|execution (?:list|start)|grant|handler|integration|listener|policy|queue|` +
	`schedule|secret|task|token|worker)\b`

var quotedCommand = regexp.MustCompile("`" + commandWithName + "[^`]*`" + `|"` + commandWithName + `[^"]*"`)

// AdviseIn renders the commands of a text for a namespace, and applies SuggestIn to the words between them.
func AdviseIn(namespace string, text advice.Text) advice.Text {
	return text.In(namespace, func(words string) string { return SuggestIn(namespace, words) })
}

// SuggestIn adds the flag for a namespace to the commands in a text that has no data for them. The flag comes first,
// because a command may end with a flag whose value the reader must add.
func SuggestIn(namespace, text string) string {
	return quotedCommand.ReplaceAllStringFunc(text, func(quoted string) string {
		if strings.Contains(quoted, " --namespace ") {
			return quoted
		}
		return strings.Replace(quoted, "pawl", "pawl --namespace "+namespace, 1)
	})
}
