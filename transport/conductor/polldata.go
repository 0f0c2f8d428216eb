package conductor

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// PollData says when a worker last asked for tasks of a queue.
type PollData struct {
	QueueName    string `json:"queueName"`
	Domain       string `json:"domain,omitempty"`
	WorkerID     string `json:"workerId"`
	LastPollTime int64  `json:"lastPollTime"`
}

// NodePoll is a PollData as one node reports it to another.
type NodePoll struct {
	PollData
	Namespace fsm.Namespace `json:"namespace,omitempty"`
}

func pollDataRoutes() []route {
	local := flag("local", false) // what this node alone knows, for the others
	return []route{
		{method: "GET", path: "/tasks/queue/polldata", about: "List the last poll times of workers for a task type", query: []param{needed("taskType"), local},
			does: does((*API).pollData), tells: []PollData{}},
		{method: "GET", path: "/tasks/queue/polldata/all", about: "List the last poll times of workers", query: []param{local},
			does: does((*API).pollData), tells: []PollData{}},
	}
}

// askTime bounds how long other nodes are waited for: one that is down has no workers.
const askTime = time.Second

// pollData joins what the nodes remember. Polls are no changes, so none is in the state.
func (a *API) pollData(c *call) (any, error) {
	polls := a.Polls()
	if !c.flag("local") && a.deps.PeerPolls != nil {
		polls = append(polls, a.polledElsewhere(c.ctx)...)
	}
	var all []PollData
	for _, p := range polls {
		if p.Namespace == a.namespaceOf(c) {
			all = append(all, p.PollData)
		}
	}
	if name := c.texts["taskType"]; name != "" {
		all = slices.DeleteFunc(all, func(d PollData) bool { return d.QueueName != name })
	}
	slices.SortFunc(all, func(a, b PollData) int {
		return cmp.Or(cmp.Compare(a.QueueName, b.QueueName), cmp.Compare(a.Domain, b.Domain), cmp.Compare(a.WorkerID, b.WorkerID),
			cmp.Compare(b.LastPollTime, a.LastPollTime))
	})
	return listed(slices.CompactFunc(all, func(a, b PollData) bool { // the latest of each worker
		return a.QueueName == b.QueueName && a.Domain == b.Domain && a.WorkerID == b.WorkerID
	})), nil
}

func (a *API) namespaceOf(c *call) fsm.Namespace {
	if a.deps.Namespace == nil {
		return fsm.DefaultNamespace
	}
	return a.deps.Namespace(c.ctx)
}

// Polls returns the recent polls of this node in all namespaces.
func (a *API) Polls() []NodePoll { return a.polled.list() }

// polledElsewhere asks the other nodes concurrently. A node of an older release answers only on its client
// port. It has neither TLS nor tokens, so that request carries no credential.
func (a *API) polledElsewhere(ctx context.Context) []NodePoll {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	var mu sync.Mutex
	var asked sync.WaitGroup
	all, addresses := a.deps.PeerPolls(ctx)
	for _, address := range addresses {
		asked.Go(func() {
			found, err := askPolled(ctx, address, a.deps.ClusterID())
			if err != nil {
				a.deps.Log.Debug("failed to get poll data from another node", "address", address, "err", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			all = append(all, found...)
		})
	}
	asked.Wait()
	return all
}

func askPolled(ctx context.Context, address, cluster string) (found []NodePoll, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/api/tasks/queue/polldata/all?local=true", nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Pawl-Cluster", cluster) // another cluster at that address refuses
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	return found, json.NewDecoder(io.LimitReader(resp.Body, maxBody)).Decode(&found)
}

const (
	// maxPolled bounds the workers that a node remembers the polls of.
	maxPolled = 10_000
	// keepPolled is how long it does so at least.
	keepPolled = 10 * time.Minute
)

// polled remembers who asked this node for tasks.
type polled struct {
	mu sync.Mutex
	by map[poller]time.Time
}

type poller struct {
	queue  fsm.Queue // scoped
	worker string
}

// note remembers a poll. While there is no room, those that have not polled for long go.
func (p *polled) note(queue fsm.Queue, worker string, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.by == nil {
		p.by = map[poller]time.Time{}
	}
	key := poller{queue, worker}
	if _, known := p.by[key]; !known && len(p.by) >= maxPolled {
		for old, at := range p.by {
			if now.Sub(at) > keepPolled {
				delete(p.by, old)
			}
		}
		if len(p.by) >= maxPolled {
			return
		}
	}
	p.by[key] = now
}

// list gives what this node remembers.
func (p *polled) list() []NodePoll {
	p.mu.Lock()
	defer p.mu.Unlock()
	var all []NodePoll
	for key, at := range p.by {
		namespace, queue := fsm.Unscope(string(key.queue))
		domain, name, ok := strings.Cut(queue, ":")
		if !ok {
			domain, name = "", queue
		}
		all = append(all, NodePoll{PollData{QueueName: name, Domain: domain, WorkerID: key.worker, LastPollTime: at.UnixMilli()}, namespace})
	}
	return all
}
