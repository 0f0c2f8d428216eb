package node

import (
	"net/http"
	"strings"

	"connectrpc.com/connect"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/mcpserver"
)

// LogInternal logs err when its text will not be shown to the client.
func (n *Node) LogInternal(err error) error {
	if f := wire.Describe(err); f.Code == wire.CodeInternal {
		n.Deps.Log.Error("request failed", "err", err)
	}
	return err
}

// DescribeRefusal describes why one of the changes in a message was not made.
func (n *Node) DescribeRefusal(err error) *apiv1.ErrorDetail {
	f := wire.Describe(err)
	n.Refusals.Add(string(f.Code))
	return f.Detail()
}

// Refuse answers a request that no service has seen, in the words of the one that it is for.
func (n *Node) Refuse(w http.ResponseWriter, r *http.Request, err error) {
	if wire.IsUnauthenticated(err) {
		w.Header().Set("WWW-Authenticate", n.challenge(r))
	}
	if gate.IsREST(r.URL.Path) {
		n.REST.Refuse(w, err)
		return
	}
	f := wire.Describe(err)
	n.Refusals.Add(string(f.Code))
	if strings.HasPrefix(r.URL.Path, "/pawl.") && errorWriter.IsSupported(r) {
		_ = errorWriter.Write(w, r, f.ConnectError()) // the client has gone: nobody to tell
		return
	}
	if f.RetryAfter > 0 && wire.IsEventSource(r) {
		(&wire.EventWriter{W: w}).Fail(&f)
		return
	}
	if after := f.RetrySeconds(); after != "" {
		w.Header().Set("Retry-After", after)
	}
	http.Error(w, f.Message, f.HTTP)
}

// errorWriter speaks the protocols of package connect.
var errorWriter = connect.NewErrorWriter()

// challenge returns the WWW-Authenticate header for a request without a valid credential.
func (n *Node) challenge(r *http.Request) string {
	const bearer = `Bearer realm="pawl"`
	if r.URL.Path == mcpserver.Path {
		return bearer + mcpserver.MetadataFor(r, n.Gate.CurrentRules(r.Context()), n.Deps.PublicURL, gate.RequestOf(r.Context()).SelectedPrefix()).ChallengeParameters()
	}
	return bearer
}
