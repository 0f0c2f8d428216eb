package registry

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/work"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// maxConcurrentReplays limits the worker slots that a drain takes from the current build.
	maxConcurrentReplays = 16
	// MaxFailedReplays ends the replays of a function, because each one that hangs may occupy a thread of a worker.
	MaxFailedReplays = 3
	// maxDrainGroups keeps the text of a plan readable. The JSON output has all executions.
	maxDrainGroups = 20
)

// makePlan replays the executions of the build, one function at a time.
func (d *drain) makePlan(ctx context.Context) error {
	if err := d.selectExecutions(ctx); err != nil {
		return err
	}
	if err := d.replayAll(ctx, d.plan.Executions); err != nil {
		return err
	}
	if err := d.replayAll(ctx, d.withStatus(apiv1.DrainItem_ACTIVE)); err != nil { // They may be waiting by now.
		return err
	}
	_, err := d.removeFinished(ctx)
	d.orderFamilies()
	sum := sha256.New()
	for _, item := range d.withStatus(apiv1.DrainItem_MOVABLE) {
		fmt.Fprintln(sum, item.Digest)
	}
	d.plan.Digest = fmt.Sprintf("%.8x", sum.Sum(nil))
	return err
}

// orderFamilies puts parents before their children, and keeps a child on the build if its parent stays.
func (d *drain) orderFamilies() {
	byID := map[string]*apiv1.DrainItem{}
	for _, item := range d.plan.Executions {
		byID[item.ExecutionId] = item
	}
	depths := map[*apiv1.DrainItem]int{}
	for _, item := range d.plan.Executions {
		for parent := byID[item.ParentId]; parent != nil; parent = byID[parent.ParentId] {
			depths[item]++
		}
	}
	slices.SortStableFunc(d.plan.Executions, func(a, b *apiv1.DrainItem) int { return depths[a] - depths[b] })
	for _, item := range d.withStatus(apiv1.DrainItem_MOVABLE) {
		if item.ParentId != "" && byID[item.ParentId].GetStatus() != apiv1.DrainItem_MOVABLE {
			item.Status, item.Reason, item.Digest = apiv1.DrainItem_REFUSED, "its parent stays on the build", ""
		}
	}
}

func (d *drain) selectExecutions(ctx context.Context) error {
	var ids []string
	if d.query != "" {
		var err error
		if ids, err = work.SelectExecutions(ctx, d.g, d.client, "status IN (RUNNING, PAUSED) AND ("+d.query+")", false); err != nil {
			return err
		}
		slices.Sort(ids)
	}
	return d.eachOpenExecution(ctx, func(item *apiv1.DrainItem) {
		switch _, matches := slices.BinarySearch(ids, item.ExecutionId); {
		case d.query != "" && !matches:
		case len(d.plan.Executions) == maxDrainPlanItems:
			d.plan.Incomplete = true
		default:
			d.plan.Executions = append(d.plan.Executions, item)
		}
	})
}

func (d *drain) eachOpenExecution(ctx context.Context, visit func(*apiv1.DrainItem)) error {
	for req := (&apiv1.ListBuildExecutionsRequest{Name: d.plan.Build}); ; {
		ctx, cancel := context.WithTimeout(ctx, d.g.Timeout)
		page, err := d.client.Builds().ListExecutions(ctx, req)
		cancel()
		for _, item := range page.GetExecutions() {
			visit(item)
		}
		if req.After = page.GetNext(); req.After == "" {
			return err
		}
	}
}

// removeFinished removes the executions that have ended or left the build in another way. It returns the number of
// executions that still need the build.
func (d *drain) removeFinished(ctx context.Context) (remaining int, err error) {
	finished := map[string]bool{}
	for _, item := range d.plan.Executions {
		finished[item.ExecutionId] = item.Status != apiv1.DrainItem_MOVED
	}
	err = d.eachOpenExecution(ctx, func(item *apiv1.DrainItem) {
		delete(finished, item.ExecutionId)
		remaining++
	})
	d.plan.Executions = slices.DeleteFunc(d.plan.Executions, func(item *apiv1.DrainItem) bool { return finished[item.ExecutionId] })
	return remaining, err
}

// replayAll sets the status of the items. It starts with one replay of each function, and adds another concurrent replay
// for each one that has returned a result, so that code which hangs cannot occupy all workers.
func (d *drain) replayAll(ctx context.Context, items []*apiv1.DrainItem) error {
	checked, reported := 0, time.Now()
	for _, rest := range work.GroupBy(items, (*apiv1.DrainItem).GetDefinition) {
		for size, failures := 1, 0; len(rest) > 0 && failures < MaxFailedReplays; {
			batch := rest[:min(size, len(rest), maxConcurrentReplays)]
			if err := d.replayWhenServed(ctx, batch); err != nil {
				return err
			}
			for _, item := range batch {
				switch item.Status {
				case apiv1.DrainItem_UNCHECKED:
					size, failures = 1, failures+1
				case apiv1.DrainItem_MOVABLE, apiv1.DrainItem_DIFFERENT:
					size++
				}
			}
			if rest, checked = rest[len(batch):], checked+len(batch); !d.g.JSON() && time.Since(reported) >= buildProgressInterval {
				fmt.Fprintf(d.cmd.ErrOrStderr(), "checked %d of %d executions\n", checked, len(items))
				reported = time.Now()
			}
		}
		for _, item := range rest {
			item.Status, item.Reason = apiv1.DrainItem_UNCHECKED, "skipped, because other replays of this function did not finish"
		}
	}
	return nil
}

func (d *drain) replayBatch(ctx context.Context, batch []*apiv1.DrainItem) error {
	ctx, cancel := context.WithTimeout(ctx, d.replayTimeout+d.g.Timeout)
	defer cancel()
	errs := make([]error, len(batch))
	var replays sync.WaitGroup
	for i, item := range batch {
		replays.Go(func() {
			req := &apiv1.ReplayOnBuildRequest{ExecutionId: item.ExecutionId, Target: d.plan.Target, TimeoutSeconds: int32(d.replayTimeout.Seconds())}
			res, err := d.client.Builds().Replay(ctx, req)
			if errs[i] = err; err == nil {
				item.Status, item.Reason, item.Digest, item.NotStarted = res.Item.Status, res.Item.Reason, res.Item.Digest, res.Item.NotStarted
			}
		})
	}
	replays.Wait()
	return cmp.Or(errs...)
}

// onlyCallsSteps reports whether an execution runs no function or job of the drained application. It is then a JSON
// workflow, or a function of another application, and only its tasks are on the build.
func (d *drain) onlyCallsSteps(item *apiv1.DrainItem) bool {
	isItsQueue := func(queue string) bool {
		name, _, _ := def.ParseFunctionQueue(queue)
		return name == item.Definition
	}
	return !slices.ContainsFunc([]*apiv1.Build{d.source, d.target}, func(b *apiv1.Build) bool {
		return slices.ContainsFunc(b.Functions, isItsQueue) || slices.Contains(b.Steps, item.Definition)
	})
}

func (d *drain) printPlan(out io.Writer) {
	relation := "of"
	if slices.ContainsFunc(d.plan.Executions, d.onlyCallsSteps) {
		relation = "with work on"
	}
	fmt.Fprintf(out, "Plan for %s %s %s:\n", cli.Count(len(d.plan.Executions), "execution"), relation, d.plan.Build)
	d.printGroups(out, "Move to")
	if len(d.source.GetBlockers()) > 0 {
		fmt.Fprintln(out, "  In addition, "+blockerText(d.source))
	}
	fmt.Fprintf(out, "! %s.\n\n", cli.Wrap("Warning: "+d.plan.Warning, 2, cli.TerminalWidth(out)))
}

func (d *drain) printUnconfirmed(movable int) error {
	if d.g.JSON() {
		return cli.PrintJSON(d.cmd, d.plan)
	}
	if d.printPlan(d.cmd.OutOrStdout()); movable > 0 {
		fmt.Fprintln(d.cmd.ErrOrStderr(), "To confirm this plan, run:\n  "+cli.NextCommands(d.cmd, d.plan)[0])
	}
	return nil
}

func (d *drain) printResult(remaining int) error {
	if d.g.JSON() {
		return cli.PrintJSON(d.cmd, d.plan)
	}
	out := d.cmd.OutOrStdout()
	fmt.Fprintf(out, "Moved %d of %s.\n", len(d.withStatus(apiv1.DrainItem_MOVED)), cli.Count(len(d.plan.Executions), "execution"))
	if d.printGroups(out, "Moved to"); remaining == 0 {
		fmt.Fprintln(out, cli.KeepSelection(d.cmd, `Stop the old workers when "pawl build wait `+d.plan.Build+`" returns.`))
	}
	return nil
}

// printGroups prints the executions by status, definition and reason, with the largest groups first.
func (d *drain) printGroups(out io.Writer, move string) {
	again := "pawl build drain " + d.plan.Build
	for _, section := range []struct {
		status        apiv1.DrainItem_Status
		heading, next string
	}{
		{apiv1.DrainItem_MOVABLE, move + " " + d.plan.Target, ""},
		{apiv1.DrainItem_MOVED, move + " " + d.plan.Target, ""},
		{apiv1.DrainItem_DIFFERENT, "Stay, because the replay differs",
			"Let them finish, or promote a build that replays them and try again: " + again},
		{apiv1.DrainItem_REFUSED, "Stay, because they cannot move", "Let them finish: pawl build wait " + d.plan.Build},
		{apiv1.DrainItem_ACTIVE, "Stay for now", "Try again: " + again},
		{apiv1.DrainItem_UNCHECKED, "Stay, because they were not checked", "Check the workers and their queues with \"pawl doctor\", and try again: " + again},
	} {
		items := d.withStatus(section.status)
		if len(items) == 0 {
			continue
		}
		fmt.Fprintf(out, "  %s:\n", section.heading)
		groups := work.GroupBy(items, func(item *apiv1.DrainItem) string {
			return item.Definition + "\x00" + strings.ReplaceAll(item.Reason, item.ExecutionId, "")
		})
		slices.SortStableFunc(groups, func(a, b []*apiv1.DrainItem) int { return len(b) - len(a) })
		for _, group := range groups[:min(len(groups), maxDrainGroups)] {
			d.printGroup(out, group)
		}
		if more := len(groups) - maxDrainGroups; more > 0 {
			fmt.Fprintf(out, "    and %s; -o json lists every execution\n", cli.Count(more, "more group"))
		}
		if section.next != "" {
			fmt.Fprintln(out, "    "+cli.KeepSelection(d.cmd, section.next))
		}
	}
	if d.plan.Incomplete {
		fmt.Fprintf(out, "  A plan has at most %d executions. Run the command again for the others, or select them with --query.\n", maxDrainPlanItems)
	}
}

func (d *drain) printGroup(out io.Writer, group []*apiv1.DrainItem) {
	detail := group[0].Reason
	if detail == "" && d.onlyCallsSteps(group[0]) {
		detail = "only the calls of steps of " + d.source.Application + ", with the same idempotency keys"
	}
	fmt.Fprintf(out, "  %6d × %s\n", len(group), cli.InLine(strings.TrimSuffix(group[0].Definition+": "+detail, ": ")))
	if group[0].Reason == "" {
		return
	}
	for _, item := range group[:min(len(group), work.MaxShownRefs)] {
		fmt.Fprintln(out, "           "+cli.InLine(item.ExecutionId))
	}
	if more := len(group) - work.MaxShownRefs; more > 0 {
		fmt.Fprintf(out, "           and %d more\n", more)
	}
}
