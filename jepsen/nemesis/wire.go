package nemesis

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"time"
)

const (
	// pieceSize and maxPieces bound what is on its way in one direction of a connection;
	// whoever sends more has to wait, as with a full window.
	pieceSize = 32 << 10
	maxPieces = 64
	// window is how many bytes arrive whose receipt is not heard of, because the way back is
	// cut: TCP sends no more at first.
	window = 14 << 10
)

// piece is some bytes that are on their way.
type piece struct {
	bytes []byte
	due   time.Time
	end   error // of the direction: nothing comes after
}

// joint is a connection between two places.
type joint struct {
	from, to       string
	client, server net.Conn
}

// join connects c with the server at target, and returns when both directions have ended.
func (n *Network) join(from, to string, c net.Conn, target string) {
	// Greetings get through when packets pass both ways.
	if !n.open(from, to) || !n.open(to, from) {
		return
	}
	server, err := net.Dial("tcp", target)
	if err != nil {
		reset(c) // as a machine does where nobody listens
		return
	}
	defer server.Close()
	j := &joint{from, to, c, server}
	n.mu.Lock()
	n.joined[j] = true
	n.mu.Unlock()
	defer func() {
		n.mu.Lock()
		delete(n.joined, j)
		n.mu.Unlock()
	}()
	over := make(chan struct{})
	go func() {
		select {
		case <-n.done: // closing ends the reads
			c.Close()
			server.Close()
		case <-over:
		}
	}()
	var both sync.WaitGroup
	both.Go(func() { n.carry(from, to, c, server) })
	both.Go(func() { n.carry(to, from, server, c) })
	both.Wait()
	close(over)
}

// carry takes what comes from one side to the other, until that direction ends.
func (n *Network) carry(from, to string, in, out net.Conn) {
	way := make(chan piece, maxPieces)
	go func() {
		defer close(way)
		var free time.Time // when a narrow wire has room again
		b := make([]byte, pieceSize)
		for {
			count, err := in.Read(b)
			f, _ := n.fault(from, to)
			due := time.Now().Add(f.Delay)
			if f.Jitter > 0 {
				due = due.Add(rand.N(f.Jitter))
			}
			if f.Rate > 0 {
				if free.Before(due) {
					free = due
				}
				free = free.Add(time.Duration(count) * time.Second / time.Duration(f.Rate))
				due = free
			}
			way <- piece{bytes.Clone(b[:count]), due, err}
			if err != nil {
				return
			}
		}
	}()
	lost := false // the other side takes nothing any more
	unheard := 0  // bytes that arrived while the way back was cut
	for p := range way {
		if lost || !n.until(p.due) || !n.open(from, to) {
			lost = true
			continue
		}
		if back, _ := n.fault(to, from); !back.Cut {
			unheard = 0
		} else if unheard += len(p.bytes); unheard > window && !n.open(to, from) {
			lost = true
			continue
		}
		if _, err := out.Write(p.bytes); err != nil {
			lost = true
			reset(in)
			continue
		}
		switch {
		case p.end == nil:
		case errors.Is(p.end, io.EOF):
			if t, ok := out.(*net.TCPConn); ok {
				_ = t.CloseWrite() // the other direction may go on
			}
		default:
			reset(out)
		}
	}
}

// until waits for a time, and reports false when the network closes before.
func (n *Network) until(due time.Time) bool {
	rest := time.Until(due)
	if rest <= 0 {
		return true
	}
	t := time.NewTimer(rest)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-n.done:
		return false
	}
}

// reset breaks a connection as the end of a process does.
func reset(c net.Conn) {
	if t, ok := c.(*net.TCPConn); ok {
		_ = t.SetLinger(0)
	}
	_ = c.Close()
}

func discard(c net.Conn) {
	_ = c.SetReadDeadline(time.Now().Add(time.Second))
	_, _ = io.Copy(io.Discard, c)
}
