package e2e

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// switchboard is a dialer whose addresses can lead to other ones.
type switchboard struct {
	mu     sync.Mutex
	routes map[string]string
	conns  []net.Conn
}

// route redirects an address and closes all connections.
func (s *switchboard) route(from, to string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.routes[from] = to
	for _, c := range s.conns {
		_ = c.Close() // it may be closed already
	}
}

func (s *switchboard) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, err := new(net.Dialer).DialContext(ctx, network, s.routes[addr])
	if err == nil {
		s.conns = append(s.conns, c)
	}
	return c, err
}

func TestClientStaysWithItsCluster(t *testing.T) {
	own, other := sdktest.Start(t, 1, paintType, houseDefinition), sdktest.Start(t, 1, paintType, houseDefinition)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	// The client reaches its cluster through a tunnel, and the advertised address leads to the other one.
	const tunnel = "127.0.0.1:1"
	board := &switchboard{routes: map[string]string{tunnel: own.Address(0), own.Address(0): other.Address(0)}}
	c, err := pawl.Dial(ctx, pawl.WithAddresses(tunnel), pawl.WithDialer(board.dial), pawl.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	mine, err := house.Start(ctx, c, paint{})
	theirs, otherErr := house.Start(ctx, other.Client, paint{})
	session, sessionErr := c.Session(ctx)
	if err := errors.Join(err, otherErr, sessionErr); err != nil {
		t.Fatal(err)
	}
	if mine.ID == theirs.ID {
		t.Errorf("both clusters issued the id %s", mine.ID)
	}
	working, stopped := make(chan string, 1), make(chan error, 1)
	w := pawl.NewWorker(c)
	pawl.Handle(w, "paint", func(ctx context.Context, task *pawl.Task[paint]) (paint, error) {
		working <- task.Execution
		<-ctx.Done()
		return paint{}, ctx.Err()
	})
	go func() { stopped <- w.Run(ctx) }()
	select {
	case id := <-working:
		if id != mine.ID {
			t.Errorf("got a task of %s, want one of %s", id, mine.ID)
		}
	case err := <-stopped:
		t.Fatalf("the worker got no task: %v", err)
	}

	board.route(tunnel, other.Address(0)) // as after a restore from a backup
	_, ofStart := house.Start(ctx, c, paint{})
	ofSession := func() error {
		p, err := session.Start(ctx, "house", 1, nil)
		if err == nil {
			_, err = p.Started(ctx)
		}
		return err
	}()
	var ofWatch error
	for _, ofWatch = range mine.Watch(ctx) {
	}
	for name, err := range map[string]error{"start": ofStart, "session": ofSession, "watch": ofWatch, "worker": <-stopped} {
		if !errors.Is(err, pawl.ErrWrongCluster) {
			t.Errorf("%s: got %v, want ErrWrongCluster", name, err)
		}
	}
	if list, err := other.Client.Executions().List(ctx, &apiv1.ListExecutionsRequest{}); err != nil || len(list.Executions) != 1 {
		t.Errorf("the other cluster has %v, %v, want only its own execution", list, err)
	}
}
