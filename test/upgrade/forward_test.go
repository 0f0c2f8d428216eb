package upgrade

import (
	"context"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// releasedSDK marks the executions that the released SDKs finish after the upgrade.
const releasedSDK = "released"

// openOrders runs the orders of a ForwardWork on worker processes, one for each language and namespace.
type openOrders struct {
	*ForwardWork
	fleet   *fleet.Fleet
	workers map[string]*process
}

// newOrders returns an order for each combination of namespace, language, scenario and finishing SDK.
func newOrders(languages []string, sdks ...string) (orders []*forwardOrder) {
	for _, namespace := range namespaces {
		for _, language := range languages {
			for scenario := range forwardScenarios {
				for _, sdk := range sdks {
					orders = append(orders, &forwardOrder{Namespace: namespace, Language: language, Scenario: scenario, SDK: sdk})
				}
			}
		}
	}
	return orders
}

// startOrders creates the second namespace, starts the orders on released workers, and returns when all are waiting.
func startOrders(t *testing.T, ctx context.Context, f *fleet.Fleet, old program, orders []*forwardOrder) *openOrders {
	w := &openOrders{ForwardWork: &ForwardWork{Keys: map[string]string{}, Orders: orders}, fleet: f}
	w.connect(t, ctx, f)
	_, err := w.clients[namespaces[0]].Namespaces().Create(ctx, &apiv1.CreateNamespaceRequest{Name: namespaces[1]})
	must(t, err)
	w.startWorkers(t, old)
	for _, o := range w.Orders {
		c, s := w.clients[o.Namespace], forwardScenarios[o.Scenario]
		awaitRegistration(t, ctx, c, o.Language+"_"+s.function)
		e, err := o.start(ctx, c)
		must(t, err)
		o.ID = e.ID
		if s.failing != "reserve" && s.failing != "charge" {
			testwait.Until(t, o.String()+" to wait for its signal", func() bool {
				res, err := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: o.ID, Tasks: true})
				must(t, err)
				return slices.ContainsFunc(res.Tasks, func(task *apiv1.Task) bool { return task.Ref == "packed" })
			})
		}
		if s.prepare != nil {
			must(t, s.prepare(ctx, c, e))
		}
	}
	w.checkWaiting(t, ctx, w.Orders)
	return w
}

// finish ends half of the orders with the released SDKs, and then the others with the current SDKs.
func (w *openOrders) finish(t *testing.T, ctx context.Context, now program) {
	w.finishOrders(t, ctx, releasedSDK)
	w.stopWorkers(t)
	w.finishWithCurrentSDKs(t, ctx, now)
}

func (w *openOrders) finishWithCurrentSDKs(t *testing.T, ctx context.Context, now program) {
	w.startWorkers(t, now)
	w.finishOrders(t, ctx, currentSDK)
	w.stopWorkers(t)
}

func (w *openOrders) startWorkers(t *testing.T, p program) {
	w.workers = map[string]*process{}
	for _, o := range w.Orders {
		if name := o.Language + " worker in " + o.Namespace; w.workers[name] == nil {
			environment := append(workerEnvironment(w.fleet), "PAWL_NAMESPACE="+o.Namespace)
			w.workers[name] = start(t, name, environment, p.forwardWorker(o.Language), w.provider+"/"+o.Namespace)
		}
	}
}

func (w *openOrders) stopWorkers(t *testing.T) {
	for _, worker := range w.workers {
		worker.end(t)
	}
}
