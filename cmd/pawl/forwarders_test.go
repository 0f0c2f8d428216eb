package main

import (
	"errors"
	"testing"
	"time"

	oldports "github.com/pawlhq/pawl/cmd/pawl/ports"
	old "github.com/pawlhq/pawl/cmd/pawl/testcluster"
	"github.com/pawlhq/pawl/internal/server"
	"github.com/pawlhq/pawl/internal/testcluster"
	"github.com/pawlhq/pawl/sdk"
)

// These declarations compile only if the old types are aliases of the new ones.
var (
	_ func(testcluster.Config) (*testcluster.Cluster, error)                 = old.Start
	_ func(*testcluster.Cluster, *pawl.Client) (*testcluster.Control, error) = old.NewControl
	_ func([]server.Config, server.Options) (*testcluster.Dev, error)        = old.ListenDev
	_ *testcluster.Node                                                      = (*old.Node)(nil)
	_ *testcluster.Skipper                                                   = (*old.Skipper)(nil)
)

// The tests of earlier releases import cmd/pawl/ports and cmd/pawl/testcluster.
func TestOldImportPathsForwardToInternalPackages(t *testing.T) {
	if addresses, err := oldports.Free(2); err != nil || len(addresses) != 2 {
		t.Errorf("Free(2) returned %v and %v, want two addresses", addresses, err)
	}
	if !old.Await(func() bool { return true }) {
		t.Error("Await returned false, want true")
	}
	got := [...]time.Duration{old.MaxSkip, old.PollInterval, old.Timeout}
	if want := [...]time.Duration{testcluster.MaxSkip, testcluster.PollInterval, testcluster.Timeout}; got != want {
		t.Errorf("the constants are %v, want %v", got, want)
	}
	for _, x := range []struct{ got, want error }{
		{old.ErrBlocked, testcluster.ErrBlocked},
		{old.ErrBusy, testcluster.ErrBusy},
		{old.ErrNoLeader, testcluster.ErrNoLeader},
		{old.ErrNotFound, testcluster.ErrNotFound},
		{old.ErrStalled, testcluster.ErrStalled},
	} {
		if !errors.Is(x.got, x.want) {
			t.Errorf("the error %q is not the original value %q", x.got, x.want)
		}
	}
}
