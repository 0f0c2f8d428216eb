package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
)

const (
	module = "github.com/pawlhq/pawl"
	// tailLines is the number of a suite's last lines that the summary repeats.
	tailLines = 150
	// maxBuffered bounds an incomplete line, and the output that is kept of each running test.
	maxBuffered = 1 << 20
)

// output receives the output of a suite, and records the results of Go tests. It prints the events of
// "go test -json" as plain "go test" does, and copies all other lines.
type output struct {
	to      io.Writer
	partial []byte
	tail    []string
	// running holds the output of unfinished tests, which is printed only if they fail.
	running map[testID][]byte
	// passed holds the longest duration of each passed test and subtest, in seconds.
	passed  map[testID]float64
	skipped []testID
	failed  []testID
}

// event is a line of "go test -json". Test is empty if the event is about the whole package.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

func newOutput(to io.Writer) *output {
	return &output{to: to, running: map[testID][]byte{}, passed: map[testID]float64{}}
}

func (o *output) Write(p []byte) (int, error) {
	for part := range bytes.Lines(p) {
		if o.partial = append(o.partial, part...); part[len(part)-1] != '\n' && len(o.partial) < maxBuffered {
			continue
		}
		if e := (event{}); json.Unmarshal(o.partial, &e) == nil && e.Action != "" {
			o.record(e)
		} else {
			o.print(string(o.partial))
		}
		o.partial = o.partial[:0]
	}
	return len(p), nil
}

func (o *output) record(e event) {
	id := testID{path.Clean("./" + strings.TrimPrefix(e.Package, module)), e.Test}
	switch {
	case e.Test == "":
		if strings.HasPrefix(e.Output, "FAIL") { // a panic or a timeout leaves tests without a result
			o.printRunning(func(x testID) bool { return x.dir == id.dir })
		}
		if e.Output != "PASS\n" && !strings.HasSuffix(e.Output, "[no test files]\n") {
			o.print(e.Output)
		}
	case e.Action == "output":
		text := append(o.running[id], e.Output...)
		o.running[id] = text[max(0, len(text)-maxBuffered):]
	case e.Action == "pass":
		o.passed[id] = max(o.passed[id], e.Elapsed)
		delete(o.running, id)
	case e.Action == "skip":
		o.skipped = append(o.skipped, id)
		delete(o.running, id)
	case e.Action == "fail":
		o.failed = append(o.failed, id)
		o.printRunning(func(x testID) bool { return x == id })
	}
}

// flush prints the output that a command left unfinished.
func (o *output) flush() {
	o.printRunning(func(testID) bool { return true })
	if len(o.partial) > 0 {
		fmt.Fprintln(o)
	}
}

func (o *output) printRunning(selected func(testID) bool) {
	maps.DeleteFunc(o.running, func(id testID, text []byte) bool {
		if selected(id) {
			o.print(string(text))
		}
		return selected(id)
	})
}

func (o *output) print(text string) {
	fmt.Fprint(o.to, text)
	o.tail = slices.AppendSeq(o.tail, strings.Lines(text))
	o.tail = o.tail[max(0, len(o.tail)-tailLines):]
}

// notRun returns the required tests, and their skipped subtests, that never passed.
func (o *output) notRun(required []testID) []testID {
	expected := slices.Clone(required)
	for _, id := range o.skipped {
		if parent, _, _ := strings.Cut(id.name, "/"); slices.Contains(required, testID{id.dir, parent}) && !slices.Contains(expected, id) {
			expected = append(expected, id)
		}
	}
	return slices.DeleteFunc(expected, func(id testID) bool { _, ok := o.passed[id]; return ok })
}
