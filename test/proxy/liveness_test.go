package proxy

import (
	"context"
	"fmt"
	"net/http/httptest"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing"

	"github.com/pawlhq/pawl/internal/platform"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/nemesis"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/test/nginxtest"
)

const (
	// heldEntry and heldDurableEntry block their steps in the ledger until the test releases heldPhase.
	heldPhase        = "held"
	heldEntry        = heldPhase + "/debit"
	heldDurableEntry = heldPhase + "/durable/debit"
)

// The upload takes at least 20 s, which is twice the duration of a lease.
func TestLargeResultsOverANarrowLinkRunOnce(t *testing.T) {
	const pages, bytesPerSecond = 64, 50_000_000 / 8
	inEachLanguage(t, func(t *testing.T, language string) {
		f := newSecureNode(t)
		s := startScenario(t, f, language)
		network := nemesis.New()
		t.Cleanup(network.Close)
		link, err := network.Wire("worker", "node", f.Nodes[0].Client)
		check(t, err)
		network.Set("worker", "node", nemesis.Fault{Rate: bytesPerSecond})
		network.Set("node", "worker", nemesis.Fault{Rate: bytesPerSecond})
		s.startWorker("busy", link, f.CAFile())

		payment, durablePayment := s.startHeldPayments()
		batches := []*pawl.Execution[any]{s.start("batch", batchInput{0, pages / 2}), s.start("durable_batch", batchInput{pages / 2, pages / 2})}
		for _, batch := range batches {
			testwait.Until(t, "the end of the batch", func() bool {
				s.expectNoRetry(payment)
				s.expectNoRetry(durablePayment)
				res, err := s.client.Executions().Get(t.Context(), &apiv1.GetExecutionRequest{ExecutionId: batch.ID})
				check(t, err)
				return res.Execution.Ended != nil
			})
			if got := s.wait(batch); got != float64(pages/2*pageSize) {
				t.Errorf("the batch received %v bytes, want %d", got, pages/2*pageSize)
			}
			s.expectNoRetry(batch)
		}
		close(s.ledger.injected[heldPhase])
		s.wait(payment)
		s.wait(durablePayment)

		s.expectOneRun(heldEntry, "busy")
		s.expectOneRun(heldDurableEntry, "busy")
		for page := range pages {
			s.expectOneRun(fmt.Sprint("pages/", page), "busy")
		}
		if network.Struck("worker") == 0 {
			t.Error("the worker bypassed the narrow link")
		}
	})
}

// nginx answers the node's HTTP/2 pings, so the connection of the frozen worker stays open.
func TestFrozenWorkerBehindNginxGetsNoWorkUntilItResumes(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, language string) {
		f := newSecureNode(t)
		proxy := nginxtest.Start(t, *nginxBinary, f)
		s := startScenario(t, f, language)
		frozen := s.startWorker("frozen", proxy.Address, proxy.CAFile)
		interrupted, parked := s.startHeldPayments()
		check(t, frozen.Signal(platform.Freeze))
		testwait.Until(t, "the loss of the worker", func() bool { return slices.ContainsFunc(s.firstTasks(interrupted), retriedOrTimedOut) })
		testwait.Until(t, "the parked call of the forward-only payment", func() bool {
			info, err := parked.Info(t.Context())
			check(t, err)
			return info.ParkedCalls == 1
		})

		// Until the second worker connects, only the frozen worker could receive these executions.
		var payments []*pawl.Execution[any]
		for i := range 8 {
			function := []string{"payment", "durable_payment"}[i%2]
			payments = append(payments, s.start(function, paymentInput{fmt.Sprint("queued/", i)}))
		}
		healthy := s.startWorker("healthy", proxy.Address, proxy.CAFile)
		for i, payment := range payments {
			s.wait(payment)
			s.expectNoRetry(payment)
			s.expectOneRun(fmt.Sprint("queued/", i), "healthy")
		}

		check(t, healthy.Signal(syscall.SIGTERM))
		testwait.Until(t, "the exit of the second worker", func() bool { return healthy.Signal(syscall.Signal(0)) != nil })
		resumed := s.start("payment", paymentInput{"resumed"})
		check(t, frozen.Signal(platform.Thaw))
		s.wait(resumed)
		s.expectOneRun("resumed", "frozen")
		s.expectOneRun(heldEntry, "frozen")
		s.expectOneRun(heldDurableEntry, "frozen")
	})
}

// inEachLanguage runs all subtests at once, regardless of -parallel, because they mostly wait.
func inEachLanguage(t *testing.T, test func(t *testing.T, language string)) {
	if *pawlBinary == "" {
		t.Skip("run by make proxy-test or make upload-test")
	}
	var all sync.WaitGroup
	for _, language := range languages {
		all.Go(func() { t.Run(language, func(t *testing.T) { test(t, language) }) })
	}
	all.Wait()
}

// scenario is one node with workers in one language.
type scenario struct {
	t           *testing.T
	client      *pawl.Client // connects to the node directly
	ledger      *ledger
	command     []string
	environment []string
}

func startScenario(t *testing.T, f *fleet.Fleet, language string) *scenario {
	check(t, f.Start(t.Context()))
	account, err := f.NewAccount(t.Context(), "worker", "worker")
	check(t, err)
	s := &scenario{t: t, ledger: newLedger(heldPhase), command: workerCommands[language]}
	s.client, err = pawl.Dial(t.Context(), f.ClientOptions()...)
	check(t, err)
	t.Cleanup(s.client.Close)
	site := httptest.NewServer(s.ledger)
	t.Cleanup(site.Close)
	s.environment = append(account.Environment(), "PAWL_DISCOVERY=false", "LEDGER="+site.Listener.Addr().String())
	return s
}

func (s *scenario) startWorker(name, address, caFile string) *os.Process {
	environment := append(slices.Clip(s.environment), "WORKER="+name, "PAWL_ADDR=https://"+address, "PAWL_CA_FILE="+caFile)
	return startProcess(s.t, s.ledger, environment, s.command[0], s.command[1:]...)
}

// start starts a function after a worker has registered it.
func (s *scenario) start(function string, input any) *pawl.Execution[any] {
	s.t.Helper()
	testwait.NoError(s.t, "the registration of "+function, func() error {
		_, err := s.client.Definitions().Get(s.t.Context(), &apiv1.GetDefinitionRequest{Name: function})
		return err
	})
	e, err := pawl.Definition[any, any]{Name: function}.Start(s.t.Context(), s.client, input)
	check(s.t, err)
	expectRules(s.t, function, e)
	return e
}

// startHeldPayments starts a payment under each rule set, and waits until both steps are running.
func (s *scenario) startHeldPayments() (classic, forwardOnly *pawl.Execution[any]) {
	s.t.Helper()
	classic, forwardOnly = s.start("payment", paymentInput{heldEntry}), s.start("durable_payment", paymentInput{heldDurableEntry})
	s.ledger.await(s.t, heldEntry)
	s.ledger.await(s.t, heldDurableEntry)
	return classic, forwardOnly
}

// wait returns the result of a function, which must complete.
func (s *scenario) wait(e *pawl.Execution[any]) any {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), testwait.Timeout)
	defer cancel()
	output, err := pawl.Definition[any, struct{ Result any }]{}.Execution(s.client, e.ID).Wait(ctx)
	check(s.t, err)
	return output.Result
}

// firstTasks returns the first attempts of the function and of its first step. All tasks of a batch would have 64 MB.
func (s *scenario) firstTasks(e *pawl.Execution[any]) []*apiv1.Task {
	s.t.Helper()
	res, err := s.client.Executions().Get(s.t.Context(), &apiv1.GetExecutionRequest{ExecutionId: e.ID, Tasks: true, TaskLimit: 2})
	check(s.t, err)
	return res.Tasks
}

func retriedOrTimedOut(task *apiv1.Task) bool {
	return task.Retry > 0 || task.Status == apiv1.Task_TIMED_OUT
}

func (s *scenario) expectNoRetry(e *pawl.Execution[any]) {
	s.t.Helper()
	for _, task := range s.firstTasks(e) {
		if retriedOrTimedOut(task) {
			s.t.Fatalf("attempt %d of %s is %s (%s), want one attempt without a timeout", task.Retry+1, task.Ref, task.Status, task.Reason)
		}
	}
}

func (s *scenario) expectOneRun(entry, worker string) {
	s.t.Helper()
	if got := s.ledger.await(s.t, entry); !slices.Equal(got, []string{worker}) {
		s.t.Errorf("the step for %s ran on the workers %q, want one run on %q", entry, got, worker)
	}
}
