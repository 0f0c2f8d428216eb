package tracing

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
)

const (
	kills   = 6
	callers = 16
	// maxUnconfirmedSpans is the documented number of spans that one failover can repeat.
	maxUnconfirmedSpans = 2048
	// executionsPerKill is the progress that the test waits for after each failover.
	executionsPerKill = 40
)

// killProxy forwards exports to the receiver. It kills a victim after the receiver has accepted a batch, but before
// the sender sees the response, so the next leader must send that batch again.
func killProxy(c *cluster, victims <-chan *fleet.Node) (address string) {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.receiver.http})
	proxy.ErrorLog = log.New(io.Discard, "", 0)
	proxy.ModifyResponse = func(*http.Response) error {
		select {
		case n := <-victims:
			n.Kill()
		default:
		}
		return nil
	}
	server := httptest.NewServer(proxy)
	c.t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func TestFailoversUnderLoadLoseNoSpan(t *testing.T) {
	c := newCluster(t, 3)
	must(t, c.Secure())
	victims := make(chan *fleet.Node, 1)
	c.start("http/protobuf", killProxy(c, victims))
	c.applySteps()
	c.apply(`{"name": "load", "version": 1, "tasks": [%s, %s]}`, step("go_work", "first"), childOfSteps)
	for _, prefix := range prefixes {
		c.apply(`{"name": "%s_work", "retryCount": 10, "retryDelaySeconds": 0, "responseTimeoutSeconds": 3}`, prefix)
	}
	workers := c.programs("work")
	names := []string{"load", "load"}
	for _, prefix := range prefixes {
		c.awaitFunctions(prefix)
		names = append(names, prefix+"_child")
	}

	var completed atomic.Int64
	var stopping atomic.Bool
	var load sync.WaitGroup
	stopLoad := func() {
		stopping.Store(true)
		load.Wait()
	}
	defer stopLoad()
	for i := range callers {
		load.Go(func() {
			for !stopping.Load() {
				e, err := definition(names[i%len(names)]).Start(c.ctx, c.client, empty{})
				if err == nil {
					_, err = e.Wait(c.ctx)
				}
				if err != nil {
					t.Error(err)
					return
				}
				completed.Add(1)
			}
		})
	}
	for round := range kills {
		target := completed.Load() + executionsPerKill
		testwait.Until(c.t, "more completed executions", func() bool { return completed.Load() >= target })
		c.killLeader(victims, round%2 == 0)
	}
	stopLoad()
	stop(workers...)

	x, executions := c.awaitTraces()
	if all := c.list("workflowType != probe"); len(executions) < len(all) || len(all) < int(completed.Load()) {
		t.Errorf("got %d traces for %d executions, of which the callers started %d", len(executions), len(all), completed.Load())
	}
	if x.copies == 0 || x.copies > kills*maxUnconfirmedSpans {
		t.Errorf("got %d copies after %d failovers, want from 1 to %d for each", x.copies, kills, maxUnconfirmedSpans)
	}
	t.Logf("%d executions, %d spans, %d copies after %d failovers", len(executions), len(x.spans), x.copies, kills)
}

// killLeader kills the leader, either at once or during an export, and starts it again.
func (c *cluster) killLeader(victims chan<- *fleet.Node, duringExport bool) {
	leader, err := c.Leader(c.ctx)
	must(c.t, err)
	if duringExport {
		victims <- leader
		_, err = leader.Ended(c.ctx)
		must(c.t, err)
	} else {
		leader.Kill()
	}
	_, err = c.Leader(c.ctx)
	must(c.t, err)
	must(c.t, c.Start(c.ctx, leader))
}
