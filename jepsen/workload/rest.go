package workload

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"
)

const (
	// restWithin is the timeout of one call. The next attempt uses another node.
	restWithin = time.Second
	doReport   = "report"
)

// rest runs clients and workers that call Conductor's REST API on any node.
var rest = kind{
	name: "rest", about: "start, poll and complete over Conductor's REST API, at any node",
	promise: "Writes that Conductor's API acknowledged are applied",
	documents: []string{
		`{"name":"chaos_rest_step","ownerEmail":"chaos@example.com","retryCount":10,"retryDelaySeconds":0,"timeoutSeconds":0,"responseTimeoutSeconds":3}`,
		`{"name":"chaos_rest","version":1,"ownerEmail":"chaos@example.com","schemaVersion":2,"tasks":[
			{"name":"chaos_rest_step","taskReferenceName":"a","type":"SIMPLE"},{"name":"chaos_rest_step","taskReferenceName":"b","type":"SIMPLE"}]}`,
	},
	clients: 3,
	turn: func(ctx context.Context, c *client) error {
		key := fmt.Sprintf("rest-%d", c.number())
		var id string
		err := c.op(Op{Do: doStart, Value: "chaos_rest"}, func(o *Op) error {
			b, err := c.call(ctx, http.MethodPost, "/api/workflow", map[string]any{"name": "chaos_rest", "idempotencyKey": key, "idempotencyStrategy": "RETURN_EXISTING"})
			id = string(b)
			o.Of = id
			return err
		})
		if err != nil {
			return err
		}
		for {
			if err := c.work(ctx); err != nil {
				return err
			}
			if running, err := c.isRunning(ctx, id); err != nil || !running {
				return err
			}
		}
	},
	judge: func(h *History) Finding {
		var f Finding
		first := h.first()
		for _, o := range h.Ops {
			s := first[o.Of]
			if s == nil || o.Outcome != Done {
				continue
			}
			if o.Do == doStart && s.Status != "COMPLETED" {
				f.broken("execution %s finished as %s, although all its tasks were completed", o.Of, s.Status)
			}
			f.Checked++
		}
		return f
	},
	lie: func(h *History) bool {
		for i := range h.Seen {
			h.Seen[i].Status = "FAILED"
		}
		return len(h.Seen) > 0
	},
}

// work polls once and completes the tasks that it receives.
func (c *client) work(ctx context.Context) error {
	b, err := c.call(ctx, http.MethodGet, "/api/tasks/poll/batch/chaos_rest_step?count=3&timeout=100&workerid=chaos", nil)
	if err != nil {
		return err
	}
	var tasks []struct {
		Task      string `json:"taskId"`
		Execution string `json:"workflowInstanceId"`
	}
	if err := json.Unmarshal(b, &tasks); err != nil {
		return err
	}
	for _, t := range tasks {
		if err := c.op(Op{Do: doReport, Of: t.Execution, Value: t.Task}, func(*Op) error {
			_, err := c.call(ctx, http.MethodPost, "/api/tasks", map[string]any{"workflowInstanceId": t.Execution, "taskId": t.Task, "status": "COMPLETED"})
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

// call tries one node after another until one responds, as a load balancer would.
func (c *client) call(ctx context.Context, method, path string, body any) ([]byte, error) {
	var sent []byte
	if body != nil {
		var err error
		if sent, err = json.Marshal(body); err != nil {
			return nil, err
		}
	}
	for at := c.random.IntN(len(c.run.Addresses)); ; at++ {
		b, again, err := c.send(ctx, method, "http://"+c.run.Addresses[at%len(c.run.Addresses)]+path, sent)
		if !again {
			return b, err
		}
		if err := Pause(ctx, 20*time.Millisecond); err != nil {
			return nil, err
		}
	}
}

// send makes one call. It sets again if the node is unreachable, is overloaded or has no leader.
func (c *client) send(ctx context.Context, method, url string, body []byte) (answer []byte, again bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, restWithin)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, false, err
	}
	req.Header.Set("Content-Type", "application/json")
	res, err := c.run.HTTP.Do(req)
	if err != nil {
		return nil, true, err
	}
	defer res.Body.Close()
	answer, err = io.ReadAll(res.Body)
	switch {
	case err != nil || res.StatusCode >= 500 || res.StatusCode == http.StatusTooManyRequests:
		return nil, true, err
	case res.StatusCode >= 300:
		return nil, false, fmt.Errorf("%s %s: %s: %s", method, url, res.Status, answer)
	}
	return answer, false, nil
}
