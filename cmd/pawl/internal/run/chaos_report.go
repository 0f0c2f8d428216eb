package run

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/jepsen/chaos"
)

// EvidenceFile is the file in the report directory that holds the evidence of a run.
const EvidenceFile = "evidence.json"

func newChaosCheck(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "check DIR", Short: "Check the evidence of a finished run again",
		Long: `Read the evidence from the --report directory of a run, check it again, and rewrite the
report. This needs no cluster, and works on another machine or with a newer version.
The exit codes are the same as for pawl chaos run.`,
		Example: "  pawl chaos check chaos", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			b, err := os.ReadFile(filepath.Join(args[0], EvidenceFile))
			if err != nil {
				return err
			}
			var e chaos.Evidence
			if err := json.Unmarshal(b, &e); err != nil {
				return fmt.Errorf("%s: %w", filepath.Join(args[0], EvidenceFile), err)
			}
			return reportEvidence(cmd, g, &e, args[0], "")
		},
	}
}

// reportEvidence checks the evidence of a run and prints the report. If a directory is given, it also
// writes the report there. The nodes' data and logs in data are kept unless all guarantees held.
func reportEvidence(cmd *cobra.Command, g *cli.Globals, e *chaos.Evidence, folder, data string) error {
	rep, err := e.Judge()
	if err != nil {
		return err
	}
	if folder != "" {
		if err := writeReport(folder, rep); err != nil {
			return err
		}
	}
	if g.JSON() {
		if err := cli.PrintJSON(cmd, rep); err != nil {
			return err
		}
	} else {
		fmt.Fprint(cmd.OutOrStdout(), reportText(rep))
	}
	code := exitNotProven
	switch rep.Outcome {
	case chaos.Valid:
		if data != "" {
			_ = os.RemoveAll(data) // a leftover temporary directory does not fail the run
		}
		return nil
	case chaos.Violated:
		code = ExitViolated
	}
	why := fmt.Errorf("%s: %s", rep.Outcome, strings.Join(rep.Why, "; "))
	if data != "" {
		why = fmt.Errorf("%w; data and logs in %s", why, data)
	}
	return &cli.CodedError{Code: code, Err: why}
}

// writeReport writes a report in human-readable and machine-readable form, together with its evidence.
func writeReport(dir string, rep *chaos.Report) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for name, content := range map[string]any{"report.json": rep, EvidenceFile: rep.Evidence} {
		b, err := json.Marshal(content)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, name), append(b, '\n'), 0o644); err != nil {
			return err
		}
	}
	page, err := os.Create(filepath.Join(dir, "report.html"))
	if err != nil {
		return err
	}
	return errors.Join(rep.WritePage(page), page.Close())
}

// reportText returns the summary that is printed at the end of a run.
func reportText(rep *chaos.Report) string {
	var b strings.Builder
	second := func(ms int64) string { return fmt.Sprintf("%.1fs", float64(ms)/1000) }
	faults := cli.NewTable(&b, "FAULT", "NODE", "EFFECT", "DURATION", "LONGEST OUTAGE", "RECOVERY", "CONFIRMED")
	for _, f := range rep.Faults {
		faults.Row(f.Kind, f.Who(), f.What, second(f.Lasted()), second(f.Silence), second(f.Recovery()), cli.YesNo(f.Confirmed))
	}
	_ = faults.Flush() // writes to memory cannot fail
	if len(rep.MissingFaults) > 0 {
		fmt.Fprintf(&b, "requested faults that did not occur: %s\n", strings.Join(rep.MissingFaults, ", "))
	}
	b.WriteByte('\n')
	promises := cli.NewTable(&b, "GUARANTEE", "WORKLOAD", "CHECKED", "HELD")
	for _, p := range rep.Promises {
		held := cli.YesNo(len(p.Broken) == 0)
		if (p.Checked == 0 || !p.Sharp) && len(p.Broken) == 0 {
			held = string(chaos.NotProven)
		}
		promises.Row(p.Promise, p.Workload, fmt.Sprint(p.Checked), held)
	}
	_ = promises.Flush()
	for _, p := range rep.Promises {
		if p.Note != "" {
			fmt.Fprintf(&b, "\n%s: %s", p.Workload, p.Note)
		}
	}
	if rep.Secure {
		fmt.Fprintf(&b, "\nrotations of the cluster key and the CA: %d", rep.Rotations)
	}
	found, told := rep.Sharp()
	fmt.Fprintf(&b, "\nthe checkers detected %d of %d injected false results\n%s\nto reproduce: %s\n", found, told, rep.Line(), rep.Command)
	return b.String()
}
