package main

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
)

// inGateRepository changes to a repository with one commit, in which no part has passed. Its .ci/run prints its
// arguments and the file "code", and fails if that file contains "bug".
func inGateRepository(t *testing.T) (first string) {
	inRepository(t, map[string]string{
		passFile: passFileHeader, ".gitignore": "/bin/\n", "code": "first\n",
		".ci/run": "#!/bin/sh\necho \"ran $* on $(cat code)\"\n! grep -q bug code\n",
	})
	for _, name := range selectors {
		t.Setenv(name, "")
	}
	return commitCode(t, "first")
}

func writeFile(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func commitCode(t *testing.T, code string) (commit string) {
	t.Helper()
	writeFile(t, "code", code+"\n")
	_, added := git("add", "--all")
	_, committed := git("-c", "user.name=Test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false", "commit", "--message", code)
	commit, _, err := headCommit()
	if err = errors.Join(added, committed, err); err != nil {
		t.Fatal(err)
	}
	return commit
}

func wantPasses(t *testing.T, want ...string) {
	t.Helper()
	passes, err := readPasses()
	var got []string
	for _, p := range passes {
		got = append(got, p.commit)
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the passes %v (%v), want %v", got, err, want)
	}
}

func TestGateContinuesAfterAFailureAndRecordsOnlyPasses(t *testing.T) {
	commit := inGateRepository(t)
	var out strings.Builder
	err := runGate(t.Context(), &out, nil, func(_ context.Context, part string) error {
		if part == "functions" {
			return errors.New("a bug")
		}
		return nil
	})
	if err == nil || err.Error() != "these parts failed: functions" {
		t.Errorf("got %v, want the failure of functions:\n%s", err, &out)
	}
	wantPasses(t, commit, never, commit, commit, commit)
}

func TestGateRecordsNoPassOfOtherFilesThanACommit(t *testing.T) {
	edit, nothing := func(t *testing.T) { writeFile(t, "code", "edited") }, func(*testing.T) {}
	for name, x := range map[string]struct{ before, during func(*testing.T) }{
		"edit":          {edit, nothing},
		"reverted edit": {edit, func(t *testing.T) { writeFile(t, "code", "first\n") }},
		"new file":      {nothing, func(t *testing.T) { writeFile(t, "new", "") }},
		"commit":        {nothing, func(t *testing.T) { commitCode(t, "second") }},
	} {
		t.Run(name, func(t *testing.T) {
			inGateRepository(t)
			x.before(t)
			var out strings.Builder
			err := runGate(t.Context(), &out, []string{"clusters"}, func(context.Context, string) error { x.during(t); return nil })
			if err != nil || !strings.Contains(out.String(), " recorded.") {
				t.Errorf("got %v, want a pass that is not recorded:\n%s", err, &out)
			}
			wantPasses(t, never, never, never, never, never)
		})
	}
}

func TestGateAndSweepRefuseBadInput(t *testing.T) {
	inGateRepository(t)
	refuses := func(part, want string) {
		t.Helper()
		for _, err := range []error{runGate(t.Context(), t.Output(), []string{part}, nil), sweep(t.Context(), t.Output(), []string{part})} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
	}
	refuses("models-1", "is not one of clusters, functions, compatibility, packaging, search")
	t.Setenv("GOFLAGS", "-trimpath -short")
	refuses("functions", "GOFLAGS has -short")
	t.Setenv("LANGUAGES", "go")
	refuses("functions", "LANGUAGES is set")
	writeFile(t, passFile, "<<<<<<< HEAD\n")
	refuses("functions", passFile+":1:")
}

func TestSweepRunsTheOldestPartOnTheCommittedFiles(t *testing.T) {
	first := inGateRepository(t)
	second, third := commitCode(t, "second"), commitCode(t, "third")
	writeFile(t, passFile, "clusters "+second+"\nfunctions "+third+"\ncompatibility "+first+"\npackaging 0123456789ab\n")
	writeFile(t, "code", "an uncommitted bug")
	for _, want := range []string{"packaging", "search", "compatibility", "clusters"} {
		var out strings.Builder
		if err := sweep(t.Context(), &out, nil); err != nil || !strings.Contains(out.String(), "ran "+want+" on third\n") {
			t.Fatalf("got %v, want a run of %s:\n%s", err, want, &out)
		}
	}
	wantPasses(t, third, third, third, third, third)
	if code, err := os.ReadFile("code"); string(code) != "an uncommitted bug" {
		t.Errorf("the developer's file has %q (%v), want it unchanged", code, err)
	}

	commitCode(t, "a bug")
	if err := sweep(t.Context(), t.Output(), nil); err == nil || !strings.Contains(err.Error(), "the part clusters did not pass") {
		t.Errorf("got %v, want the failure of clusters", err)
	}
	wantPasses(t, third, third, third, third, third)
	if got := describePasses(); strings.Count(got, third+" of 2") != 5 || strings.Count(got, "commits since then: 1\n") != 5 {
		t.Errorf("got %s, want five parts with a date and the age 1", got)
	}
}

func TestMergedBranchesKeepTheNewestPassOfEachPart(t *testing.T) {
	first := inGateRepository(t)
	second := commitCode(t, "second")
	writeFile(t, passFile, "clusters "+second+"\nfunctions never\nclusters "+first+"\nfunctions "+first+"\n")
	wantPasses(t, second, first, never, never, never)
}

func TestOnlyOneSweepRunsAtATime(t *testing.T) {
	inGateRepository(t)
	lock, err := lockSweep()
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if err := sweep(t.Context(), t.Output(), nil); err == nil || !strings.Contains(err.Error(), "another sweep is running") {
		t.Errorf("got %v, want a refusal", err)
	}
}
