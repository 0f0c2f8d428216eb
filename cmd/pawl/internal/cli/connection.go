package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/sdk"
)

// ConnectLimit bounds the search for a node that answers. It is longer than one
// silent host takes, and does not wait for a leader.
const ConnectLimit = 5 * time.Second

// DiscardLog disables the log of a client, for commands that report their own progress.
var DiscardLog = pawl.WithLogger(slog.New(slog.DiscardHandler))

// silence is how long a command looks for a node before it says so.
const silence = time.Second

// dial connects to the cluster; the context it gives ends with the call's time.
func (g *Globals) dial(ctx context.Context) (*pawl.Client, context.Context, context.CancelFunc, error) {
	c, err := g.Connect(ctx, DiscardLog)
	if err != nil {
		return nil, nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, g.Timeout)
	return c, ctx, cancel, nil
}

// Connect returns a client that is connected to a node. The option log selects where the client logs later errors. The
// caller closes the client.
func (g *Globals) Connect(ctx context.Context, log pawl.Option) (_ *pawl.Client, err error) {
	defer func() { err = g.destination.explain(err) }()
	if g.Unaddressed != nil {
		return nil, g.Unaddressed
	}
	opts, err := g.Credentials.Options(g.Address)
	if err != nil {
		return nil, err
	}
	limit := min(g.Timeout, cmp.Or(g.ConnectTimeout, ConnectLimit))
	ctx, cancel := context.WithTimeout(ctx, g.Timeout)
	defer cancel()
	first, cancelFirst := context.WithTimeout(ctx, limit)
	defer cancelFirst()
	if !g.JSON() && limit > silence {
		told := time.AfterFunc(silence, func() {
			fmt.Fprintf(os.Stderr, "not connected to %s yet; retrying for %s\n", g.Address, limit)
		})
		defer told.Stop()
	}
	opts = append(opts, pawl.WithDiscovery(g.Discovery), log)
	c, err := pawl.Dial(first, opts...)
	var silent *pawl.Error
	// A node that waits for an identity provider has responded, so it gets the whole timeout.
	if errors.As(err, &silent) && silent.Code == "unavailable" && limit < g.Timeout {
		limit = g.Timeout
		c, err = pawl.Dial(ctx, opts...)
	}
	switch {
	case err == nil:
		g.ReportedNamespace = c.ReportedNamespace
		return c, nil
	case !errors.As(err, &silent):
		return nil, &UsageError{errors.Unwrap(err)}
	case errors.Is(err, pawl.ErrUnauthenticated), errors.Is(err, pawl.ErrPermissionDenied), errors.Is(err, pawl.ErrTLS):
		return nil, silent
	case silent.Code == "unavailable":
		return nil, &CodedError{ExitUnreachable, &lateError{err, fmt.Sprintf("no node at %s accepted the request within %s: %s", g.Address, limit, silent.Message)}}
	}
	why := strings.ReplaceAll(": "+silent.Message, ": "+context.DeadlineExceeded.Error(), "")
	if IsBackoffRequest(err) {
		return nil, &CodedError{ExitUnreachable, &lateError{err, fmt.Sprintf("the cluster at %s still refuses requests after %s%s", g.Address, limit, why)}}
	}
	if g.Address == DefaultAddress {
		why += `; start a local cluster with "pawl dev", or pass --address`
	}
	return nil, &CodedError{ExitUnreachable, &lateError{err, fmt.Sprintf("no node responded at %s within %s%s", g.Address, limit, why)}}
}

// IsBackoffRequest reports whether a working cluster asked the client to retry later. It is false
// for a node that is starting, is shutting down or has no leader.
func IsBackoffRequest(err error) bool {
	e, ok := errors.AsType[*pawl.Error](err)
	return ok && e.RetryAfter > 0 && (e.Code == "unavailable" || !errors.Is(e, pawl.ErrUnavailable))
}

// Call runs f with a connected client.
func (g *Globals) Call(cmd *cobra.Command, f func(ctx context.Context, c *pawl.Client) error) error {
	c, ctx, cancel, err := g.dial(cmd.Context())
	if err != nil {
		return err
	}
	defer cancel()
	defer c.Close()
	return g.ExplainTimeout(explainMissingDefinition(ctx, cmd, c, f(ctx, c)))
}

// WithTimeout runs f with the timeout of one request.
func (g *Globals) WithTimeout(ctx context.Context, f func(ctx context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, g.Timeout)
	defer cancel()
	return g.ExplainTimeout(f(ctx))
}

// Follow connects to the cluster and calls follow. Its context has a deadline only if the user passed --timeout.
func (g *Globals) Follow(cmd *cobra.Command, follow func(context.Context, *pawl.Client) error) error {
	ctx := cmd.Context()
	c, err := g.Connect(ctx, DiscardLog)
	if err != nil {
		return err
	}
	defer c.Close()
	if cmd.Flags().Changed("timeout") {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, g.Timeout)
		defer cancel()
	}
	return follow(ctx, c)
}

// ExplainTimeout replaces the message of a request that timed out. It returns other errors unchanged.
func (g *Globals) ExplainTimeout(err error) error {
	var remote *pawl.Error
	if !errors.As(err, &remote) || !errors.Is(err, context.DeadlineExceeded) || errors.As(err, new(*CodedError)) {
		return err
	}
	if IsBackoffRequest(err) { // The cluster did respond, and its message has the reason.
		if !remote.Definite {
			return &lateError{err, remote.Message + "; the last attempt may have been applied"}
		}
		return &lateError{err, remote.Message}
	}
	if errors.Is(err, pawl.ErrUnknownOutcome) {
		return &lateError{err, fmt.Sprintf("no response within %s; the change may have been applied, or may still be applied", g.Timeout)}
	}
	return &lateError{err, fmt.Sprintf("no response within %s; the cluster may have no leader, or a large read may need a longer --timeout", g.Timeout)}
}

// lateError says in its own words what the error beneath it means.
type lateError struct {
	cause error
	text  string
}

func (e *lateError) Error() string { return e.text }
func (e *lateError) Unwrap() error { return e.cause }

// WithContext returns globals that connect only as a context specifies, so that a credential of another
// cluster is never sent. They select no namespace.
func (g *Globals) WithContext(c ClusterContext) *Globals {
	return &Globals{Address: c.Address, Credentials: c.credentials(), Output: g.Output, Timeout: g.Timeout, Discovery: g.Discovery}
}

// NodeClient returns a client that connects directly to the nodes, and ignores proxy settings in the environment.
func (g *Globals) NodeClient() (*http.Client, error) {
	return g.Credentials.HTTPClient(g.Address, pawl.WithDialer(new(net.Dialer).DialContext))
}
