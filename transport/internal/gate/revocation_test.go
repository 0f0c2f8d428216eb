package gate

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/keyring"
)

func TestRootTokenOutlivesItsExpiryOnlyInADownload(t *testing.T) {
	rules := access.NewRules(access.Contents{Settings: access.Settings{Revision: 1, KeyRequired: true, Enforced: true}})
	g := New(Config{
		ClusterKeys: keyring.NewSource(keyring.Generate()), Log: slog.New(slog.DiscardHandler),
		Access: func() (*access.Rules, fsm.Version, <-chan struct{}) { return rules, fsm.AccessControl, nil },
	})
	for op, want := range map[*Operation]error{{Stream: true}: nil, {Stream: true, Duplex: true}: access.ErrExpiredToken} {
		req := &Request{Context: context.Background(), Op: op, admitted: true, caller: &access.Caller{Subject: access.Root, Expires: 1}}
		if got := g.Recheck(req); !errors.Is(got, want) {
			t.Errorf("duplex %t: got %v, want %v", op.Duplex, got, want)
		}
	}
}
