package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
)

// takenByShop lets shop/2 take the function f and two steps. shop/1 declares only the step notify.
func takenByShop(t *testing.T, owner string) buildRig {
	w := newBuildRig(t)
	w.define(`{"name":"both","version":1,"tasks":[{"name":"notify","taskReferenceName":"a"},{"name":"bill","taskReferenceName":"b"}]}`)
	withTrigger := func(name string, hour int, queues ...string) *command.RegisterBuild {
		c := buildWith(name, queues...)
		c.Functions[0].Triggers = []command.Trigger{cronAt(hour)}
		return c
	}
	if owner == "" {
		w.must(&command.RegisterFunction{Name: "f", Version: 1, Protocol: 2})
		w.must(declare(1, cronAt(1)))
		w.must(programWith("billing", "f.v1", "h.v1", "bill", "notify"))
	} else {
		w.release(withTrigger(owner, 1, "f.v1", "h.v1", "bill", "notify"))
	}
	w.must(buildWith("shop/1", "g.v1", "notify"))
	w.must(&command.PromoteBuild{Build: "shop/1", Percent: 100, Foreign: []string{"notify"}})
	w.tick(1000)
	w.must(withTrigger("shop/2", 2, "f.v1", "g.v1", "bill", "notify"))
	w.must(&command.PromoteBuild{Build: "shop/2", Percent: 100, Take: true})
	w.tick(1000)
	return w
}

func TestRollbackReturnsTakenNames(t *testing.T) {
	for owner, prefix := range map[string]command.Queue{"": "", "billing/1": "billing/1:"} {
		w := takenByShop(t, owner)
		w.must(&command.PromoteBuild{Build: "shop/1", Percent: 100})
		w.run(prefix + "f.v1")
		w.wantDocuments("1")
		w.start("both", `{}`)
		w.succeed("shop/1:notify", prefix+"bill")
		for range 2 {
			w.must(&command.PromoteBuild{Build: "shop/1", Percent: 100, Release: []string{"notify"}})
		}
		w.deploy("shop/3", "g.v1", "notify")
		w.start("both", `{}`)
		w.succeed(prefix+"notify", prefix+"bill")
	}
}

func TestSuccessiveTakeoversAreRolledBackOneByOne(t *testing.T) {
	for _, order := range [][]string{{"bank/1", "shop/1"}, {"shop/1", "bank/1"}} {
		w := takenByShop(t, "")
		w.deploy("bank/1", "k.v1")
		w.tick(1000)
		w.must(buildWith("bank/2", "k.v1", "f.v1"))
		w.must(&command.PromoteBuild{Build: "bank/2", Percent: 100, Take: true})
		for _, name := range order {
			w.tick(1000)
			w.must(&command.PromoteBuild{Build: name, Percent: 100})
		}
		w.run("f.v1")
		w.wantDocuments("1")
	}
}

// A new build that removes a taken function must not revive the former owner's code and triggers.
func TestNewBuildReturnsATakenFunctionOnlyOnRequest(t *testing.T) {
	w := takenByShop(t, "")
	wantRejected(t, w.do(&command.PromoteBuild{Build: "shop/2", Percent: 100, Release: []string{"f"}}), command.Malformed, "promote a build without it")
	wantRejected(t, w.do(&command.PromoteBuild{Build: "shop/2", Percent: 100, Release: []string{"typo"}}), command.Malformed, "does not own")
	w.deploy("shop/3", "g.v1")
	wantRejected(t, w.do(&command.StartExecution{Name: "f", Input: []byte(`{}`)}), command.Conflict, "pawl build promote shop/3 --release f")
	w.must(&command.PromoteBuild{Build: "shop/3", Percent: 100, Release: []string{"f"}})
	w.run("f.v1")
}
