package doctor

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	neturl "net/url"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/meter"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// requestTimeout is how long a node may take to respond.
	requestTimeout = 5 * time.Second
	// mostText limits the size of a response. The metrics of many queues and endpoints can be large.
	mostText = 32 << 20
	// maxReason limits the text of a refusal.
	maxReason = 2 << 10
	// readyPath returns the health checks of a node.
	readyPath = "/readyz?verbose"
)

// node is the state that one node reports about itself.
type node struct {
	addr       string
	client     *http.Client
	refused    *refusal                     // set if the node refuses this client
	silent     error                        // set if the node does not respond at all
	checks     []string                     // the failing checks of /readyz, verbatim
	status     *apiv1.ClusterStatusResponse // nil if the node does not serve requests
	restricted *apiv1.ClusterStatusResponse // the status for a caller without cluster.read, or nil
	metrics    meter.Reading                // nil if the node does not serve requests
}

// refusal is a response that rejects the credential or the plain-text connection.
type refusal struct {
	status int // the HTTP status code
	reason string
}

func (r *refusal) Error() string {
	var document struct{ Message string }
	_ = json.Unmarshal([]byte(r.reason), &document) // Only the REST routes respond with JSON.
	return cmp.Or(document.Message, r.reason, http.StatusText(r.status))
}

// self returns the node's own member entry, or nil if the node reports none.
func (n *node) self() *apiv1.Member {
	for _, m := range n.status.GetMembers() {
		if m.Self {
			return m
		}
	}
	return nil
}

// ready reports whether the node serves requests.
func (n *node) ready() bool {
	return n.status != nil && !slices.ContainsFunc(n.checks, func(c string) bool { return strings.HasPrefix(c, "[-]") })
}

// url converts a command-line address to a base URL.
func url(addr string) string {
	if strings.Contains(addr, "://") {
		return strings.TrimSuffix(addr, "/")
	}
	return "http://" + addr
}

func askNode(ctx context.Context, client *http.Client, addr string) *node {
	n := &node{addr: addr, client: client}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	body, err := n.get(ctx, readyPath)
	if errors.As(err, &n.refused) {
		return n
	}
	if err != nil {
		n.silent = err
		return n
	}
	defer body.Close()
	for lines := bufio.NewScanner(body); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "[-] ") || strings.HasPrefix(lines.Text(), "[!] ") {
			n.checks = append(n.checks, lines.Text())
		}
	}
	status, err := apistub.NewClusterServiceClient(client, url(addr)).Status(ctx, &apiv1.ClusterStatusRequest{})
	if denied := (*connect.Error)(nil); errors.As(err, &denied) && denied.Code() == connect.CodeUnauthenticated {
		n.refused = &refusal{http.StatusUnauthorized, denied.Message()}
	} else if len(n.checks) == 0 { // Otherwise the checks contain the reason.
		n.silent = err
	}
	if err != nil {
		return n
	}
	n.status = status
	if body, err := n.get(ctx, "/metrics"); err == nil {
		defer body.Close()
		n.metrics, _ = meter.Read(body) // a node without metrics has other findings
	} else if errors.As(err, &n.refused) {
		n.status, n.restricted = nil, status // Without cluster.read, the status has no health information.
	}
	return n
}

// response is the body of an HTTP response, limited to mostText.
type response struct {
	io.Reader
	io.Closer
	status int
}

func (n *node) get(ctx context.Context, path string) (*response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url(n.addr)+path, nil)
	if err != nil {
		return nil, err
	}
	res, err := n.client.Do(req)
	if err != nil {
		if asked := (*neturl.Error)(nil); errors.As(err, &asked) {
			err = asked.Err // the caller knows the address
		}
		return nil, err
	}
	if code := res.StatusCode; code == http.StatusUnauthorized || code == http.StatusForbidden || code == http.StatusBadRequest {
		defer res.Body.Close()
		reason, _ := io.ReadAll(io.LimitReader(res.Body, maxReason)) // The status alone is also useful.
		return nil, &refusal{code, strings.TrimSpace(string(reason))}
	}
	return &response{io.LimitReader(res.Body, mostText), res.Body, res.StatusCode}, nil
}

// fixes maps each check of /readyz to the suggested fix.
var fixes = map[string]string{
	"serving": "the node is shutting down; restart it once it has stopped",
	"cluster": "this may be temporary; otherwise read the node's log and docs/operations.md#startup-time-and-snapshots",
	"secrets": "give the node the key that encrypted the secret, with --keys or --secret-key-file, or set the secret again",
	"room":    "docs/operations.md#disk-and-memory-limits",
	"backup":  "docs/backups.md#monitoring",
	"history": "docs/history.md#missing-history",
	"tls":     "docs/tls.md#monitoring",
	"tracing": "docs/tracing.md",
	"data":    "start the node with a data directory: --data DIR",
}

const (
	// clockOff is the clock skew that noticeably affects timers.
	clockOff = 250 * time.Millisecond
	// slowSync is the mean log write latency that slows every change. fewWrites is too small a sample to check it.
	slowSync  = 50 * time.Millisecond
	fewWrites = 100
	// unsteady is the rate of leader changes per hour that indicates a problem, once there are more than some.
	unsteady, some = 1, 3
	// fewStalls is the number of stalls that never causes a warning.
	fewStalls = 10
)

// examine adds the findings for a node that responds.
func (r *Report) examine(n *node) {
	if n.refused != nil {
		r.add(Broken, n.addr, "the node refuses this command: "+n.refused.Error(), "use an https:// address and a token with the role monitor, or pass --keys DIR")
	}
	for _, c := range n.checks {
		level := Warning
		if strings.HasPrefix(c, "[-]") {
			level = Broken
		}
		name, what, _ := strings.Cut(c[len("[-] "):], ": ")
		if name == "history" {
			level = Warning
			if !strings.HasPrefix(what, "copying") {
				level = Broken // the condition does not clear by itself, and calls fail meanwhile
			}
			what = "history: " + what
		}
		r.add(level, n.addr, what, cmp.Or(fixes[name], "docs/operations.md#health-checks-and-kubernetes-probes"))
	}
	f := n.metrics
	if f == nil {
		return
	}
	if off := time.Duration(f.Value(meter.ClockOffset) * float64(time.Second)); off.Abs() > clockOff {
		r.add(Warning, n.addr, fmt.Sprintf("the node's clock differs from the other nodes by %s", off.Abs()), "synchronize the clocks of all machines with NTP")
	}
	if mean, times := f.Mean(meter.Storage, "log_write"); times > fewWrites && mean > slowSync.Seconds() {
		r.add(Warning, n.addr, fmt.Sprintf("the node's disk write latency is %.0f ms", 1000*mean), "move the data directory to a faster or dedicated disk")
	}
	up := uptime(f)
	if changes := f.Value(meter.LeaderChanges); changes > some && changes > unsteady*up.Hours() {
		r.add(Warning, n.addr, fmt.Sprintf("the node saw %.0f leader changes in %s", changes, up.Round(time.Minute)),
			"check the disk and network latency (docs/metrics.md), or use --profile wan")
	}
	if stalls := f.Value(meter.Outages, "stall"); stalls > fewStalls && stalls > unsteady*up.Hours() {
		r.add(Warning, n.addr, fmt.Sprintf("the node stalled %.0f times as the leader in %s, and each outage postponed task timeouts", stalls, up.Round(time.Minute)),
			"docs/alerts.md#pawlleaderstalling")
	}
	if lacks := f.Value(meter.HistoryHoles); lacks > 0 && n.self().GetHistory() == nil { // release 0.2.0 has no such check
		r.add(Warning, n.addr, fmt.Sprintf("the node is missing the archived executions of %.0f log entries", lacks), "the node copies them from the nodes that have them; its log shows the progress")
	}
	if damages := f.Value(meter.HistoryDamages); damages > 0 {
		r.add(Warning, n.addr, fmt.Sprintf("%.0f files or blocks of archived executions could not be read", damages), "check the node's disk; the node copies the data from the other nodes")
	}
	if f.Value(meter.DataKeys) > 0 {
		r.unencrypted(n.addr, uint64(f.Value(meter.Unencrypted, "log")+f.Value(meter.Unencrypted, "snapshots")+f.Value(meter.Unencrypted, "history")))
	}
	if panics := int(f.Value(meter.ApplyPanics)); panics > 0 {
		r.add(Warning, n.addr, "the state machine rolled back "+count(panics, "panic")+", which may have paused executions", "docs/alerts.md#pawlapplypanics")
	}
	if failed := failingSnapshots(f); failed > 0 {
		r.add(Warning, n.addr, fmt.Sprintf("%.0f snapshots failed, so the Raft log keeps growing", failed), "the node's log gives the cause; see docs/operations.md#disk-and-memory-limits")
	}
}

// failingSnapshots returns the number of failures if a node cannot write snapshots, and otherwise 0. A single failure
// is normal while a node catches up.
func failingSnapshots(f meter.Reading) float64 {
	if !f.Has(meter.SnapshotRetries) { // an older node reports only the total
		return f.Value(meter.SnapshotFailures)
	}
	if retries := f.Value(meter.SnapshotRetries); retries > 1 {
		return retries
	}
	return 0
}

// queues returns the queues from a node's local state.
func queues(ctx context.Context, n *node) (*apiv1.ListQueuesResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return apistub.NewQueueServiceClient(n.client, url(n.addr)).List(ctx,
		&apiv1.ListQueuesRequest{Read: &apiv1.Read{Consistency: apiv1.Read_STALE}})
}
