package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/model"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// keysRun applies the same random operations to State and to model.Keys.
type keysRun struct {
	cartRun
	past  *outside
	model model.Keys
	ids   map[*model.KeyedRequest]types.ExecID
	inbox []*model.KeyedRequest
}

func TestKeysOfRequestsAgreeWithTheModel(t *testing.T) {
	for run := range uint64(6) {
		r := rand.New(rand.NewPCG(seed.Of(t), run))
		w, past := leavers(t)
		k := &keysRun{cartRun: cartRun{&functionRun{twin: w}}, past: past, model: model.Keys{Strict: run%2 == 0}, ids: map[*model.KeyedRequest]types.ExecID{}}
		registration := registerCart()
		registration.Strict = k.model.Strict
		w.must(registration)
		w.taskType(`{"name":"cart.v1","responseTimeoutSeconds":86400}`)
		for step := range 100 {
			switch n := r.IntN(10); {
			case n < 4 || len(k.ids) == 0:
				k.sendKeyed(fmt.Sprint(step/20+r.IntN(2)), fmt.Sprint(r.IntN(2)))
			case n == 4:
				k.toggleTarget()
			case n == 5:
				w.archiveAll()
			case n == 6:
				k.retryRefused(k.model.Requests[r.IntN(len(k.ids))])
			default:
				k.settleOldest(r.IntN(4))
			}
			k.inbox = slices.DeleteFunc(k.inbox, func(x *model.KeyedRequest) bool { return x.State != "pending" })
		}
		for x, id := range k.ids {
			w.loadIfArchived(past, id)
			if got := w.execution(id); got.Status.Terminal() == (x.State == "pending") || (got.Uncertain.DifferentInputs == 1) != x.Repeated {
				t.Errorf("got %s with %+v, want %+v", got.Status, got.Uncertain, x)
			}
		}
	}
}

func (k *keysRun) sendKeyed(key, body string) {
	x, want := k.model.Send(key, body)
	res, got := k.startLikeANode(k.past, repeatableStart("cart.add", key, `{"key":"k","payload":`+body+`}`)), "new"
	if res.Repeated {
		got = []string{"same", "ignored", "refused"}[res.Mismatch]
	} else {
		k.ids[x], k.inbox = res.Exec, append(k.inbox, x)
	}
	if got != want || res.Exec != k.ids[x] || res.Rejection != nil {
		k.t.Fatalf("got %s and %+v, want %s for %+v", got, res, want, x)
	}
}

func (k *keysRun) toggleTarget() {
	if k.model.Open {
		k.model.Close()
		k.must(&command.TerminateExecution{Exec: k.id})
		return
	}
	k.must(&command.StartExecution{Name: "cart", Key: "k", Strategy: command.FailOnRunning})
	k.model.Open, k.cartRun = true, leaseCart(k.twin)
}

func (k *keysRun) retryRefused(x *model.KeyedRequest) {
	if x.State != "refused" {
		return
	}
	k.loadIfArchived(k.past, k.ids[x])
	if got, want := k.propose(k.past, &command.RetryExecution{Exec: k.ids[x]}).Rejection, k.model.Retry(x); (got == nil) != want {
		k.t.Fatalf("got the rejection %v, want success to be %t", got, want)
	}
	k.inbox = append(k.inbox, x)
}

func (k *keysRun) settleOldest(how int) {
	if len(k.inbox) == 0 {
		return
	}
	x, ref := k.inbox[0], fmt.Sprint("add__", k.index)
	if how == 0 {
		x.State = "canceled"
		k.must(&command.CancelExecution{Exec: k.ids[x]})
		return
	}
	if k.receive(ref); how == 1 {
		x.State = "refused"
		k.report(command.AdvanceFunction{Notes: noteOn(ref, command.NoteRejectedSignal)})
		k.report(command.AdvanceFunction{Drops: []string{ref}})
		return
	}
	e, _ := k.a.Find(k.ids[x])
	_, pending, _ := function.PendingRequestOf(k.a, e)
	reply := replyTo(e.ID, `{}`)
	x.State, reply[0].Request, reply[0].Rejects = "answered", pending.Task, how == 2
	k.report(command.AdvanceFunction{Calls: reply})
}
