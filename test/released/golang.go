package main

import (
	"encoding/json"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
)

var (
	// inSDKPackage matches a test that is part of an SDK package, and can therefore use its unexported names.
	inSDKPackage = regexp.MustCompile(`(?m)^package (pawl[a-z]*|sdktest)$`)
	// serverImport matches an import of the server's implementation.
	serverImport = regexp.MustCompile(`"github\.com/pawlhq/pawl/(fsm|cluster|transport)["/]`)
	goTest       = regexp.MustCompile(`(?m)^func Test|^\s*// Output:`)
	goTestName   = regexp.MustCompile(`(?m)^func (Test\w+)\(t `)
)

// writeOverlay writes the file for "go build -overlay" that replaces the current tests and examples with the released
// ones. Import paths stay the same, so no file is edited and the server's packages come from the build cache.
func (r *release) writeOverlay(sourceFiles []string) error {
	replace := map[string]string{} // An empty value hides the file.
	for _, dir := range []string{"sdk", "examples", "test/conformance"} {
		current, err := listFiles(dir)
		if err != nil {
			return err
		}
		for _, name := range current {
			// export_test.go depends on the implementation, so the current one stays.
			if staged.MatchString(dir+"/"+name) && path.Base(name) != "export_test.go" {
				replace[dir+"/"+name] = ""
			}
		}
	}
	// Released tests may import helper packages that have moved since.
	for _, name := range sourceFiles {
		if _, err := os.Stat(path.Dir(name)); os.IsNotExist(err) && path.Ext(name) == ".go" {
			replace[name] = filepath.Join(r.source, name)
		}
	}
	for _, name := range r.find(`\.go$|^examples/`) {
		if !inSDKPackage.MatchString(r.files[name]) {
			replace[name] = filepath.Join(r.dir, name)
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return err
	}
	return os.WriteFile(r.dir+"/overlay.json", text, 0o644)
}

// goPrograms returns a program for each Go package. A package without public tests is only compiled.
func (r *release) goPrograms() (programs []*program) {
	var dirs []string
	for _, name := range r.find(`^(sdk|examples|manual)/.*\.go$`) {
		if dir := path.Dir(name); !slices.Contains(dirs, dir) {
			dirs = append(dirs, dir)
		}
	}
	for _, dir := range dirs {
		tests := r.find("^" + regexp.QuoteMeta(dir) + `/\w+_test\.go$`)
		tests = slices.DeleteFunc(tests, func(name string) bool { return inSDKPackage.MatchString(r.files[name]) })
		p := &program{release: r, name: dir, files: tests}
		if !strings.HasPrefix(dir, "sdk") {
			p.files = r.find("^" + regexp.QuoteMeta(dir) + `/(.*\.go|[^/]*\.json)$`)
		}
		p.private = len(p.files) == 0
		p.run = func(p *program) []result { return []result{p.build()} }
		switch {
		case r.anyContains(tests, serverImport) && strings.HasPrefix(dir, "examples/"):
			p.build = r.goBuild(dir, "list", "-export")
		case !r.anyContains(tests, goTest):
			p.build = r.goBuild(dir, "list", "-export", "-test")
		default:
			p.build = r.goTestBuild(dir)
			p.run = func(p *program) []result { return runGoTests(p, dir) }
		}
		programs = append(programs, p)
	}
	return programs
}

// goTestsRepeatedIn returns the tests of an older SDK package whose files are identical in a later release.
// It omits the tests that have an expected failure.
func (p *program) goTestsRepeatedIn(later []*release) (tests []string) {
	for _, name := range p.sdkTestFiles() {
		if slices.ContainsFunc(later, func(other *release) bool { return p.isIdenticalIn(other, name) }) {
			for _, match := range goTestName.FindAllStringSubmatch(p.release.files[name], -1) {
				tests = append(tests, match[1])
			}
		}
	}
	return slices.DeleteFunc(tests, func(test string) bool {
		return slices.ContainsFunc(p.differences, func(d difference) bool { return strings.HasPrefix(d.Test+"/", test+"/") })
	})
}

// conformancePrograms returns a program for each conformance worker. It runs under the driver of its own release,
// because the cases hold the released expectations.
func (r *release) conformancePrograms() (programs []*program) {
	for _, driver := range r.find(`/conformance/conformance_test\.go$`) {
		dir := path.Dir(driver)
		build := r.goTestBuild(dir)
		for _, language := range []string{"go", "python", "typescript"} {
			worker := dir + "/programs/" + language
			programs = append(programs, &program{
				release: r, name: worker, files: r.below(worker), build: build,
				run: func(p *program) []result { return runConformance(p, dir, language) },
			})
		}
	}
	return programs
}

func (r *release) goTestBuild(dir string) func() result {
	return r.goBuild(dir, "test", "-c", "-vet=off", "-ldflags=-s -w", "-o", r.testBinary(dir))
}

// goBuild returns a function that runs a go command for a released package once.
func (r *release) goBuild(dir string, args ...string) func() result {
	command := slices.Concat([]string{"go"}, args, []string{"-overlay", r.dir + "/overlay.json", "./" + dir})
	return sync.OnceValue(func() result { return r.execute(compileCheck, r.root, command...) })
}

// testBinary returns a path outside the staged tree, so that a later run does not link an unchanged binary again.
func (r *release) testBinary(dir string) string {
	return filepath.Join(filepath.Dir(r.dir), strings.ReplaceAll(dir, "/", "-")+".test")
}

// runGoTests runs the test binary of dir. A timeout ends the whole process, so each test that hangs runs separately.
func runGoTests(p *program, dir string) []result {
	results := []result{p.build()}
	if results[0].failed {
		return results
	}
	hanging := p.hangingTests()
	for _, test := range hanging {
		results = append(results, only(p.release.runTestBinary(dir, "-test.timeout=20s", "-test.run="+anyOf(test)), test)...)
	}
	skip := "-test.skip=" + anyOf(slices.Concat(hanging, p.skipped)...)
	return append(results, p.release.runTestBinary(dir, "-test.parallel=3", "-test.timeout=15m", skip)...)
}

// runConformance runs the cases of the driver in dir with one worker. The cases that hang run separately, with a short deadline.
func runConformance(p *program, dir, language string) []result {
	results := []result{p.build()}
	if results[0].failed {
		return results
	}
	prefix := "TestConformance/" + language + "/plain/"
	run := func(flags ...string) []result {
		cases := p.release.runTestBinary(dir, append(flags, "-test.timeout=15m", "-test.run=^TestConformance$",
			"-pawl", p.release.root+"/bin/pawl", "-languages", language, "-modes=plain")...)
		for i := range cases {
			cases[i].test = strings.TrimPrefix(cases[i].test, prefix)
		}
		return cases
	}
	hanging := p.hangingTests()
	if len(hanging) > 0 {
		results = append(results, run("-deadline=30s", "-cases="+anyOf(hanging...))...)
	}
	return append(results, run("-deadline=4m", "-test.skip="+prefix+anyOf(hanging...))...)
}

func (p *program) hangingTests() (tests []string) {
	for _, d := range p.differences {
		if d.Hangs {
			tests = append(tests, d.Test)
		}
	}
	return tests
}

// anyOf returns a regular expression that matches exactly these test names.
func anyOf(tests ...string) string { return "^(" + strings.Join(tests, "|") + ")$" }

// only returns the results of one test.
func only(results []result, test string) []result {
	return slices.DeleteFunc(results, func(r result) bool { return r.test != test })
}

func (r *release) runTestBinary(dir string, flags ...string) []result {
	command := append([]string{"go", "tool", "test2json", r.testBinary(dir), "-test.v=test2json"}, flags...)
	return goResults(r.execute(processCheck, filepath.Join(r.dir, dir), command...))
}
