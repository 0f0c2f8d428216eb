package forward

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// namespaceNames lists the namespaces that share the scenarios of a group.
var namespaceNames = []string{"default", "twin"}

// namespace has its own worker and bank. The namespaces of a group use the same function names, orders and keys for
// different programs, so work or data that crosses between them violates a rule of the oracle.
type namespace struct {
	group   *group
	name    string
	client  *pawl.Client
	codeDir string
	bank    *httptest.Server
	worker  *exec.Cmd
	runs    []*run
	// owners maps the id of each listed execution to its run, or to nil for a probe.
	owners map[string]*run
	// probed is the id of the last probe that has reached the bank.
	probed atomic.Value
}

func newNamespace(ctx context.Context, g *group, name string) *namespace {
	n := &namespace{group: g, name: name, client: g.clients[name], codeDir: g.t.TempDir(), owners: map[string]*run{}}
	n.bank = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) { n.serve(ctx, w, req) }))
	g.t.Cleanup(n.bank.Close)
	g.t.Cleanup(n.killWorker)
	must(g.t, n.deploy(probeOrder, deployment{}))
	return n
}

// listByRun adds the namespace's executions to listed, oldest first.
func (n *namespace) listByRun(ctx context.Context, listed map[*run][]*apiv1.Execution) {
	for _, x := range slices.Backward(n.group.list(ctx, n.client)) {
		if _, known := n.owners[x.Id]; !known {
			must(n.group.t, n.claim("execution", x.Id))
			got, err := n.client.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: x.Id})
			must(n.group.t, err)
			var in input
			must(n.group.t, json.Unmarshal([]byte(got.Execution.Input), &in))
			n.owners[x.Id] = n.runOf(in.Order)
		}
		listed[n.owners[x.Id]] = append(listed[n.owners[x.Id]], x)
	}
}

// claim returns an error if another namespace has already seen an execution id or an idempotency key.
func (n *namespace) claim(kind, value string) error {
	if first, _ := n.group.claims.LoadOrStore([2]string{kind, value}, n.name); first != n.name {
		return violated("crossed namespaces", "the %s %s occurs in both %s and %s", kind, value, first, n.name)
	}
	return nil
}

// restURL returns the base URL of the namespace's REST API.
func (n *namespace) restURL() string {
	return strings.TrimSuffix(n.group.Conductor, "/api") + "/ns/" + n.name + "/api"
}

// runOf returns nil for the order of a probe.
func (n *namespace) runOf(order string) *run {
	if i, err := strconv.Atoi(order); err == nil {
		return n.runs[i]
	}
	return nil
}

func (n *namespace) serve(ctx context.Context, w http.ResponseWriter, req *http.Request) {
	var q request
	if json.NewDecoder(req.Body).Decode(&q) != nil { // The worker was killed while it sent the request.
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	if err := errors.Join(n.claim("execution", q.Execution), n.claim("idempotency key", q.Key)); err != nil {
		n.group.t.Error(err)
	}
	var reply response
	hold := n.group.hold.Load()
	if r := n.runOf(q.Order); r != nil {
		reply = r.serve(ctx, q, hold != nil)
	} else {
		n.probed.Store(q.Execution)
	}
	if hold != nil {
		<-*hold
	}
	fmt.Fprint(w, encode(reply))
}

// probe starts an execution, and waits until its step has reached the bank.
func (n *namespace) probe(ctx context.Context) (id string) {
	in := encode(input{probeOrder, &node{Op: "pay", ID: "p", Name: "pay", Cents: 1}, map[string]int{}, 0})
	testwait.NoError(n.group.t, "the registration of the functions", func() error {
		started, err := n.client.Executions().Start(ctx, &apiv1.StartExecutionRequest{Name: "plain", Input: in})
		id = started.GetExecutionId()
		return err
	})
	testwait.Until(n.group.t, "the step of "+id, func() bool { return n.probed.Load() == id })
	return id
}

func (n *namespace) startWorker(eager bool) {
	g := n.group
	cmd, log := exec.Command(g.command[0], g.command[1:]...), testlog.File(g.t, "worker-"+n.name)
	cmd.Env = append(new(fleet.Fleet).Environment(), "PAWL_ADDR="+g.Addr, "PAWL_NAMESPACE="+n.name,
		"LEDGER_BANK="+n.bank.Listener.Addr().String(), "LEDGER_CODE="+n.codeDir, fmt.Sprint("LEDGER_EAGER=", eager))
	cmd.Stdout, cmd.Stderr = log, log
	must(g.t, cmd.Start())
	n.worker = cmd
}

func (n *namespace) killWorker() {
	if n.worker == nil {
		return
	}
	_ = n.worker.Process.Kill() // An error means that the worker has exited, which is reported below.
	if err := n.worker.Wait(); n.worker.ProcessState.Exited() {
		n.group.t.Errorf("the worker of the namespace %s has exited: %v", n.name, err)
	}
	n.worker = nil
}

// deploy atomically replaces the file that describes the code of an order.
func (n *namespace) deploy(order string, d deployment) error {
	path := filepath.Join(n.codeDir, order)
	return errors.Join(os.WriteFile(path+".new", []byte(encode(d)), 0o600), os.Rename(path+".new", path))
}
