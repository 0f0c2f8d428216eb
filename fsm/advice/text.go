package advice

import "strings"

// Text is prose for people, with the commands that it recommends. The zero value is empty.
type Text struct {
	// Words contains the Excerpt of each command, in the order of Commands, unless it has been truncated.
	Words    string
	Commands []Command
}

// Join concatenates strings, commands and texts. It panics for a part of another type.
func Join(parts ...any) (t Text) {
	var words strings.Builder
	for _, part := range parts {
		switch p := part.(type) {
		case string:
			words.WriteString(p)
		case Command:
			words.WriteString(p.Excerpt())
			t.Commands = append(t.Commands, p)
		case Text:
			words.WriteString(p.Words)
			t.Commands = append(t.Commands, p.Commands...)
		default:
			panic("advice: a part of a text must be a string, a Command or a Text")
		}
	}
	t.Words = words.String()
	return t
}

// Parts yields each command, together with the words between it and the previous one. It yields the remaining words
// last, with nil. It skips a command whose excerpt is not in Words.
func (t Text) Parts(yield func(before string, c *Command) bool) {
	rest := t.Words
	for i := range t.Commands {
		before, after, found := strings.Cut(rest, t.Commands[i].Excerpt())
		if !found {
			continue
		}
		if rest = after; !yield(before, &t.Commands[i]) {
			return
		}
	}
	yield(rest, nil)
}

// In returns the text with all its commands in a namespace. rewrite receives the words between the commands, because
// older sentences contain commands that have no data.
func (t Text) In(namespace string, rewrite func(words string) string) Text {
	var scoped Text
	for before, c := range t.Parts {
		if scoped.Words += rewrite(before); c != nil {
			own := *c
			own.Namespace = namespace
			scoped.Words += own.Excerpt()
		}
	}
	for _, c := range t.Commands {
		c.Namespace = namespace
		scoped.Commands = append(scoped.Commands, c)
	}
	return scoped
}
