//go:build unix

package ledger_test

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// ticket is the payload of a request or a callback.
type ticket struct {
	receipt int
	// bad is set if the payload of a request does not fit its type.
	bad bool
	// execution is the id of a request.
	execution string
	// link is the message that brought the URL of a callback.
	link request
	// posts counts the POSTs of a callback that the cluster has not definitely refused.
	posts int
}

var badTicket = object{"receipt": "none"}

func (r *run) newTicket() *ticket {
	t := &ticket{receipt: len(r.tickets) + 1}
	r.tickets = append(r.tickets, t)
	return t
}

func (r *run) sendsBadTickets() bool { return r.seed%2 == 1 }

// answerWaits sends a request for each new wait of an execution. While a callback is open, it posts to all URLs of the
// execution, because a retry or a restore can reopen a callback whose URL was used before.
func (r *run) answerWaits(ctx context.Context, x *apiv1.GetExecutionResponse) {
	open := func(kind string) bool {
		return slices.ContainsFunc(x.Tasks, func(t *apiv1.Task) bool { return t.Kind == kind && t.Ended == nil })
	}
	for _, t := range x.Tasks { // A finished wait also counts, because it may have taken the request for an open wait.
		if t.Kind == "$receive" && open(t.Kind) && !r.handled[t.Id] {
			r.handled[t.Id] = true
			r.reach(ctx, "request")
			if r.sendsBadTickets() {
				r.ask(ctx, x.Execution, true)
			}
			r.ask(ctx, x.Execution, false)
		}
	}
	for _, t := range r.tickets {
		if t.link.Execution == x.Execution.Id && open("$callback") {
			r.callBack(ctx, t)
		}
	}
}

func (r *run) ask(ctx context.Context, target *apiv1.Execution, bad bool) {
	t, payload := r.newTicket(), badTicket
	if t.bad = bad; !bad {
		payload = object{"receipt": t.receipt}
	}
	t.execution = r.startCall(ctx, target.Definition+".ask", object{"id": target.Id, "payload": payload})
	r.watch(t.execution)
}

func (r *run) startCall(ctx context.Context, name string, input object) string {
	started, err := r.round.client.Executions().Start(ctx, &apiv1.StartExecutionRequest{Name: name, Input: encode(input)})
	r.fail(err)
	r.logf("started %s %s as %s", name, encode(input), started.GetExecutionId())
	return started.GetExecutionId()
}

func (r *run) receiveLink(ctx context.Context, q request, n *node) {
	t := r.newTicket()
	if t.link = q; n.Kind == "early" {
		r.callBack(ctx, t)
	}
}

// callBack posts a ticket to its URL. It releases r.mu while it waits for a response.
func (r *run) callBack(ctx context.Context, t *ticket) {
	posted := func(other *ticket) bool { return other.link.Item == t.link.Item && other.posts > 0 }
	if r.sendsBadTickets() && t.posts == 0 {
		switch status := r.post(ctx, t, badTicket); {
		case status == http.StatusBadRequest:
			r.taken["bad callback"] = 1
		case status == http.StatusNoContent && !slices.ContainsFunc(r.tickets, posted):
			r.fail(violated("bad ticket accepted", "the callback %s has accepted %s", t.link.Item, encode(badTicket)))
		}
	}
	t.posts++
	switch r.post(ctx, t, object{"receipt": t.receipt}) {
	case http.StatusBadRequest:
		r.fail(violated("valid ticket rejected", "the callback %s has rejected ticket %d", t.link.Item, t.receipt))
	case http.StatusNotFound:
		t.posts--
	}
}

// post returns the status of the response, or 0 if the node is down.
func (r *run) post(ctx context.Context, t *ticket, body object) (status int) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, t.link.URL, strings.NewReader(encode(body)))
	if err != nil {
		r.fail(err)
		return 0
	}
	req.Header.Set("Content-Type", "application/json")
	r.mu.Unlock()
	if res, err := http.DefaultClient.Do(req); err == nil {
		status = res.StatusCode
		res.Body.Close()
	}
	r.mu.Lock()
	r.logf("posted %s to the callback %s: %d", encode(body), t.link.Item, status)
	return status
}

// startRival calls the entity while one of its methods is in a step. Without the lock, both calls get the same count.
// A restored cluster may lack the call, so such scenarios have no rivals.
func (r *run) startRival(ctx context.Context, q request) {
	ended := r.executions[q.Execution].GetExecution().GetEnded() != nil
	if q.Execution == r.root || ended || r.fault == "restore" || r.rivals[q.Execution] != "" || !r.program.inside(nodeID(q.Item), is("method")) {
		return
	}
	r.rivals[q.Execution] = r.startCall(ctx, walletMethod, object{"entityKey": r.order, "order": r.order, "program": seq(), "suffix": ""})
	r.taken["rival"] = 1
}

func (r *run) readWallet(ctx context.Context) error {
	if len(r.program.find(is("method"))) == 0 {
		return nil
	}
	res, err := r.round.client.Entities().Get(ctx, &apiv1.GetEntityRequest{Type: "Wallet", Key: r.order})
	if err != nil {
		return err
	}
	var state struct{ Count int }
	err = json.Unmarshal([]byte(cmp.Or(res.Entity.GetState(), "{}")), &state)
	r.wallet = state.Count
	return err
}
