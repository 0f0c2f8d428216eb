package server

import (
	"context"
	"fmt"
	"sync"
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
	const count = 40
	var creator sync.WaitGroup
	defer creator.Wait()
	creator.Go(func() {
		for i := range count {
			create := &fsm.CreateNamespace{Settings: access.NamespaceSettings{Name: fmt.Sprint("team", i)}}
			if _, err := node.parts.Proposer.Propose(ctx, &fsm.Command{Body: create}); err != nil {
				t.Error(err)
			}
		}
	})
	for seen := 0; seen <= count && ctx.Err() == nil; { // The loop sees a namespace before the applied index advances.
		all := node.namespaces.rules().Namespaces
		seen = len(all)
		if got, want := node.namespaces.name(all[seen-1].Number), all[seen-1].Name; got != want {
			t.Fatalf("got the name %q, want %q", got, want)
		}
	}
}
