// Command released runs the unedited tests, examples and conformance workers of past releases against the
// current SDKs and server. It fails unless the failures are exactly those in differences.yaml.
// Run it with "make released"; README.md describes the rules.
package main

import (
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	suiteDir = "test/released"
	// maxParallel limits the programs that run at once. They mostly wait, but each starts its own servers.
	maxParallel = 3
)

var (
	buildOnly = flag.Bool("build", false, "only compile the Go programs")
	pattern   = flag.String("programs", "", "a regular expression that selects programs by release and name, and runs all their tests")
	from      = flag.String("from", "", `"last" selects only the last release, and "older" selects all others`)
)

func main() {
	log.SetFlags(0)
	flag.Parse()
	if err := run(flag.Args()); err != nil {
		log.Fatal(err)
	}
}

// run takes an argument VERSION=SOURCE_DIRECTORY for each release, oldest first.
func run(args []string) error {
	selector, err := regexp.Compile(*pattern)
	if err != nil {
		return fmt.Errorf("-programs: %w", err)
	}
	if !slices.Contains([]string{"", "last", "older"}, *from) {
		return fmt.Errorf("-from is %q, want last or older", *from)
	}
	programs, err := loadPrograms(args)
	if err != nil {
		return err
	}
	last := programs[len(programs)-1].release
	if *pattern == "" {
		programs = selectPrograms(programs)
	} else {
		programs = slices.DeleteFunc(programs, func(p *program) bool { return p.private || !selector.MatchString(p.String()) })
	}
	if *from != "" {
		programs = slices.DeleteFunc(programs, func(p *program) bool { return (p.release == last) != (*from == "last") })
	}
	if len(programs) == 0 {
		return fmt.Errorf("no public program matches %q", *pattern)
	}
	// Compiling beside running tests would cause timeouts. Compile errors are results, which the run reports.
	for _, p := range programs {
		if p.build != nil {
			p.build()
		}
	}
	if *buildOnly {
		return nil
	}
	return runPrograms(programs)
}

func loadPrograms(args []string) (programs []*program, err error) {
	if len(args) == 0 {
		return nil, errors.New("no release is given, want arguments VERSION=SOURCE_DIRECTORY")
	}
	for _, arg := range args {
		version, source, ok := strings.Cut(arg, "=")
		if !ok {
			return nil, fmt.Errorf("the argument is %q, want VERSION=SOURCE_DIRECTORY", arg)
		}
		r, err := stageRelease(version, source)
		if err != nil {
			return nil, fmt.Errorf("stage release %s: %w", version, err)
		}
		for _, found := range [][]*program{r.conformancePrograms(), r.goPrograms(), r.pythonPrograms(), r.typeScriptPrograms()} {
			if len(found) == 0 {
				return nil, fmt.Errorf("release %s must have conformance workers, and tests in Go, Python and TypeScript", version)
			}
			programs = append(programs, found...)
		}
	}
	text, err := os.ReadFile(differencesFile)
	if err == nil {
		err = assignDifferences(text, programs)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", differencesFile, err)
	}
	return programs, nil
}

func runPrograms(programs []*program) error {
	var all sync.WaitGroup
	problems := make([]error, len(programs))
	slots := make(chan struct{}, maxParallel)
	for i, p := range programs {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			start := time.Now()
			results := p.run(p)
			status := "ok  "
			if problems[i] = p.verify(results); problems[i] != nil {
				status = "FAIL"
			}
			fmt.Printf("%s %s: %d checks in %.0f s\n%s", status, p, len(results), time.Since(start).Seconds(), p.listedFailures(results))
		})
	}
	all.Wait()
	return errors.Join(problems...)
}
