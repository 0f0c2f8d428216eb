package server

import (
	"context"
	"io"
	"net/http"

	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/transport"
)

// FailedChecksHeader lists the names of the failed checks in a response of /readyz.
const FailedChecksHeader = transport.FailedChecksHeader

// QuorumLost starts the diagnosis of a permanent loss of quorum in a response of /readyz. The first sentence
// is the cause, and the rest is the fix.
const QuorumLost = cluster.QuorumLost

// Ready asks the node at a client address whether it serves.
func Ready(ctx context.Context, addr string) bool {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/readyz", nil)
	if err != nil {
		return false
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return false
	}
	defer res.Body.Close()
	_, _ = io.Copy(io.Discard, res.Body) // so that the connection is used again
	return res.StatusCode == http.StatusOK
}
