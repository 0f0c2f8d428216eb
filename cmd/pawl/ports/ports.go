// Package ports finds addresses for servers of this machine that are killed and started
// again, as in demonstrations and tests.
package ports

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"

	"github.com/pawlhq/pawl/platform"
)

const (
	// first is the lowest port, and there are count of them. They are below those that
	// systems give to connections that go out (from 49152 by RFC 6335, from 32768 on
	// Linux), so none of these takes the port of a server that is down for a moment.
	first = 16_384
	count = 16_384
	// tries bounds the search for one free port.
	tries = 1000
)

// Free finds n different addresses of loopback that nobody listens on now.
func Free(n int) ([]string, error) {
	var addrs []string
	for range n {
		l, err := listen()
		if err != nil {
			return nil, fmt.Errorf("look for a free port: %w", err)
		}
		defer l.Close() // together, so that they differ
		addrs = append(addrs, l.Addr().String())
	}
	return addrs, nil
}

func listen() (l net.Listener, err error) {
	for range tries {
		l, err = net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", first+rand.IntN(count)))
		if !errors.Is(err, platform.ErrAddressInUse) {
			return l, err
		}
	}
	return nil, err
}
