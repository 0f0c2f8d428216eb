package peer

import (
	"testing"
	"testing/synctest"
)

func TestSilentConnectionsDoNotLockOutOrDisconnectPeers(t *testing.T) {
	bubble(t, func(t *testing.T, fab *fabric) {
		a, b := fab.pair(t)
		dials := fab.dialled(a.addr) + fab.dialled(b.addr)
		const silent = 2 * maxHandshakes
		for range silent {
			conn, err := fab.dialer("stranger")(t.Context(), b.addr)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
		}
		synctest.Wait()
		hold(t, a, b)
		if got := fab.dialled(a.addr) + fab.dialled(b.addr) - dials - silent; got != 0 {
			t.Errorf("got %d new connections between the peers, want 0", got)
		}
		rawConn(t, a, b) // It fails the test if the handshake is refused.
	})
}
