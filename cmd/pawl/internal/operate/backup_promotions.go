package operate

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/pawlhq/pawl/backup"
	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
)

// maxListedBuilds limits the builds that one line names. The JSON output has all of them.
const maxListedBuilds = 20

const promotionAdvice = "work that runs again on another build can pay again under a new idempotency key; " +
	"review the builds before you resume dispatch: docs/backups.md#builds"

// warnAboutPromotions prints the promotions that a restore undoes, and the periods for which they are unknown. paused
// means that the restored cluster waits for a review.
func warnAboutPromotions(w io.Writer, r *backup.PromotionReport, clusterID string, paused bool) {
	warnAboutUndone(w, "restore", r.Undone, clusterID)
	for _, gap := range r.Gaps {
		fmt.Fprintf(w, "pawl: warning: the entries %d to %d of cluster %s are missing or unreadable, so their promotions are unknown\n", gap.First, gap.Last, gap.Cluster)
	}
	unknown := fmt.Sprintf("any promotion of a build after %s is undone and cannot be listed, because the backup ends there", r.KnownUntil.Format(time.RFC3339))
	if len(r.Restored)+len(r.Undone)+len(r.Gaps) == 0 {
		fmt.Fprintf(w, "pawl: note: the backup has no promoted build; %s\n", unknown)
		return
	}
	fmt.Fprintf(w, "pawl: warning: %s\npawl: warning: after the restore, new work goes to %s\npawl: warning: %s\n", unknown, describeShares(r.Restored), promotionAdvice)
	if !paused {
		fmt.Fprintln(w, "pawl: warning: without --paused, the restored cluster dispatches tasks before that review")
	}
}

// printResumeCommands lists the commands for each namespace of a paused cluster. others excludes the default namespace,
// and nothing is printed without any.
func printResumeCommands(w io.Writer, others []string) {
	if len(others) == 0 {
		return
	}
	fmt.Fprintln(w, "pawl: note: every namespace is paused; after the start, review and resume each one separately:")
	for _, name := range append([]string{fsm.DefaultNamespaceName}, others...) {
		fmt.Fprintf(w, "  pawl build list --namespace %s\n  pawl queue resume '*' --namespace %[1]s\n", name)
	}
}

func buildName(s backup.BuildShare) string { return s.Build + cli.InNamespace(s.Namespace) }

// warnAboutUndone prints one line for each promotion. It names a promotion's cluster only if that is not clusterID.
func warnAboutUndone(w io.Writer, operation string, undone []backup.Promotion, clusterID string) {
	for _, p := range undone {
		fmt.Fprintf(w, "pawl: warning: the %s undoes %s\n", operation, describePromotion(p, clusterID))
	}
}

func describePromotion(p backup.Promotion, clusterID string) string {
	text := fmt.Sprintf("the promotion of %s to %d%%", buildName(p.BuildShare), p.Percent)
	if cli.IsApplicationName(p.Build) {
		text = "the --take or --release of application " + buildName(p.BuildShare)
	}
	text += fmt.Sprintf(" at %s, index %d", p.Time.Format(time.RFC3339), p.Index)
	if p.Cluster != clusterID {
		text += " of cluster " + p.Cluster
	}
	if p.Unconfirmed {
		text += ", unless the cluster rejected it"
	}
	return text
}

func describeShares(shares []backup.BuildShare) string {
	if len(shares) == 0 {
		return "the workers without a build"
	}
	var names []string
	for _, s := range shares[:min(len(shares), maxListedBuilds)] {
		names = append(names, fmt.Sprintf("%s (%d%%)", buildName(s), s.Percent))
	}
	if more := len(shares) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}
