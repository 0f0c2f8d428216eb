package chaos

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/pawlhq/pawl/jepsen/workload"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// twinNamespace is the namespace of Run.Twin.
const twinNamespace = "twin"

// TwinKinds returns the workloads that can also run in a second namespace. The others change or check the whole cluster.
func TwinKinds(kinds []string) []string {
	return slices.DeleteFunc(slices.Clone(kinds), func(name string) bool {
		return name == workload.AccessKind || name == workload.PressureKind || name == workload.HistoryKind
	})
}

// createTwin creates the namespace of Run.Twin, and selects it in the twin's clients.
func (r *Run) createTwin(ctx context.Context) error {
	admin, err := pawl.Dial(ctx, r.admin.Options...)
	if err != nil {
		return err
	}
	defer admin.Close()
	if _, err := admin.Namespaces().Create(ctx, &apiv1.CreateNamespaceRequest{Name: twinNamespace, AllowAddresses: []string{"127.0.0.0/8"}}); err != nil {
		return fmt.Errorf("create the namespace %s: %w", twinNamespace, err)
	}
	r.Twin.Options = append(slices.Clip(r.admin.Options), pawl.WithNamespace(twinNamespace))
	r.Twin.HTTP = &http.Client{Transport: twinTransport{r.admin.HTTP}}
	return nil
}

// twinTransport sends every request to the twin namespace.
type twinTransport struct{ client *http.Client }

// RoundTrip implements http.RoundTripper.
func (t twinTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Pawl-Namespace", twinNamespace)
	return t.client.Do(r)
}

// twinFindings checks the history of the twin namespace, and that it has no execution of the default namespace.
func (e *Evidence) twinFindings() ([]workload.Finding, error) {
	found, err := e.Twin.Judge(TwinKinds(e.Workloads), nil)
	if err != nil {
		return nil, err
	}
	found = append(found, e.waits(e.Twin))
	for i := range found {
		found[i].Promise += " (namespace " + twinNamespace + ")"
	}
	separate := workload.Finding{Workload: "all", Promise: "Equal names and keys in two namespaces never share an execution", Checked: len(e.Twin.Seen)}
	separate.Broken = sharedExecutions(e.History, e.Twin)
	separate.Sharp = len(sharedExecutions(e.Twin, e.Twin)) > 0
	return append(found, separate), nil
}

// maxShared limits the violations that sharedExecutions reports.
const maxShared = 20

func sharedExecutions(a, b *workload.History) []string {
	shared, inA := []string{}, map[string]bool{}
	for _, s := range a.Seen {
		inA[s.Execution] = true
	}
	for _, s := range b.Seen {
		if inA[s.Execution] && len(shared) < maxShared {
			shared, inA[s.Execution] = append(shared, "starts in both namespaces returned "+s.Execution), false
		}
	}
	return shared
}
