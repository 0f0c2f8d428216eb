package raftadapter

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// blockedFSM applies no entry until release is closed.
type blockedFSM struct {
	raft.FSM
	release chan struct{}
}

func (f blockedFSM) Apply(*raft.Log) any {
	<-f.release
	return nil
}

func TestAwaitStopsWaitingForAnEntryThatIsNotApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config, store, machine := raft.DefaultConfig(), raft.NewInmemStore(), blockedFSM{release: make(chan struct{})}
		config.LocalID, config.LogOutput = "a", t.Output()
		address, transport := raft.NewInmemTransport("a")
		node, err := raft.NewRaft(config, machine, store, store, raft.NewInmemSnapshotStore(), transport)
		if err != nil {
			t.Fatal(err)
		}
		defer node.Shutdown()
		defer close(machine.release)
		stop := make(chan struct{})
		if err := Await(node.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "a", Address: address}}}), stop); err != nil {
			t.Fatal(err)
		}
		<-node.LeaderCh()
		committed := node.Apply(nil, 0)
		synctest.Wait()
		node.Shutdown()
		synctest.Wait()
		close(stop)
		for _, future := range []raft.Future{committed, node.Apply(nil, 0)} {
			if err := Await(future, stop); !errors.Is(err, raft.ErrRaftShutdown) {
				t.Errorf("got %v, want %v", err, raft.ErrRaftShutdown)
			}
		}
	})
}
