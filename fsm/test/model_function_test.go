package fsm_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/jepsen/model"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestFunctionsAgreeWithModel applies random worker reports and operator commands, valid or not, to the state
// machine and to the model. It compares the journals, attempts, leases and inboxes after each one.
func TestFunctionsAgreeWithModel(t *testing.T) {
	first, runs := seed.Of(t), seed.Runs(t, 100)
	counts := map[string]int{}
	for i := range runs {
		if err := newFunctionPair(first + i).run(counts); err != nil {
			t.Fatalf("PAWL_SEED=%d PAWL_RUNS=1: %v", first+i, err)
		}
	}
	t.Logf("%d runs: %v", runs, counts)
}

// functionSteps is the length of a run.
const functionSteps = 150

// The task types of the runs, for the state machine and for the model.
var (
	functionTaskTypes = []string{
		`{"name":"root.v1","retryCount":2,"retryDelaySeconds":1,"retryLogic":"FIXED"}`,
		`{"name":"child.v1","retryCount":1,"retryDelaySeconds":0,"responseTimeoutSeconds":30}`,
		`{"name":"quick","retryCount":1,"retryDelaySeconds":0}`,
		`{"name":"slow","retryCount":2,"retryDelaySeconds":2,"retryLogic":"FIXED","responseTimeoutSeconds":20}`,
		`{"name":"limited","retryCount":1,"retryDelaySeconds":1,"retryLogic":"FIXED","responseTimeoutSeconds":15,"concurrentExecLimit":1}`,
	}
	functionPolicies = map[string]model.Policy{
		"root.v1":  {Retries: 2, Delay: 1000, Response: 10_000},
		"child.v1": {Retries: 1, Response: 30_000, SetsResponse: true},
		"quick":    {Retries: 1, Response: 10_000},
		"slow":     {Retries: 2, Delay: 2000, Response: 20_000, SetsResponse: true},
		"limited":  {Retries: 1, Delay: 1000, Response: 15_000, SetsResponse: true, Limit: 1},
	}
)

// functionPair is the state machine and the model of functions side by side.
type functionPair struct {
	*pair
	model  *model.Functions
	ids    map[*model.Function]fsm.ExecID
	tasks  map[*model.Attempt]fsm.TaskID
	grants []*grant // all that were ever given, because a worker may use a stale one
	keys   map[*model.Call]string
	calls  int
}

// grant is one lease on both sides.
type grant struct {
	*model.Lease
	task  fsm.TaskID
	lease fsm.Lease
	last  *advance // the last report under a function's lease
}

func newFunctionPair(seed uint64) *functionPair {
	p := &functionPair{
		pair: newPair(modelCase{events: seed}), ids: map[*model.Function]fsm.ExecID{}, tasks: map[*model.Attempt]fsm.TaskID{},
		keys: map[*model.Call]string{},
	}
	p.frugal = false
	p.model = &model.Functions{Now: p.now(), Policies: functionPolicies}
	for _, source := range functionTaskTypes {
		p.apply(&fsm.PutTaskType{Source: []byte(source)})
	}
	p.apply(&fsm.RegisterFunction{Name: "root", Version: 1})
	p.apply(&fsm.RegisterFunction{Name: "child", Version: 1})
	p.apply(&fsm.SetStay{For: fsm.MinStay})
	p.ids[p.model.Start("root.v1")] = p.apply(&fsm.StartExecution{Name: "root"}).Exec
	return p
}

func (p *functionPair) run(counts map[string]int) error {
	err := p.compare()
	for i := 0; i < functionSteps && err == nil; i++ {
		ties := p.model.Ties
		var what string
		if what, err = p.step(); err == nil {
			err = p.compare()
		}
		if err != nil && p.fault == nil && p.model.Ties > ties {
			counts["ambiguous"]++
			return nil
		}
		p.count(counts, what)
		p.done = append(p.done, fmt.Sprintf("%d: %s (refused: %t)", p.now(), what, p.refused))
	}
	if err = cmp.Or(err, p.state.Verify(fsm.Full)); err != nil {
		return fmt.Errorf("%w\nafter\n%s", err, strings.Join(p.done, "\n"))
	}
	return nil
}

func (p *functionPair) wait(millis int64) {
	p.world.Now += millis
	p.model.Advance(millis)
	p.apply(nil)
}

// agree applies a command, and checks that it has an effect only if the model accepts it.
func (p *functionPair) agree(refused error, body fsm.Body) (fsm.Result, error) {
	if err := fsm.Validate(&fsm.Command{Body: body}); err != nil {
		return fsm.Result{}, err
	}
	res := p.apply(body)
	p.refused = refused != nil
	if rejected := res.Rejection != nil; rejected != p.refused && !res.Repeated {
		return res, fmt.Errorf("the model returns %v, and the state machine returns %v", refused, res.Rejection)
	}
	return res, nil
}

// checkKey checks that a call keeps one idempotency key, which no other call has.
func (p *functionPair) checkKey(c *model.Call, key string) error {
	for other, theirs := range p.keys {
		if (other == c) != (theirs == key) {
			return fmt.Errorf("call %s has the key %q, and call %s had %q", c.Ref, key, other.Ref, theirs)
		}
	}
	p.keys[c] = key
	return nil
}

func (p *functionPair) compare() error {
	v := p.view()
	if p.fault != nil {
		return p.fault
	}
	for i, f := range p.model.All { // a parent comes before its children, and supplies their ids
		got, err := p.describeMachine(v, f)
		if err != nil {
			return err
		}
		if want := describeModel(f); !slices.Equal(got, want) {
			return fmt.Errorf("function %d\nstate machine:\n  %s\nmodel:\n  %s", i, strings.Join(got, "\n  "), strings.Join(want, "\n  "))
		}
	}
	return nil
}

func describeModel(f *model.Function) []string {
	attempt := func(a *model.Attempt) string {
		return fmt.Sprintf("retry=%d open=%t leased=%t", a.Retry, a.Result == "", a.Lease != nil)
	}
	lines := []string{fmt.Sprintf("%s entries=%d state=%s suspended=%t %s", f.Status, f.Entries, cmp.Or(f.State, "{}"), f.Own.Suspended, attempt(f.Own))}
	for _, c := range f.Calls {
		lines = append(lines, describeCall(c.Ref, c.Outcome(), c.Newest.Entry, c.Newest.Output)+attempt(c.Newest))
	}
	for _, s := range f.Inbox {
		lines = append(lines, "signal "+s.Name+s.Payload)
	}
	return lines
}

func describeCall(ref, outcome string, entry int, output string) string {
	if outcome != "COMPLETED" {
		output = ""
	}
	return fmt.Sprintf("%s %s entry=%d output=%s ", ref, outcome, entry, cmp.Or(output, "{}"))
}

var outcomeNames = [...]string{"OPEN", "COMPLETED", "FAILED", "TIMED_OUT", "CANCELED", "DROPPED"}

// describeMachine also learns the ids of the function's attempts and children.
func (p *functionPair) describeMachine(v fsm.View, f *model.Function) ([]string, error) {
	id := p.ids[f]
	page, rej := v.Calls(fsm.CallQuery{Exec: id})
	if rej != nil {
		return nil, rej
	}
	newest := map[string]fsm.TaskInfo{}
	for t := range v.Tasks(id, 0) {
		newest[t.Ref] = t
	}
	own := newest["$function"]
	p.tasks[f.Own] = own.ID
	for _, c := range f.Calls {
		if p.tasks[c.Newest] = newest[c.Ref].ID; c.Newest.Child != nil {
			p.ids[c.Newest.Child] = newest[c.Ref].Child
		}
	}
	attempt := func(t fsm.TaskInfo) string {
		return fmt.Sprintf("retry=%d open=%t leased=%t", t.Retry, !t.Status.Terminal(), t.Lease != 0)
	}
	e, _ := v.Execution(id)
	suspended := own.Status == fsm.TaskStatusInProgress && own.Lease == 0
	lines := []string{fmt.Sprintf("%s entries=%d state=%s suspended=%t %s", e.Status, page.Entries, cmp.Or(string(e.Variables), "{}"), suspended, attempt(own))}
	for _, c := range page.Calls {
		lines = append(lines, describeCall(c.Ref, outcomeNames[c.Outcome], int(c.Entry), string(c.Output))+attempt(newest[c.Ref]))
	}
	for m := range v.UnreadMessages(id) {
		lines = append(lines, "signal "+m.Name+string(m.Body))
	}
	return lines, nil
}

func oneOf[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }
