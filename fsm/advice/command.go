// Package advice describes the CLI commands that explanations and rejections recommend.
//
// A recommendation is data. Only Command.Line turns it into a command line, so no other code quotes an argument or
// searches a sentence for a command. The package is deterministic, and State stores some of the texts that it renders.
package advice

import (
	"slices"
	"strings"
)

// Command is one recommended operation. Its methods return changed copies.
type Command struct {
	// Condition states when the command is the right one, as in "the work is done". It is empty if it always is.
	Condition string
	// Operation is the path of the CLI command, as in "execution resolve".
	Operation string
	// Target is the id or the name to act on. It is empty if the operation has none, or if the reader must choose it.
	Target    string
	Arguments []Argument
	// Namespace is empty if the reader's default applies.
	Namespace string
	// Brief makes a sentence omit the target and the placeholders. Stored sentences that do so cannot change.
	Brief bool
}

// Argument is a flag of a command. An argument without a name is a target that the reader must choose.
type Argument struct {
	Name  string // without the dashes
	Value string
	Kind  Kind
}

// Kind specifies the meaning of Argument.Value.
type Kind uint8

// The values of Kind.
const (
	Literal     Kind = iota // the value is passed as it is
	Switch                  // the flag has no value
	Placeholder             // the value is an upper-case word that the reader replaces
)

// To returns the command that applies an operation to a target.
func To(operation, target string) Command { return Command{Operation: operation, Target: target} }

// If sets the condition.
func (c Command) If(condition string) Command {
	c.Condition = condition
	return c
}

// With adds a flag with a value.
func (c Command) With(name, value string) Command { return c.add(Argument{name, value, Literal}) }

// WithSwitch adds a flag without a value.
func (c Command) WithSwitch(name string) Command { return c.add(Argument{name, "", Switch}) }

// WithPlaceholder adds a flag whose value the reader must choose. An empty name stands for the target.
func (c Command) WithPlaceholder(name, placeholder string) Command {
	return c.add(Argument{name, placeholder, Placeholder})
}

func (c Command) add(a Argument) Command {
	c.Arguments = append(slices.Clip(c.Arguments), a)
	return c
}

// Briefly sets Brief.
func (c Command) Briefly() Command {
	c.Brief = true
	return c
}

// Line returns the whole command for a POSIX shell. It is one line, and contains no backtick.
func (c Command) Line() string {
	c.Brief = false
	return c.render(strings.HasPrefix(c.Target, "-"))
}

// Excerpt returns the command as a sentence contains it, in backticks. It omits the namespace if an id selects the
// execution, because released clients search for that form.
func (c Command) Excerpt() string {
	if operation, ok := strings.CutPrefix(c.Operation, "execution "); ok && operation != "list" && operation != "start" {
		c.Namespace = ""
	}
	return "`" + c.render(false) + "`" // Stored sentences have the target first, even if it looks like a flag.
}

// render returns the words of the command. With targetLast, the target follows the flags and "--".
func (c Command) render(targetLast bool) string {
	words := []string{"pawl"}
	if c.Namespace != "" {
		words = append(words, "--namespace", shellWord(c.Namespace))
	}
	words = append(words, c.Operation)
	if c.Target != "" && !c.Brief && !targetLast {
		words = append(words, shellWord(c.Target))
	}
	for _, a := range c.Arguments {
		if a.Name != "" {
			words = append(words, "--"+a.Name)
		}
		if a.Kind == Literal {
			words = append(words, shellWord(a.Value))
		} else if a.Kind == Placeholder && !c.Brief {
			words = append(words, a.Value)
		}
	}
	if targetLast {
		words = append(words, "--", shellWord(c.Target))
	}
	return strings.Join(words, " ")
}
