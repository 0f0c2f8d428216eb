package work

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm/advice"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// maxExplainedChildren limits the failed children whose effects one command checks, because each costs a request. Any
// further child counts as one that may have left effects.
const maxExplainedChildren = 100

// keyedChildReview protects the keyed children of forward-only functions from "pawl execution delete". Such a child is
// the only record that the work of its key is done. Released scripts delete them, so a script only gets a warning.
type keyedChildReview struct {
	g         *cli.Globals
	cmd       *cobra.Command
	client    *pawl.Client
	options   *steering
	explained int

	// The other fields describe the executions since the last question.
	children firstFew[*apiv1.Execution]
	failed   string // the id of the first child that has ended without success
	// incomplete is true if a lookup has failed.
	incomplete bool
}

func isKeyedChild(e *apiv1.Execution) bool { return e.Key != "" && e.ParentTaskId != "" }

func (r *keyedChildReview) needs(page []*apiv1.Execution) bool {
	return slices.ContainsFunc(page, func(e *apiv1.Execution) bool { return e.Created == nil || isKeyedChild(e) })
}

// inspect returns no error for a failed lookup, because the user may be allowed to delete executions but not to read them.
func (r *keyedChildReview) inspect(ctx context.Context, page []*apiv1.Execution) error {
	lookup, cancel := context.WithTimeout(ctx, min(warnWithin, r.g.Timeout))
	defer cancel()
	executions, err := readDetails(lookup, r.client, page)
	if r.options.tree && err == nil {
		executions, err = r.withKeyedDescendants(lookup, executions)
	}
	children, parentErr := r.forwardOnlyChildren(lookup, executions)
	for _, e := range children {
		unsuccessful := e.Status > apiv1.Execution_COMPLETED
		if unsuccessful && r.hasLeftNothing(lookup, e) {
			continue
		}
		if r.children.add(e); unsuccessful {
			r.failed = cmp.Or(r.failed, e.Id)
		}
	}
	r.incomplete = r.incomplete || err != nil || parentErr != nil
	return ctx.Err()
}

// withKeyedDescendants returns the roots and their keyed descendants. After an error, it returns those that it has found.
func (r *keyedChildReview) withKeyedDescendants(ctx context.Context, roots []*apiv1.Execution) ([]*apiv1.Execution, error) {
	found, parents, isRoot := slices.Clone(roots), idsOf(roots), map[string]bool{}
	for _, id := range parents {
		isRoot[id] = true
	}
	for len(parents) > 0 {
		n := min(len(parents), maxIDsInQuery)
		query := "parentWorkflowId IN (" + strings.Join(cli.Distinct(parents[:n], cli.QueryLiteral), ",") + ")"
		parents = parents[n:]
		for e, err := range r.client.Search(ctx, pawl.Search{Query: query}) {
			switch {
			case err != nil:
				return found, err
			case len(found)+len(parents) >= maxReadAhead:
				return found, fmt.Errorf("the trees have more than %d executions", maxReadAhead)
			case isRoot[e.Id]:
				continue
			case isKeyedChild(e):
				found = append(found, e)
			}
			parents = append(parents, e.Id)
		}
	}
	return found, nil
}

// forwardOnlyChildren returns the keyed children that the command can delete, and that are forward-only or have such a
// parent. The child's own rules count too, because its parent may have expired.
func (r *keyedChildReview) forwardOnlyChildren(ctx context.Context, executions []*apiv1.Execution) ([]*apiv1.Execution, error) {
	var children []*apiv1.Execution
	var parentIDs []string
	for _, e := range executions {
		if !isKeyedChild(e) || e.Status < apiv1.Execution_COMPLETED && !r.options.Force {
			continue
		}
		if children = append(children, e); !e.ForwardOnly {
			parentIDs = append(parentIDs, cli.ExecutionOfTask(e.ParentTaskId))
		}
	}
	parents, err := readByIDs(ctx, r.client, slices.Compact(parentIDs))
	isForwardOnly := map[string]bool{}
	for _, e := range parents {
		isForwardOnly[e.Id] = e.ForwardOnly
	}
	return slices.DeleteFunc(children, func(e *apiv1.Execution) bool {
		return !e.ForwardOnly && !isForwardOnly[cli.ExecutionOfTask(e.ParentTaskId)]
	}), err
}

// hasLeftNothing reports whether an unsuccessful execution has certainly left no effect.
func (r *keyedChildReview) hasLeftNothing(ctx context.Context, e *apiv1.Execution) bool {
	if !e.ForwardOnly || r.explained == maxExplainedChildren {
		return false
	}
	r.explained++
	res, _ := r.client.Executions().Explain(ctx, &apiv1.ExplainExecutionRequest{Id: e.Id})
	// No field reports the effects of earlier rounds or of a restored backup. If the text changes, the command warns too often.
	return slices.ContainsFunc(res.GetReasons(), func(x *apiv1.WaitReason) bool {
		return listsRemainingEffects(x) && x.Count == 0 && strings.Contains(x.Text, "it has left no effect")
	})
}

func (r *keyedChildReview) confirm(inspected []*apiv1.Execution) ([]*apiv1.Execution, error) {
	asks, found := !r.options.DryRun && !r.options.yes && cli.CanAsk(r.g, r.cmd), r.children.items != nil
	if r.incomplete && asks {
		fmt.Fprintln(r.cmd.ErrOrStderr(), "note: a lookup has failed, so the check for keyed children is incomplete")
	}
	if found {
		r.printWarning()
	}
	r.children, r.failed, r.incomplete = firstFew[*apiv1.Execution]{}, "", false
	if !found || !asks {
		return inspected, nil
	}
	noun := "execution"
	if r.options.tree {
		noun = "tree"
	}
	if yes, err := cli.Ask(r.cmd, "delete "+cli.Count(len(inspected), noun)+" anyway?"); !yes {
		return nil, cmp.Or(err, errDeclined)
	}
	return inspected, nil
}

func (r *keyedChildReview) printWarning() {
	out := r.cmd.ErrOrStderr()
	f := remedyFormatter{r.cmd, cli.TerminalWidth(out)}
	text := "warning: this deletes a keyed child that has completed or may have left effects. The next call with its key does the work again."
	if n := len(r.children.items) + r.children.more; n > 1 {
		text = fmt.Sprintf("warning: this deletes %d keyed children that have completed or may have left effects. The next call with one of their keys does the work again.", n)
	}
	text = f.wrap(text)
	for _, e := range r.children.items {
		text += fmt.Sprintf("  %s  %s\n", e.Id, cli.InLine(fmt.Sprintf("%s, key %s, %s", e.Definition, cli.KeyText(e.Key), e.Status)))
	}
	if r.children.more > 0 {
		text += fmt.Sprintf("  and %d more\n", r.children.more)
	}
	if r.failed != "" {
		text += f.wrap("To allow a new attempt of a failed child safely, keep it, and follow the advice of:") + f.command(advice.To("execution why", r.failed))
	}
	fmt.Fprint(out, text)
}
