package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// programs has the sources of the programs that both builds run.
const programs = "test/compare/programs"

// count has the instructions per step or per execution of the base, and then of the new build.
type count struct {
	workload     countedWorkload
	instructions [2]float64
}

func (c count) ratio() float64 { return c.instructions[1] / c.instructions[0] }

// countAll counts both builds at the same time, so that other load on the machine affects them equally.
// After a failure it continues with the other workloads, and returns their counts.
func (c *comparison) countAll(ctx context.Context) (counts []count, err error) {
	for _, w := range c.counted {
		result := count{workload: w}
		var errs [2]error
		var sides sync.WaitGroup
		for i, b := range c.builds {
			sides.Go(func() {
				if result.instructions[i], errs[i] = c.count(ctx, b, w); errs[i] != nil {
					errs[i] = fmt.Errorf("count %s in %s: %w", w.name, b.name, errs[i])
				}
			})
		}
		if sides.Wait(); ctx.Err() != nil {
			return counts, errors.New("interrupted")
		}
		if failure := errors.Join(errs[:]...); failure != nil {
			err = errors.Join(err, failure)
			fmt.Fprintf(os.Stderr, "%s: failed\n", w.name)
			continue
		}
		fmt.Fprintf(os.Stderr, "%s: %.0f and %.0f instructions\n", w.name, result.instructions[0], result.instructions[1])
		counts = append(counts, result)
	}
	return counts, err
}

// count subtracts a short run from a long one, which cancels the start-up and the warm-up.
func (c *comparison) count(ctx context.Context, b build, w countedWorkload) (float64, error) {
	if err := os.MkdirAll(b.profiles, 0o755); err != nil {
		return 0, err
	}
	var totals [2]int64
	measure := func(address string) (err error) {
		// This run registers the function and fills Python's bytecode cache, so that neither counted run has to.
		if _, err := output(ctx, c.command(b, w, address, w.few)); err != nil {
			return err
		}
		for i, executions := range []int{w.few, w.many} {
			profile := filepath.Join(b.profiles, fmt.Sprint(w.name, ".", executions))
			if totals[i], err = instructions(ctx, c.command(b, w, address, executions), profile); err != nil {
				return err
			}
		}
		return nil
	}
	var err error
	if w.needsServer() {
		err = withCluster(ctx, cmp.Or(c.server, filepath.Join(b.dir, "pawl")), 1, func(nodes cluster) error {
			return errors.Join(measure(nodes.address()), nodes.checkLeases(ctx))
		})
	} else {
		err = measure("")
	}
	if err != nil {
		return 0, err
	}
	return w.perUnit(totals[0], totals[1])
}

// perUnit returns the instructions per step or per execution, given the totals of the short and the long run.
func (w countedWorkload) perUnit(short, long int64) (float64, error) {
	if long <= short {
		return 0, fmt.Errorf("%d executions took %d instructions, but %d took %d", w.few, short, w.many, long)
	}
	return float64(long-short) / float64((w.many-w.few)*max(1, w.steps)), nil
}

// command returns the program of a workload, with the settings that make its instruction count repeatable.
func (c *comparison) command(b build, w countedWorkload, address string, executions int) program {
	goEnv := []string{"GOGC=off", "GOMAXPROCS=1", "GODEBUG=asyncpreemptoff=1"}
	if !w.needsServer() {
		return program{[]string{filepath.Join(b.dir, w.program), w.argument, strconv.Itoa(executions)}, goEnv}
	}
	p := c.worker(b, w.program, w.argument, address, w.inFlight, executions)
	switch w.program {
	case "go":
		p.env = append(p.env, goEnv...)
	case "python": // Under valgrind, the default interval would preempt threads that otherwise run until they wait.
		p.env = append(p.env, "PYTHONHASHSEED=1", "SWITCH_INTERVAL_SECONDS=1")
	case "typescript": // --predictable moves the compiler and the garbage collector to the main thread, and fixes their schedules.
		p.args = slices.Insert(p.args, 1, "--predictable", "--hash-seed=1", "--random-seed=1")
	}
	return p
}

// worker returns the program that serves and calls a three-step function, with the default settings of its language.
func (c *comparison) worker(b build, language, style, address string, inFlight, executions int) program {
	path, args := filepath.Join(b.dir, language), []string{address, strconv.Itoa(inFlight), strconv.Itoa(executions)}
	switch language {
	case "go":
		return program{args: slices.Concat([]string{path}, args, []string{"3"})}
	case "python": // -S hides the packages that are installed on the machine.
		return program{append([]string{c.python, "-S", programs + "/python/main.py", style}, args...), []string{"PYTHONPATH=" + path}}
	}
	return program{args: append([]string{"node", programs + "/typescript/main.mjs", filepath.Join(b.source, "sdk/typescript")}, args...)}
}

// instructions runs p under cachegrind, and returns the instructions of all its threads.
func instructions(ctx context.Context, p program, profile string) (int64, error) {
	if err := os.RemoveAll(profile); err != nil {
		return 0, err
	}
	p.args = append([]string{"valgrind", "--quiet", "--tool=cachegrind", "--cache-sim=no", "--fair-sched=yes", "--vgdb=no",
		"--log-file=" + profile + ".log", "--cachegrind-out-file=" + profile}, p.args...)
	if _, err := output(ctx, p); err != nil {
		return 0, err
	}
	text, err := os.ReadFile(profile)
	if err != nil {
		return 0, err
	}
	return parseProfile(string(text))
}

var profileSummary = regexp.MustCompile(`(?m)^summary: *(\d+).*\n`)

// parseProfile returns the total of the event Ir, which is the number of instructions, in a cachegrind file.
func parseProfile(text string) (int64, error) {
	match := profileSummary.FindStringSubmatch(text)
	if match == nil || !strings.Contains(text, "\nevents: Ir") {
		return 0, errors.New("the cachegrind file has no total of instructions")
	}
	return strconv.ParseInt(match[1], 10, 64)
}
