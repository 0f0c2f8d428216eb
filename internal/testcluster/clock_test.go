package testcluster

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// TestControlReportsClusterTime separates cluster time from the nodes' clock, as a jump during slewing does.
func TestControlReportsClusterTime(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := Start(Config{
		Nodes:  1,
		Failed: func(node int, reason string) { t.Errorf("node %d %s", node, reason) },
		Configure: func(_ int, n *Node) {
			now := n.Options.Now
			n.Options.Wall = func() time.Time { return now().Add(-time.Hour) }
		},
	})
	must(err)
	defer func() { must(c.Stop()) }()
	client, err := pawl.Dial(t.Context(), pawl.WithAddresses(c.Addresses()...))
	must(err)
	defer client.Close()
	control, err := NewControl(c, client)
	must(err)

	before := c.View().Time()
	response := httptest.NewRecorder()
	control.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/", nil))
	after, err := c.tick(t.Context(), client)
	must(err)

	var state struct{ Time time.Time }
	must(json.NewDecoder(response.Body).Decode(&state))
	if got := state.Time.UnixMilli(); got < int64(before) || got > int64(after.Time()) {
		t.Errorf("the time is %d, want a cluster time from %d to %d", got, before, after.Time())
	}
}
