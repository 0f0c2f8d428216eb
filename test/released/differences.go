package main

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

const (
	differencesFile = suiteDir + "/differences.yaml"
	// maxReportedBytes limits the output that is printed for one failure.
	maxReportedBytes = 16 << 10
)

// difference is an expected failure. The header of differences.yaml describes its fields.
type difference struct {
	Programs     []string
	Test, Output string
	Hangs        bool

	kind string
}

// change is an entry of differences.yaml, whose header describes the fields.
type change struct {
	Kind, Change, Corrects  string
	Conflict, Option, Guide string
	Failures                []difference
}

func parseChanges(text []byte) (changes []change, err error) {
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	err = decoder.Decode(&changes)
	return changes, err
}

// assignDifferences parses differences.yaml, and adds each expected failure to its program.
func assignDifferences(text []byte, programs []*program) error {
	changes, err := parseChanges(text)
	if err != nil {
		return err
	}
	for n, c := range changes {
		switch {
		case !slices.Contains([]string{"accepted", "addition", "break", "race"}, c.Kind):
			return fmt.Errorf("entry %d: kind is %q, want accepted, addition, break or race", n+1, c.Kind)
		case c.Change == "" || len(c.Failures) == 0:
			return fmt.Errorf("entry %d: change and failures are required", n+1)
		case c.Kind == "accepted" && c.Corrects == "":
			return fmt.Errorf("entry %d: an accepted difference must name the wrong result in corrects", n+1)
		case c.Kind == "break" && (c.Conflict == "" || c.Option == ""):
			return fmt.Errorf("entry %d: a break needs conflict and option", n+1)
		}
		for _, d := range c.Failures {
			d.kind = c.Kind
			if err := d.assign(programs); err != nil {
				return fmt.Errorf("entry %d: %w", n+1, err)
			}
		}
	}
	return nil
}

func (d difference) assign(programs []*program) error {
	if len(d.Programs) == 0 || d.Test == "" || d.Output == "" {
		return errors.New("each failure needs programs, test and output")
	}
	for _, name := range d.Programs {
		i := slices.IndexFunc(programs, func(p *program) bool { return p.String() == name && !p.private })
		if i < 0 {
			return fmt.Errorf("programs contains %q, want the release and the path of a public program", name)
		}
		programs[i].differences = append(programs[i].differences, d)
	}
	return nil
}

// verify returns an error unless the failures are exactly the listed ones.
func (p *program) verify(results []result) error {
	var problems []error
	report := func(test, problem, output string) {
		if len(output) > maxReportedBytes {
			output = output[:maxReportedBytes/2] + "\n[...]\n" + output[len(output)-maxReportedBytes/2:]
		}
		problems = append(problems, fmt.Errorf("FAIL %s: %q %s\n%s", p, test, problem, output))
	}
	for _, r := range results {
		if r.failed && !slices.ContainsFunc(p.differences, func(d difference) bool { return d.Test == r.test }) {
			report(r.test, "failed, and is not listed in "+differencesFile, r.output)
		}
	}
	for _, d := range p.differences {
		switch i := slices.IndexFunc(results, func(r result) bool { return r.test == d.Test }); {
		case i < 0:
			report(d.Test, "did not run, but is listed in "+differencesFile, "")
		case !results[i].failed && d.kind != "race":
			report(d.Test, "passed; remove it from "+differencesFile, "")
		case results[i].failed && !strings.Contains(results[i].output, d.Output):
			report(d.Test, fmt.Sprintf("failed without the listed output %q", d.Output), results[i].output)
		}
	}
	return errors.Join(problems...)
}

// listedFailures returns a line for each listed test that failed.
func (p *program) listedFailures(results []result) string {
	var lines strings.Builder
	for _, d := range p.differences {
		if slices.ContainsFunc(results, func(r result) bool { return r.test == d.Test && r.failed }) {
			fmt.Fprintf(&lines, "       expected failure (%s): %s\n", d.kind, d.Test)
		}
	}
	return lines.String()
}
