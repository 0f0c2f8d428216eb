//go:build linux

package platform

import (
	"errors"
	"net"
	"syscall"
	"testing"
)

func TestBlocksAreCountedInTheFragmentSize(t *testing.T) {
	for name, st := range map[string]syscall.Statfs_t{"virtiofs": {Bsize: 1 << 20, Frsize: 4096}, "no fragment size": {Bsize: 4096}} {
		if got := blockSize(&st); got != 4096 {
			t.Errorf("%s: got %d, want 4096", name, got)
		}
	}
}

func TestClosedListenerReleasesItsPortWhileAChildProcessHasACopy(t *testing.T) {
	l, err := Listen("127.0.0.1:0", nil)
	if err != nil {
		t.Fatal(err)
	}
	copyDescriptor(t, l)
	accepted := make(chan error, 1)
	go func() {
		_, err := l.Accept()
		accepted <- err
	}()
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	again, err := Listen(l.Addr().String(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	if err := <-accepted; !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept: got %v, want net.ErrClosed", err)
	}
	if err := l.Close(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("second Close: got %v, want net.ErrClosed", err)
	}
}
