package judge

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1client"
)

// Seen is an execution as one node reports it.
type Seen struct {
	Node      string `json:"node"` // the node's address
	Execution string `json:"execution"`
	// Missing is the reason why the node cannot return the execution. If it is set, the fields below are empty.
	Missing string     `json:"missing,omitempty"`
	Status  string     `json:"status,omitempty"`
	Ended   int64      `json:"ended,omitempty"` // Unix milliseconds
	Output  string     `json:"output,omitempty"`
	Tasks   []SeenTask `json:"tasks,omitempty"`
}

// SeenTask is a task of a Seen execution. Times are cluster time, in Unix milliseconds.
type SeenTask struct {
	ID        string `json:"id"`
	Ref       string `json:"ref"`
	Type      string `json:"type"`
	Status    string `json:"status"`
	DoneLease uint64 `json:"done_lease,omitempty"`
	// Polls counts the task's leases. If there are several, Started is the time of the first.
	Polls     uint32 `json:"polls,omitempty"`
	Scheduled int64  `json:"scheduled,omitempty"`
	Started   int64  `json:"started,omitempty"`
	Ended     int64  `json:"ended,omitempty"`
}

// completed is the status of successful executions and tasks.
const completed = "COMPLETED"

// Over reports whether the execution has finished.
func (s *Seen) Over() bool {
	return s.Status != "" && s.Status != apiv1.Execution_RUNNING.String() && s.Status != apiv1.Execution_PAUSED.String()
}

func (s *Seen) task(id string) (SeenTask, bool) {
	i := slices.IndexFunc(s.Tasks, func(t SeenTask) bool { return t.ID == id })
	if i < 0 {
		return SeenTask{}, false
	}
	return s.Tasks[i], true
}

// backWithin is how long a node may take to catch up. After that, an execution that it cannot return is missing.
const backWithin = 30 * time.Second

// Read reads executions from each node directly, without following the leader. The position must be a cluster
// position after the last acknowledgement.
func Read(ctx context.Context, client *http.Client, nodes []string, position string, executions []string) []Seen {
	seen := make([][]Seen, len(nodes))
	var reading sync.WaitGroup
	for i, node := range nodes {
		reading.Go(func() { seen[i] = readNode(ctx, client, node, position, executions) })
	}
	reading.Wait()
	return slices.Concat(seen...)
}

func readNode(ctx context.Context, client *http.Client, node, position string, executions []string) []Seen {
	c := apistub.NewExecutionServiceClient(client, "http://"+node)
	out := make([]Seen, 0, len(executions))
	late := time.Now().Add(backWithin)
	for _, id := range executions {
		s := Seen{Node: node, Execution: id}
		err := s.read(ctx, c, position)
		for err != nil && connect.CodeOf(err) != connect.CodeNotFound && time.Now().Before(late) && ctx.Err() == nil {
			time.Sleep(100 * time.Millisecond) // the node is recovering
			s = Seen{Node: node, Execution: id}
			err = s.read(ctx, c, position)
		}
		if err != nil {
			s = Seen{Node: node, Execution: id, Missing: err.Error()}
		}
		out = append(out, s)
	}
	return out
}

func (s *Seen) read(ctx context.Context, c apiv1client.ExecutionServiceClient, position string) error {
	req := &apiv1.GetExecutionRequest{ExecutionId: s.Execution, Tasks: true, Read: &apiv1.Read{AtLeast: position}}
	for {
		res, err := c.Get(ctx, req)
		if err != nil {
			return err
		}
		e := res.Execution
		s.Status, s.Output = e.Status.String(), e.Output
		if e.Ended != nil {
			s.Ended = e.Ended.AsTime().UnixMilli()
		}
		for _, t := range res.Tasks {
			seen := SeenTask{ID: t.Id, Ref: t.Ref, Type: t.Type, Status: t.Status.String(), DoneLease: t.DoneLease, Polls: t.Polls}
			if t.Scheduled != nil {
				seen.Scheduled = t.Scheduled.AsTime().UnixMilli()
			}
			if t.Started != nil {
				seen.Started = t.Started.AsTime().UnixMilli()
			}
			if t.Ended != nil {
				seen.Ended = t.Ended.AsTime().UnixMilli()
			}
			s.Tasks = append(s.Tasks, seen)
		}
		if res.NextSerial == 0 {
			return nil
		}
		req.FirstSerial = res.NextSerial
	}
}
