package pawl

import (
	"context"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestKeepaliveTimeoutSetsWhenASilentConnectionIsReplaced(t *testing.T) {
	// The values say whether the client has reconnected after 5 and after 20 seconds.
	for setting, want := range map[string][]bool{"": {true, true}, "10s": {false, true}, "0": {false, false}} {
		t.Setenv("PAWL_KEEPALIVE_TIMEOUT", setting)
		bubble(t, func(t *testing.T) {
			n := newNetwork()
			node := n.node(t, "a:1", nil)
			c := dialNodes(t, n, "a:1")
			node.freeze()
			go func() { _, _ = c.Executions().Wait(t.Context(), &apiv1.WaitExecutionRequest{}) }()
			var got []bool
			for _, d := range []time.Duration{5 * time.Second, 15 * time.Second} {
				pass(d)
				n.mu.Lock()
				got = append(got, len(n.dials) > 1)
				n.mu.Unlock()
			}
			if !slices.Equal(got, want) {
				t.Errorf("%q: got %v, want %v", setting, got, want)
			}
		})
	}
}

func TestInvalidKeepaliveTimeoutIsRejectedUnlessAnOptionOverridesIt(t *testing.T) {
	for _, setting := range []string{"30", "-1s", "off"} {
		t.Setenv("PAWL_KEEPALIVE_TIMEOUT", setting)
		if _, err := newClient(nil); err == nil || !strings.Contains(err.Error(), "PAWL_KEEPALIVE_TIMEOUT") {
			t.Errorf("%q: got %v, want an error that names the variable", setting, err)
		}
	}
	if c, err := newClient([]Option{WithKeepaliveTimeout(0)}); err != nil || c.nodes.keepalive.pingInterval() != 0 {
		t.Errorf("got %v, want a client without pings", err)
	}
}

func TestRepeatedlyInterruptedTransferRaisesTheKeepaliveTimeout(t *testing.T) {
	bubble(t, func(t *testing.T) {
		ns := &nodes{byHost: map[string]*node{"a:1": {}}}
		respondOnce := func(context.Context, string, string) (net.Conn, error) {
			client, server := net.Pipe()
			go func() { _, _ = server.Write([]byte{0}) }()
			return client, nil
		}
		var got []int
		for _, idle := range []time.Duration{0, 0, 0, 0, 0, 0, keepaliveReset} {
			pass(idle)
			conn, _ := ns.dialNode(t.Context(), respondOnce, "tcp", "a:1")
			_, _ = io.CopyN(io.Discard, conn, 1)
			began := time.Now()
			_, _ = conn.Write(make([]byte, largeTransfer)) // It blocks until the timeout.
			got = append(got, int(time.Since(began)/patience))
		}
		if want := []int{1, 1, 1, 2, 4, 4, 1}; !slices.Equal(got, want) {
			t.Errorf("got the timeout factors %v, want %v", got, want)
		}
	})
}
