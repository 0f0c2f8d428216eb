package sdktest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// kafka runs a broker with some topics and gives a client of it.
func kafka(t *testing.T, topics ...string) (servers string, c *kgo.Client) {
	t.Helper()
	k, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, topics...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(k.Close)
	servers = k.ListenAddrs()[0]
	if c, err = kgo.NewClient(kgo.SeedBrokers(servers), kgo.ConsumeTopics(topics[0])); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return servers, c
}

// next gives the next records, and fails when none come in the time of a busy machine.
func next(t *testing.T, c *kgo.Client) []*kgo.Record {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	f := c.PollFetches(ctx)
	if err := f.Err(); err != nil {
		t.Fatalf("no record comes: %v", err)
	}
	return f.Records()
}

// TestMessagesActOnceAndEventsArriveWhenTheLeaderIsKilled sends orders in by one topic and
// has an execution answer each by another.
func TestMessagesActOnceAndEventsArriveWhenTheLeaderIsKilled(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	const each = 20
	servers, k := kafka(t, "answers", "orders")
	c := sdktest.Start(t, 3, taskType("tell", 5, 0, 0), document(values{"name": "answer", "version": 1, "tasks": []values{
		{"name": "tell", "taskReferenceName": "tell", "type": "EVENT", "sink": "kafka:shop:answers", "inputParameters": values{"order": "${workflow.input.order}"}}}}))
	if _, err := c.Client.Integrations().Put(t.Context(), &apiv1.PutIntegrationRequest{
		Source: fmt.Sprintf(`{"name":"shop","type":"kafka","configuration":{"bootstrapServers":%q}}`, servers)}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Client.Events().PutHandler(t.Context(), &apiv1.PutHandlerRequest{Source: `{"name":"h","event":"kafka:shop:orders","active":true,
		"actions":[{"action":"start_workflow","start_workflow":{"name":"answer","input":{"order":"${order}"}}}]}`}); err != nil {
		t.Fatal(err)
	}
	send := func(from int) {
		for i := range each {
			r := &kgo.Record{Topic: "orders", Value: fmt.Appendf(nil, `{"order":%d}`, from+i)}
			if err := k.ProduceSync(t.Context(), r).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	answered := map[string]string{} // order by the id of its answer
	collect := func(n int) {
		for len(answered) < n {
			for _, r := range next(t, k) {
				var said struct{ Order int }
				if err := json.Unmarshal(r.Value, &said); err != nil {
					t.Fatal(err)
				}
				for _, h := range r.Headers {
					if h.Key == "Pawl-Id" {
						answered[string(h.Value)] = fmt.Sprint(said.Order)
					}
				}
			}
		}
	}
	send(0)
	collect(1)
	c.Kill(c.Leader())
	send(each)
	c.Advance(time.Minute) // beyond the leases of the dead
	collect(2 * each)
	orders := map[string]bool{}
	for _, o := range answered {
		orders[o] = true
	}
	list, err := c.Client.Executions().List(t.Context(), &apiv1.ListExecutionsRequest{Definition: "answer", Limit: 100})
	if err != nil || len(orders) != 2*each || len(answered) != 2*each || len(list.Executions) != 2*each {
		t.Errorf("%d orders, %d answers, %d executions, %v; want %d of each", len(orders), len(answered), len(list.GetExecutions()), err, 2*each)
	}
}

// TestExamplesOfPagesOnBrokersRun registers the documents of the pages and starts what
// they define.
func TestExamplesOfPagesOnBrokersRun(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	c := sdktest.Start(t, 1)
	for page, topic := range map[string]string{"event": "shipped", "kafka-publish": "audit"} {
		servers, k := kafka(t, topic)
		text, err := os.ReadFile("../../docs/tasks/" + page + ".md")
		if err != nil {
			t.Fatal(err)
		}
		parts := strings.Split(strings.ReplaceAll(string(text), "127.0.0.1:9092", servers), "\n```json ")
		for _, part := range parts[1:] {
			name, rest, _ := strings.Cut(part, "\n")
			source, _, _ := strings.Cut(rest, "\n```")
			if strings.Contains(source, `"configuration"`) {
				_, err = c.Client.Integrations().Put(t.Context(), &apiv1.PutIntegrationRequest{Source: source})
			} else if err = c.Client.Apply(t.Context(), []byte(source)); err == nil {
				err = ends(t, start(t, c, strings.TrimSuffix(name, ".json")))
			}
			if err != nil {
				t.Errorf("%s of the page on %s: %v", name, page, err)
			}
		}
		if got := next(t, k); len(got) != 1 || len(got[0].Value) == 0 {
			t.Errorf("%s: got %d records", page, len(got))
		}
	}
}
