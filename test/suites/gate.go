package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
)

// runGate runs the named parts, or else all parts of the release gate, also after a failure. It records each pass.
func runGate(ctx context.Context, out io.Writer, parts []string, runPart func(context.Context, string) error) error {
	if len(parts) == 0 {
		parts = gateParts()
	}
	if _, err := readPasses(); err != nil {
		return err
	}
	if err := checkParts(parts); err != nil {
		return err
	}
	var failed []string
	for _, part := range parts {
		commit, changed, err := headCommit()
		if err != nil {
			return err
		}
		if changed {
			fmt.Fprintf(out, "The checkout has uncommitted changes, so a pass of %s will not be recorded.\n", part)
		}
		if err = runPart(ctx, part); err == nil && !changed {
			err = recordIfUnchanged(out, pass{part, commit})
		}
		if err != nil {
			fmt.Fprintf(out, "The part %s failed: %v\n", part, err)
			failed = append(failed, part)
		}
		if ctx.Err() != nil {
			return errors.New("interrupted")
		}
	}
	fmt.Fprint(out, describePasses())
	if failed != nil {
		return fmt.Errorf("these parts failed: %s", strings.Join(failed, " "))
	}
	return nil
}

// recordIfUnchanged records a pass only if the suites can have seen no other files than those of its commit.
func recordIfUnchanged(out io.Writer, p pass) error {
	commit, changed, err := headCommit()
	if err != nil {
		return err
	}
	if changed || commit != p.commit {
		fmt.Fprintf(out, "The checkout changed during the run, so the pass of %s is not recorded. \"make sweep\" uses a separate checkout.\n", p.part)
		return nil
	}
	fmt.Fprintf(out, "The part %s passed at %s. Commit %s.\n", p.part, p.commit, passFile)
	return recordPass(p)
}
