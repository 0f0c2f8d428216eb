package server

import (
	"context"
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
)

// The name is part of the default consumer group, so namespaces without one would split a topic between them.
func TestNewNamespaceHasItsNameAtOnce(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	defer cancel()
	node := startNode(t, ctx, nil).node
	if err := await(ctx, func() bool { return node.parts.Replica.View().Version() == fsm.Newest }); err != nil {
		t.Fatal(err)
	}
	for i := range 20 {
		name := fmt.Sprint("team", i)
		create := &fsm.CreateNamespace{Settings: access.NamespaceSettings{Name: name}}
		if _, err := node.parts.Proposer.Propose(ctx, &fsm.Command{Body: create}); err != nil {
			t.Fatal(err)
		}
		if err := await(ctx, func() bool { return node.namespaces.rules().Named(name) != nil }); err != nil {
			t.Fatal(err)
		}
		if got := node.namespaces.name(node.namespaces.rules().Named(name).Namespace.Number); got != name {
			t.Errorf("got the name %q, want %q", got, name)
		}
	}
}
