package main

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// changeRows returns the rows of the tables in which the upgrade guide describes changed behaviour.
func changeRows(guide string) (rows []string) {
	for table := range strings.SplitSeq(guide, "\n\n") {
		if strings.HasPrefix(table, "| If your program |") || strings.HasPrefix(table, "| Case |") {
			rows = append(rows, strings.Split(strings.TrimSpace(table), "\n")[2:]...)
		}
	}
	return rows
}

func TestUpgradeGuideAndDifferencesListTheSameChanges(t *testing.T) {
	guide, err := os.ReadFile("../../docs/upgrades.md")
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile("differences.yaml")
	if err != nil {
		t.Fatal(err)
	}
	changes, err := parseChanges(text)
	if err != nil {
		t.Fatal(err)
	}
	rows := changeRows(string(guide))
	untested := slices.Clone(rows)
	for _, c := range changes {
		if c.Guide == "" {
			if c.Kind == "break" {
				t.Errorf("the break %q has no guide; add a row to docs/upgrades.md", c.Change)
			}
			continue
		}
		describes := func(row string) bool { return strings.HasPrefix(row, "| "+c.Guide) }
		if others := slices.DeleteFunc(slices.Clone(rows), describes); len(others) != len(rows)-1 {
			t.Errorf("%d rows of docs/upgrades.md begin with %q, want 1", len(rows)-len(others), c.Guide)
		}
		untested = slices.DeleteFunc(untested, describes)
	}
	for _, row := range untested {
		t.Errorf("no entry of differences.yaml has a program for this row of docs/upgrades.md:\n%s", row)
	}
}
