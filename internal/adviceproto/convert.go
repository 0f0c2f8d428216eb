// Package adviceproto converts recommended commands to and from their form in the API, for the server and the CLI.
package adviceproto

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/advice"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Encode returns the messages of commands, with their rendered forms.
func Encode(commands []advice.Command) (list []*apiv1.Advice) {
	for _, c := range commands {
		m := &apiv1.Advice{
			Condition: valid(c.Condition), Operation: c.Operation, Target: valid(c.Target), Namespace: c.Namespace,
			Command: c.Line(), Excerpt: c.Excerpt(),
		}
		for _, a := range c.Arguments {
			argument := &apiv1.AdviceArgument{Name: a.Name}
			switch a.Kind {
			case advice.Literal:
				argument.Value = new(valid(a.Value))
			case advice.Placeholder:
				argument.Placeholder = a.Value
			case advice.Switch:
			}
			m.Arguments = append(m.Arguments, argument)
		}
		list = append(list, m)
	}
	return list
}

func valid(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }

// Decode returns a text with the commands that it recommends.
func Decode(words string, list []*apiv1.Advice) advice.Text {
	t := advice.Text{Words: words}
	for _, m := range list {
		c := advice.Command{Condition: m.Condition, Operation: m.Operation, Target: m.Target, Namespace: m.Namespace}
		for _, a := range m.Arguments {
			switch {
			case a.Value != nil:
				c = c.With(a.Name, *a.Value)
			case a.Placeholder != "":
				c = c.WithPlaceholder(a.Name, a.Placeholder)
			default:
				c = c.WithSwitch(a.Name)
			}
		}
		c.Brief = c.Excerpt() != m.Excerpt
		t.Commands = append(t.Commands, c)
	}
	return t
}
