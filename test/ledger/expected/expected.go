// Package expected compares the outcomes of ledger scenarios with the list of known faults in Pawl. It accepts a
// violation only if an entry names both its rule and a feature of its scenario. Only the ledger's families call it.
package expected

import (
	"errors"
	"fmt"
	"slices"
)

// maxLoggedSeeds limits the seeds that the log names for one entry.
const maxLoggedSeeds = 8

// Violation is an error that a family's oracle has found.
type Violation struct {
	// Rule is the name of the violated rule. Entries and planted bugs refer to it.
	Rule, Detail string
}

// Violated returns a *Violation with a formatted detail.
func Violated(rule, format string, args ...any) error {
	return &Violation{rule, fmt.Sprintf(format, args...)}
}

// Error returns a message that starts with the rule.
func (v *Violation) Error() string { return v.Rule + ": " + v.Detail }

// Failure is an entry of the list of known faults.
type Failure struct {
	// Name identifies the entry. Its family must have a scripted case with that name, which always shows the fault.
	Name, Family string
	// Languages lists the SDKs that have the fault. If it is empty, all SDKs have it.
	Languages []string
	// Rule and Feature must both match an outcome.
	Rule, Feature string
	// Rare is set if a run of the release gate's size may miss the fault without the scripted case.
	Rare bool
}

// Outcome is the result of one scenario.
type Outcome struct {
	// Script is the name of a scripted case. If it is empty, the scenario was generated from Seed.
	Script string
	Seed   uint64
	// Features lists the properties of the scenario that can explain a violation.
	Features []string
	// Err is the scenario's first error, or nil. Only a *Violation can be expected.
	Err error
	// Report describes the scenario and its history, for an unexpected error.
	Report string
}

// Run describes the scenarios that one family has run in one language.
type Run struct {
	Family, Language string
	Outcomes         []Outcome
	// Scripted is set if the run includes all scripted cases of the family.
	Scripted bool
	// Full is set if the run has the seeds of the release gate. They must then find each fault that is not rare.
	Full bool
}

// Reporter is the part of testing.T that Check uses.
type Reporter interface {
	Errorf(format string, args ...any)
	Logf(format string, args ...any)
}

// Check reports each unexpected error and each outdated entry as a test error. It logs the seeds of the known faults.
func Check(t Reporter, run Run) { check(t, run, failures) }

func check(t Reporter, run Run, list []Failure) {
	list = entriesOf(list, run.Family, run.Language)
	for _, o := range run.Outcomes {
		if o.Err != nil && !slices.ContainsFunc(list, o.matches) {
			name, selector := fmt.Sprint("seed ", o.Seed), fmt.Sprint("SEEDS=", o.Seed)
			if o.Script != "" {
				name, selector = "case "+o.Script, "CASES="+o.Script
			}
			t.Errorf("%s: %v\nfeatures: %q\n%s\nrepeat with: make ledger LANGUAGES=%s FAMILIES=%s %s",
				name, o.Err, o.Features, o.Report, run.Language, run.Family, selector)
		}
	}
	for _, f := range list {
		checkEntry(t, run, f)
	}
}

func entriesOf(list []Failure, family, language string) []Failure {
	return slices.DeleteFunc(slices.Clone(list), func(f Failure) bool {
		return f.Family != family || f.Languages != nil && !slices.Contains(f.Languages, language)
	})
}

// Unexpected reports whether the outcome has an error that no entry explains.
func (o Outcome) Unexpected(family, language string) bool {
	return o.Err != nil && !slices.ContainsFunc(entriesOf(failures, family, language), o.matches)
}

// matches reports whether an entry explains the outcome. A scripted case can match only its own entry.
func (o Outcome) matches(f Failure) bool {
	var v *Violation
	return errors.As(o.Err, &v) && v.Rule == f.Rule && slices.Contains(o.Features, f.Feature) && (o.Script == "" || o.Script == f.Name)
}

func checkEntry(t Reporter, run Run, f Failure) {
	var seeds []uint64
	hasScript := false
	for _, o := range run.Outcomes {
		hasScript = hasScript || o.Script == f.Name
		switch {
		case o.Script == f.Name && o.Err == nil:
			t.Errorf("case %s passes; if the fault is fixed, delete its entry in test/ledger/expected/failures.go\n%s", f.Name, o.Report)
		case o.Script == f.Name && o.matches(f):
			t.Logf("expected failure %s: %v", f.Name, o.Err)
		case o.matches(f):
			seeds = append(seeds, o.Seed)
		}
	}
	if run.Scripted && !hasScript {
		t.Errorf("the expected failure %s has no scripted case", f.Name)
	}
	if seeds != nil {
		t.Logf("expected failure %s: %d scenarios, including the seeds %v", f.Name, len(seeds), seeds[:min(len(seeds), maxLoggedSeeds)])
	} else if run.Full && !f.Rare {
		t.Errorf("no seed has found the expected failure %s", f.Name)
	}
}
