package transport

import (
	"context"
	"regexp"
	"strings"

	"github.com/pawlhq/pawl/fsm"
)

// The header Pawl-Repeated marks the response to a call or a callback that has delivered nothing new.
const (
	repeatedHeader = "Pawl-Repeated"
	sameBody       = "same-body"
	differentBody  = "different-body"
)

var (
	// quotedKey matches a non-empty string of a structured header field (RFC 8941).
	quotedKey  = regexp.MustCompile(`^"(?:[ !#-\[\]-~]|\\["\\])+"$`)
	keyEscapes = strings.NewReplacer(`\"`, `"`, `\\`, `\`)
)

// unquoteKey removes the quotes from the key of a call. Earlier releases stored them, so the quotes stay if an execution
// has that key, or if the cluster may still have such a node.
func (n *Node) unquoteKey(ctx context.Context, start *fsm.StartExecution) error {
	if !quotedKey.MatchString(start.Key) {
		return nil
	}
	v, err := n.retriedView(ctx)
	if err != nil || v.Version() < fsm.Repairs {
		return err
	}
	used, err := v.KeyIsUsed(start, n.past(ctx, v))
	if err == nil && !used {
		start.Key = keyEscapes.Replace(start.Key[1 : len(start.Key)-1])
	}
	return err
}

// retriedView returns a linearizable View, and waits through a leader change.
func (n *Node) retriedView(ctx context.Context) (v fsm.View, err error) {
	ctx, cancel := context.WithTimeout(ctx, defaultDeadline)
	defer cancel()
	_, err = n.repeat(ctx, byREST, func() (_ fsm.Outcome, err error) {
		v, err = n.gate.Linearizable(ctx)
		return fsm.Outcome{}, err
	})
	return v, err
}
