//go:build unix

package ledger_test

import (
	"context"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// pinning records the builds that may run the steps of a scenario.
type pinning struct {
	// build is the build on which the root's current round began. It is empty in a scenario without builds.
	build string
	// methodBuilds has the build of the first step of each execution in a method, because a method selects its own.
	methodBuilds map[string]string
	// interrupted has the build of each attempt of an earlier round that may still reach the bank.
	interrupted map[callID]string
	// unrefunded has the build of each child of an earlier round whose failed compensations an operator may still run.
	unrefunded map[string]string
}

// checkProgram requires that a step runs in the program and the build of its execution.
func (e *evidence) checkProgram(q request) *violation {
	if q.Program == foreignProgram {
		return violated("step in another program", "the program %s ran %s", q.Program, q.Ref)
	}
	if e.builds == nil {
		return nil
	}
	want := e.build
	if q.Execution != e.root && e.program.inside(nodeID(q.Item), is("method")) {
		if e.methodBuilds[q.Execution] == "" {
			e.methodBuilds[q.Execution] = q.Program
		}
		want = e.methodBuilds[q.Execution]
	}
	if q.isRefund() && q.Program == e.unrefunded[q.Execution] {
		want = q.Program
	}
	switch {
	case q.Program != want && q.Program != e.interrupted[q.callID()]:
		return violated("step on another build", "%s ran on %s, want %s", q.Ref, q.Program, want)
	case e.program.path(nodeID(q.Item)) == nil:
		return violated("call of another build", "the program of %s has no item %s", e.build, q.Item)
	}
	return nil
}

// checkBuild requires that the root has ended on its build, and that the code of that build has returned its result.
func (e *evidence) checkBuild() *violation {
	got := e.executions[e.root].Execution.Build
	if got == e.build && e.builds != nil && e.completed(e.root) {
		got = buildNames[e.output(e.root).Version]
	}
	if got != e.build {
		return violated("changed build", "the execution ended on %q, want %q", got, e.build)
	}
	return nil
}

// readBuild records the build of a round that has just begun, and gives that build's program to the oracle.
func (r *run) readBuild(ctx context.Context) {
	if r.builds == nil {
		return
	}
	for id, x := range r.executions {
		if id != r.root && x.Execution.FailedCompensations > 0 {
			r.unrefunded[id] = x.Execution.Build
		}
		for _, t := range x.Tasks {
			if t.Status == apiv1.Task_CANCELED || t.Status == apiv1.Task_TIMED_OUT {
				r.interrupted[callID{id, t.Ref}] = x.Execution.Build
			}
		}
	}
	x, err := r.round.client.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: r.root})
	r.fail(err)
	r.build = x.GetExecution().GetBuild()
	r.logf("began on %s", r.build)
	if i := slices.Index(buildNames, r.build); i >= 0 {
		r.program, r.taken[r.build] = r.builds[i], 1
	} else {
		r.fail(violated("no build", "the execution began on %q, want one of %v", r.build, buildNames))
	}
}
