// Command compare compares the speed of two builds, by instruction counts, by system calls and context switches, and by
// timed runs. It prints Markdown tables. "make bench-compare" builds the programs and runs it in the root of the
// repository; see README.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
)

// comparison holds the options of a run.
type comparison struct {
	counted     []countedWorkload
	processes   []processWorkload
	timed       []timedWorkload
	rounds      int
	gate, needs bool
	python      string
	// server replaces the server binary of both builds, unless it is empty.
	server string
	// builds has the base, and then the new build.
	builds [2]build
}

// build is one side of the comparison.
type build struct {
	name   string
	source string // the root of its source tree
	dir    string // the directory with its programs
	// profiles is the directory for its cachegrind files. The two sides have different ones even if they are the same build.
	profiles string
}

func main() {
	c, err := parseFlags(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench-compare:", err)
		os.Exit(2)
	}
	if c.needs {
		fmt.Println(strings.Join(c.files(), " "))
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if err := c.run(ctx, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "bench-compare:", err)
		os.Exit(1)
	}
}

func parseFlags(args []string) (*comparison, error) {
	c, flags := &comparison{}, flag.NewFlagSet("compare [flags] BASE=SOURCE NEW=SOURCE", flag.ExitOnError)
	measure := flags.String("measure", "", "counts, processes or times, separated by commas; the default is all")
	workloads := flags.String("workloads", "", "names or prefixes of workloads, separated by commas; the default is all")
	dir := flags.String("builds", "bin/compare", "the parent of the directories with each build's programs")
	flags.IntVar(&c.rounds, "rounds", 10, "number of runs of each build, for processes and times")
	flags.BoolVar(&c.gate, "gate", false, "fail if a count exceeds that of the base by more than its limit")
	flags.BoolVar(&c.needs, "needs", false, "only list the files that each build's directory must have")
	flags.StringVar(&c.python, "python", "python3", "the Python interpreter")
	flags.StringVar(&c.server, "pawl", "", "a server binary for both builds, in the instruction counts of workers")
	_ = flags.Parse(args) // It exits on an error.
	if err := c.selectWorkloads(*measure, *workloads); err != nil {
		return nil, err
	}
	switch {
	case c.rounds < 2:
		return nil, errors.New("rounds must be at least 2")
	case c.server != "" && len(c.processes)+len(c.timed) > 0:
		return nil, errors.New("process counts and timed runs compare the servers, so PAWL_BINARY needs MEASURE=counts")
	case c.gate && len(c.counted)+len(c.processes) == 0:
		return nil, errors.New("the gate needs at least one instruction count or process count")
	case c.needs:
		return c, nil
	case flags.NArg() != len(c.builds):
		return nil, errors.New("expected two builds as NAME=SOURCE; run make bench-compare")
	}
	for i, side := range []string{"base", "new"} {
		name, source, _ := strings.Cut(flags.Arg(i), "=")
		c.builds[i] = build{name, source, filepath.Join(*dir, name), filepath.Join(*dir, name, "profiles-"+side)}
	}
	return c, nil
}

func (c *comparison) run(ctx context.Context, out io.Writer) error {
	names := [2]string{c.builds[0].name, c.builds[1].name}
	var verdict error
	if len(c.processes) > 0 { // These come first, so that missing privileges are reported at once.
		results, err := c.countProcesses(ctx)
		fmt.Fprintln(out, usageTable(names, results))
		if c.gate {
			verdict = checkUsage(names[0], results)
		}
		if err != nil {
			return errors.Join(verdict, err)
		}
	}
	if len(c.counted) > 0 {
		counts, err := c.countAll(ctx)
		fmt.Fprintln(out, countsTable(names, counts))
		if err != nil {
			return errors.Join(verdict, err)
		}
		if c.gate {
			verdict = errors.Join(verdict, checkCounts(names[0], counts))
		}
	}
	if len(c.timed) > 0 {
		samples, err := c.timeAll(ctx)
		if err != nil {
			return errors.Join(verdict, err)
		}
		fmt.Fprintln(out, timesTable(names, c.timed, samples))
	}
	return verdict
}
