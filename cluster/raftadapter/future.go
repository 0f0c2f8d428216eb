package raftadapter

import (
	"reflect"

	"github.com/hashicorp/raft"
)

// Await returns the error of a future, or raft.ErrRaftShutdown if stop is closed first. No other goroutine may wait
// for the future.
//
// Raft never resolves the future of an entry that is committed, but not yet applied, when it shuts down. Its futures
// have a shutdown channel for this purpose, but Apply does not set it, and their type is not exported.
func Await(future raft.Future, stop chan struct{}) error {
	// The future of an immediate error has no such field.
	if field := reflect.Indirect(reflect.ValueOf(future)).FieldByName("ShutdownCh"); field.CanSet() {
		field.Set(reflect.ValueOf(stop))
	}
	return future.Error()
}
