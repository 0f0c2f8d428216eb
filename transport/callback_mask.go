package transport

import (
	"bytes"
	"regexp"

	"github.com/pawlhq/pawl/fsm"
)

const maskedCallbackToken = "***"

// callbackURL matches the task and the token of a callback URL, also with a slash that is escaped for JSON, a URL or HTML.
var callbackURL = regexp.MustCompile(`(callbacks(?:\\*/|%2[Ff]|&#x2[Ff];)([0-9a-f-]{36})\.)[0-9a-f]{32}`)

// maskCallbackTokens removes the tokens of an execution's own callbacks from a report. Otherwise every reader of the
// execution could complete them. The URLs of other executions are ordinary data.
func maskCallbackTokens(f *fsm.MaskedFields) {
	exec := f.Task.Exec
	if f.Output != nil {
		*f.Output = withoutCallbackTokens(exec, *f.Output)
	}
	if f.Reason != nil && *f.Reason != "" {
		*f.Reason = string(withoutCallbackTokens(exec, []byte(*f.Reason)))
	}
	for i := range f.Chunks {
		f.Chunks[i] = withoutCallbackTokens(exec, f.Chunks[i])
	}
	for i := range f.Lines {
		f.Lines[i].Text = string(withoutCallbackTokens(exec, []byte(f.Lines[i].Text)))
	}
}

func withoutCallbackTokens(exec fsm.ExecID, text []byte) []byte {
	if !bytes.Contains(text, []byte("callbacks")) {
		return text
	}
	return callbackURL.ReplaceAllFunc(text, func(url []byte) []byte {
		parts := callbackURL.FindSubmatch(url)
		if id, _ := fsm.ParseID(string(parts[2])); id.Exec != exec {
			return url
		}
		return []byte(string(parts[1]) + maskedCallbackToken)
	})
}
