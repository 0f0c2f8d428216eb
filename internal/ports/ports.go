// Package ports reserves loopback addresses for servers that are killed and restarted, as in demonstrations and
// tests.
package ports

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync"

	"github.com/pawlhq/pawl/internal/platform"
)

const (
	// Free returns count different ports, starting at first. They are below the ephemeral ports (from 49152 by
	// RFC 6335, from 32768 on Linux), so no outgoing connection takes the port of a server that is down.
	first = 16_384
	count = 8_192
	// tries bounds the search for one free port.
	tries = 1000
	// maxReservations bounds the sockets that one process holds. Above it, the oldest reservation ends.
	maxReservations = 1024
)

// reservations holds the newest reservations of this process. The reservation of a port is a UDP socket on the
// port plus count. Other processes see it, and the operating system releases it when this process exits.
var reservations struct {
	sync.Mutex
	sockets [maxReservations]io.Closer
	next    int
}

// Free returns n different loopback addresses on which no server listens. They stay reserved, so another call in
// any process does not return them while their server is starting or restarting.
func Free(n int) ([]string, error) {
	var addrs []string
	for range n {
		addr, err := reserveAny()
		if err != nil {
			return nil, fmt.Errorf("look for a free port: %w", err)
		}
		addrs = append(addrs, addr)
	}
	return addrs, nil
}

func reserveAny() (addr string, err error) {
	for range tries {
		if addr, err = reserve(first + rand.IntN(count)); !errors.Is(err, platform.ErrAddressInUse) {
			break
		}
	}
	return addr, err
}

// reserve takes the reservation before it tests the port, so that the test cannot collide with the owner's server.
func reserve(port int) (string, error) {
	socket, err := net.ListenPacket("udp", loopback(port+count))
	if err != nil {
		return "", err
	}
	listener, err := platform.Listen(loopback(port), nil)
	if err == nil {
		err = listener.Close()
	}
	if err != nil {
		return "", errors.Join(err, socket.Close())
	}
	reservations.Lock()
	defer reservations.Unlock()
	if oldest := reservations.sockets[reservations.next]; oldest != nil {
		_ = oldest.Close() // nothing was written to it
	}
	reservations.sockets[reservations.next] = socket
	reservations.next = (reservations.next + 1) % maxReservations
	return loopback(port), nil
}

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }
