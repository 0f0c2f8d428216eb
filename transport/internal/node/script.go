package node

import (
	"context"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// ScriptsWithin bounds how long the sources of one document are looked at: all that
// fit one request are parsed in a fraction of it.
const ScriptsWithin = 10 * time.Second

// ScriptProblems finds what no engine can parse among the programs of a document. An error says
// that it is not known; asking again may tell.
func (n *Node) ScriptProblems(ctx context.Context, programs []def.Program) ([]def.Problem, error) {
	if len(programs) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, ScriptsWithin)
	defer cancel()
	found, err := n.Deps.Scripts.Check(ctx, programs)
	if err != nil {
		n.Deps.Log.Warn("failed to check scripts", "err", err)
		return nil, &fsm.OverloadedError{Reason: "failed to check the document's scripts", RetryAfter: wire.RetrySoon}
	}
	return found, nil
}

// CheckScripts refuses a definition that the machine would take and that cannot work: with sources
// that no engine can parse, or steps that can never run. Everything else that is wrong is told
// beside them.
func (n *Node) CheckScripts(ctx context.Context, source []byte, mayBeEmpty bool) error {
	if len(source) == 0 {
		return nil
	}
	v, _ := n.Gate.Stale(ctx)
	found, err := n.Unusable(ctx, v, source)
	if err != nil || len(found) == 0 {
		return err
	}
	_, problems := v.Compile(source, mayBeEmpty)
	return fsm.Invalid(append(problems, found...))
}

// CheckInline refuses a start whose inline definition the caller may not send, or that cannot work.
func (n *Node) CheckInline(ctx context.Context, start *fsm.StartExecution) error {
	if len(start.Definition) == 0 {
		return nil
	}
	if err := n.Gate.Authorize(ctx, start); err != nil {
		return err
	}
	return n.CheckScripts(ctx, start.Definition, true)
}

// Unusable lists what keeps a definition from working that the machine would take.
func (n *Node) Unusable(ctx context.Context, v fsm.View, source []byte) ([]def.Problem, error) {
	found, err := n.ScriptProblems(ctx, def.ShapeWorkflow.Programs(source))
	return append(found, slips(v, source)...), err
}

// slips finds the names, step types and expressions of a workflow definition that cannot work.
func slips(v fsm.View, source []byte) []def.Problem {
	return append(def.NameProblems(fsm.DefinitionName(source)), def.Slips(source, func(taskType string) bool {
		_, ok := v.TaskType(taskType)
		return ok
	})...)
}

// checkDocument refuses a document that the state machine would register under an unusable name, and a
// schedule whose inline definition cannot work.
func (n *Node) checkDocument(ctx context.Context, body fsm.Body) error {
	source, ok := fsm.DocumentOf(body)
	if !ok {
		return nil
	}
	var problems []def.Problem
	if _, schedule := body.(*fsm.PutSchedule); schedule {
		if x, _ := def.ParseSchedule(source); x != nil && x.Start.Plan != nil {
			v, _ := n.Gate.Stale(ctx)
			for _, p := range slips(v, x.Start.Plan.Source) {
				problems = append(problems, def.Problem{Path: "startWorkflowRequest.workflowDef." + p.Path, Message: p.Message})
			}
		}
	}
	if problems = append(problems, def.NameProblems(fsm.DefinitionName(source))...); len(problems) > 0 {
		return fsm.Invalid(problems)
	}
	return nil
}
