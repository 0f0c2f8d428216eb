package main

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// releaseParts returns the sum of the timeouts in each part of make release-check.
func releaseParts() map[string]time.Duration {
	parts := map[string]time.Duration{}
	for _, s := range suites {
		if part, ok := strings.CutPrefix(s.group, release); ok {
			parts[part] += s.timeout
		}
	}
	return parts
}

func TestEachReleasePartIsBoundedByAnHour(t *testing.T) {
	for part, sum := range releaseParts() {
		if limit := groupTimeouts[release+part]; sum > limit || limit > time.Hour {
			t.Errorf("%s: its suites may take %s under a limit of %s, want both within an hour", part, sum, limit)
		}
	}
}

func TestMakeAndTheWorkflowRunEveryReleasePart(t *testing.T) {
	want := slices.Sorted(maps.Keys(releaseParts()))
	for file, pattern := range map[string]string{"test/seeds/seeds.mk": `RELEASE_PARTS = (.*)`, ".github/workflows/release.yml": `part: \[(.*)\]`} {
		text, err := os.ReadFile("../../" + file)
		match := regexp.MustCompile(pattern).FindStringSubmatch(string(text))
		if match == nil {
			t.Fatalf("%s has no list of parts (%v)", file, err)
		}
		if got := slices.Sorted(strings.FieldsSeq(strings.ReplaceAll(match[1], ",", " "))); !slices.Equal(got, want) {
			t.Errorf("%s has the parts %v, want %v", file, got, want)
		}
	}
}

func TestEveryShardIsInAReleasePart(t *testing.T) {
	sharded := regexp.MustCompile(`^(.*)-\d+-of-(\d+)$`)
	for _, s := range suites {
		match := sharded.FindStringSubmatch(s.target)
		if match == nil {
			continue
		}
		count, _ := strconv.Atoi(match[2]) // The pattern accepts only digits.
		for i := range count {
			want := fmt.Sprintf("%s-%d-of-%d", match[1], i+1, count)
			if !slices.ContainsFunc(suites, func(s suite) bool { return s.target == want && strings.HasPrefix(s.group, release) }) {
				t.Errorf("the table has %s, but no release part has %s", s.target, want)
			}
		}
	}
}
