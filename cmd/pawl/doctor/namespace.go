package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

const (
	// openQuotaWarning is the percentage of a quota of open executions from which doctor warns.
	openQuotaWarning = 90
	// maxListedNamespaces keeps the advice about other namespaces short.
	maxListedNamespaces = 8
)

// namespace checks the work of one namespace. selected is the name that the node's client sends, or "".
func (r *Report) namespace(ctx context.Context, n *node, selected string) {
	if !r.resolveNamespace(ctx, n, selected) {
		return
	}
	workers := r.workers(ctx, n)
	r.waiting(ctx, n, workers)
	r.namespaceUnawareWorkers(workers)
	r.builds(ctx, n)
	r.policies(ctx, n)
	r.executions(ctx, n)
	r.definitions(ctx, n)
	r.jobGrants(ctx, n)
	r.namespaces(ctx, n)
}

// resolveNamespace sets r.Namespace. It returns false, and adds a finding, if the node does not confirm the selected
// namespace. An older node would otherwise report the work of the default one.
func (r *Report) resolveNamespace(ctx context.Context, n *node, selected string) bool {
	who, err := whoAmI(ctx, n)
	switch {
	case selected == "" || selected == fsm.DefaultNamespaceName || selected == who.GetNamespace():
		if who.GetNamespace() != fsm.DefaultNamespaceName {
			r.Namespace = who.GetNamespace()
		}
		return true
	case err == nil || errors.Is(err, errors.ErrUnsupported):
		r.add(Broken, "", "the cluster does not support namespaces, so namespace "+selected+" was not checked", "upgrade every node: docs/upgrades.md")
	case errors.Is(err, pawl.ErrNoNamespace):
		r.add(Broken, "", "namespace "+selected+" does not exist", "check the name with `pawl namespace list`")
	default:
		r.addUnchecked(n, "namespace "+selected, err, "pawl namespace list")
	}
	return false
}

func whoAmI(ctx context.Context, n *node) (*apiv1.WhoAmIResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return apistub.NewAccessServiceClient(n.client, url(n.addr)).WhoAmI(ctx, &apiv1.WhoAmIRequest{})
}

// namespaceOnly returns the report for a caller that uses a namespace other than the default one, and lacks
// cluster.read. It returns nil for any other caller.
func namespaceOnly(ctx context.Context, nodes []*node, selected string) *Report {
	i := slices.IndexFunc(nodes, func(n *node) bool { return n.restricted != nil && n.refused.status == http.StatusForbidden })
	if i < 0 {
		return nil
	}
	n, r := &node{addr: nodes[i].addr, client: nodes[i].client, status: nodes[i].restricted}, &Report{}
	if who, err := whoAmI(ctx, n); err != nil && selected == "" || who.GetNamespace() == fsm.DefaultNamespaceName {
		return nil
	}
	r.namespace(ctx, n, selected)
	if r.Of = "a cluster"; r.Namespace != "" {
		r.Of = "namespace " + r.Namespace
	}
	if n.status.LeaderId == "" {
		r.add(Broken, "", "there is no leader, so writes fail", "contact the cluster's operator")
	}
	r.Advice = append(r.Advice, Finding{Level: Advice, What: "the nodes were not checked, because you lack the permission cluster.read",
		Fix: "to check them, use a token with the role monitor in the namespace default"})
	r.sort()
	return r
}

// namespaces reports a quota that is nearly used, and names the namespaces that were not checked.
func (r *Report) namespaces(ctx context.Context, n *node) {
	if n.status.LeaderId == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	res, err := apistub.NewNamespaceServiceClient(n.client, url(n.addr)).List(ctx, &apiv1.ListNamespacesRequest{})
	if err != nil && connect.CodeOf(err) != connect.CodeUnimplemented {
		r.addUnchecked(n, "quota", err, "pawl namespace list")
	}
	own := cmp.Or(r.Namespace, fsm.DefaultNamespaceName)
	var others []string
	for _, x := range res.GetNamespaces() {
		if x.Name == own {
			r.openQuota(x)
		} else {
			others = append(others, x.Name)
		}
	}
	if len(others) == 0 {
		return
	}
	if more := len(others) - maxListedNamespaces; more > 0 {
		others = append(others[:maxListedNamespaces], fmt.Sprintf("and %d more", more))
	}
	r.Advice = append(r.Advice, Finding{Level: Advice, What: "only the namespace " + own + " was checked; the cluster also has " + strings.Join(others, ", "),
		Fix: "check each of them, as in `pawl --namespace " + others[0] + " doctor`"})
}

func (r *Report) openQuota(x *apiv1.Namespace) {
	what := fmt.Sprintf("namespace %s has %s, and its quota is %d", x.Name, count(int(x.OpenExecutions), "open execution"), x.MaxOpen)
	fix := "add workers, end executions that are stuck, or raise the quota with `pawl namespace update " + x.Name + " --max-open N`"
	switch {
	case x.MaxOpen == 0:
	case x.OpenExecutions >= x.MaxOpen:
		r.add(Broken, "", what+", so new starts are refused", fix)
	case 100*x.OpenExecutions/x.MaxOpen >= openQuotaWarning:
		r.add(Warning, "", what+"; at the quota, new starts are refused", fix)
	}
}
