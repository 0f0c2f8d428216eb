package main

import (
	"net"
	"testing"
)

func TestOnlyTheLoopbackInterfaceMayBeUp(t *testing.T) {
	isolated := []net.Interface{{Name: "lo", Flags: net.FlagUp | net.FlagLoopback}, {Name: "sit0"}}
	if err := checkIsolated(isolated); err != nil {
		t.Errorf("got %v, want no error", err)
	}
	if checkIsolated(append(isolated, net.Interface{Name: "eth0", Flags: net.FlagUp})) == nil {
		t.Error("got no error, want an error for eth0")
	}
}
