package releases

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// maxAdviceRounds limits how often the operator asks for advice about one stall.
const maxAdviceRounds = 6

// edit is a code change that a stall can advise.
type edit struct {
	name string
	// wording matches the advice in all SDKs. Its first group, if it has one, is the name of a step.
	wording *regexp.Regexp
	// apply returns the releases that follow the advice. The argument r is the stalled release.
	apply func(p pair, r release, step string) []release
}

var (
	addGuard    = edit{"since", regexp.MustCompile(`(?i)\bguard [\w ]+ with (?:pawl\.)?since|with a (?:pawl\.)?since guard`), withGuard}
	addWas      = edit{"was", regexp.MustCompile(`(?i)\bwas[=(:][ \[]*["'](\w+)["']`), withWas}
	dropRemoved = edit{"dropped", regexp.MustCompile(`(?i)\bdropped[=(:][ \[]*["'](\w+)["']`), withDropped}
	// dropReplaced matches only unconditional advice. A condition such as "if both calls should run" is false of a replaced payment.
	dropReplaced = edit{"dropped", regexp.MustCompile(dropRemoved.wording.String() + `[\])} ]*to the function(?m:$|[.;]| \()`), withDropped}
	// guardRollback applies only to the old release, so that the new one must continue with dropped.
	guardRollback = edit{"since", addGuard.wording, func(p pair, r release, _ string) []release {
		if r.Version != oldCode {
			return nil
		}
		return []release{p.release(revertedCode)}
	}}
	declareBoth = edit{"both fields", regexp.MustCompile(`(?i)declares? both`), func(p pair, _ release, _ string) []release {
		return []release{p.release(compatibleCode)}
	}}
	deployNewer = edit{"newer code", regexp.MustCompile(`newer code`), func(p pair, _ release, _ string) []release {
		return []release{p.release(guardedCode)}
	}}
	deployFix = edit{"fix", regexp.MustCompile(`(?i)\bfix`), func(p pair, _ release, _ string) []release {
		return []release{p.release(p.fix)}
	}}
	restore = edit{"restore", regexp.MustCompile(`restore (?:them|the arguments)`), eitherRelease}
	serve   = edit{"serve", regexp.MustCompile(`No worker is polling|Serve "\w+" there until`), eitherRelease}

	// printedCommand matches a command in backticks or on its own line.
	printedCommand = regexp.MustCompile("(?m)(?:`|^ +)(pawl [^`\n]+)")
	// continuingCommand matches the commands that continue an order. Others, such as resolve, would decide its outcome.
	continuingCommand = regexp.MustCompile(`^pawl (?:execution (?:retry|upgrade)|build (?:promote|drain))\b`)
)

// withGuard guards the change that the stalled release has made. In the old release, that change is the rollback.
func withGuard(p pair, r release, _ string) []release {
	if r.Version == newCode || r.Version == revertedCode {
		return []release{p.release(guardedCode)}
	}
	return []release{p.release(revertedCode)}
}

func withWas(_ pair, r release, step string) []release {
	r.Was = []string{step}
	return []release{r}
}

func withDropped(_ pair, r release, step string) []release {
	r.Dropped = []string{step}
	return []release{r}
}

func eitherRelease(p pair, _ release, _ string) []release {
	return []release{p.oldRelease(), p.newRelease()}
}

// advisedRelease returns the name and the result of the first edit in a text that is true of the change. It skips the
// releases in tried. The name is empty if there is no such edit.
func (p pair) advisedRelease(text string, stalled release, tried map[string]bool) (name string, r release) {
	edits := slices.Clone(p.edits)
	if p.fix != "" {
		edits = append(edits, deployFix)
	}
	edits = slices.DeleteFunc(edits, func(e edit) bool { return !e.wording.MatchString(text) })
	slices.SortFunc(edits, func(a, b edit) int {
		return cmp.Compare(a.wording.FindStringIndex(text)[0], b.wording.FindStringIndex(text)[0])
	})
	for _, e := range edits {
		groups := e.wording.FindStringSubmatch(text)
		for _, r := range e.apply(p, stalled, groups[len(groups)-1]) {
			if r.String() != stalled.String() && !tried[r.String()] {
				return e.name, r
			}
		}
	}
	return "", release{}
}

// repair follows the advice for a stuck order. It gives up after two rounds without an edit.
func (o *operator) repair(ctx context.Context, x *order) {
	tried, unedited := map[string]bool{}, 0
	for round := 0; round < maxAdviceRounds && unedited < 2; round++ {
		text := o.why(ctx, x)
		name, r := o.advisedRelease(text, o.releaseOf(ctx, x), tried)
		if name == "" {
			unedited++
		} else if tried[r.String()] = true; r.String() != o.current[r.Service].String() {
			o.logf("follow the advice %q for %s", name, x.name)
			if o.deploy(ctx, r); o.usesBuilds() {
				text = o.why(ctx, x) // The commands now name the promoted build.
			}
		}
		o.runCommands(ctx, text)
		if o.settle(ctx); !x.isStuck() {
			o.cover("edit "+name, name != "")
			return
		}
	}
	// The termination keeps the order from retrying during the remaining hours.
	o.logf("give up on %s", x.name)
	x.givenUp = true
	_, err := o.client.Executions().Terminate(ctx, &apiv1.TerminateExecutionRequest{ExecutionId: x.id})
	o.must(err)
}

// why returns the CLI's explanation of an order. If the order is queued after another, it explains the first order of
// that queue instead, because only that explanation names the missing worker.
func (o *operator) why(ctx context.Context, x *order) string {
	o.awaitIdle(ctx)
	if r := x.obstacle(); r.GetKind() == "behind" {
		isFirst := func(other *order) bool { return other.isOpen() && other.reason("no_worker").GetQueue() == r.Queue }
		if i := slices.IndexFunc(o.orders, isFirst); i >= 0 {
			x = o.orders[i]
		}
	}
	text, code := o.shell(ctx, "pawl execution why "+x.id)
	if code != 0 {
		o.failf("the exit code of why is %d, want 0", code)
	}
	return text
}

// runCommands runs the printed commands literally. A refused command is no violation, because the order may have continued.
func (o *operator) runCommands(ctx context.Context, text string) {
	done := map[string]bool{}
	for _, span := range printedCommand.FindAllStringSubmatch(text, -1) {
		line := strings.ReplaceAll(span[1], "BUILD", o.current[o.oldRelease().Service].String())
		switch name := continuingCommand.FindString(line); {
		case name == "" || done[line]:
		case name == "pawl build drain":
			o.drain(ctx, line)
		default:
			_, code := o.shell(ctx, line)
			o.cover(name, code == 0)
		}
		done[line] = true
	}
}
