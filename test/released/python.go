package main

import (
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

var (
	pythonTest = regexp.MustCompile(`/(test_\w+|typing_checks)\.py$`)
	// privatePython matches a private module of the SDK, and an import of the helper that wraps the replay engine.
	privatePython = regexp.MustCompile(`\bpawl\._[a-z]|(?m)^(from|import) recorded\b`)
)

// pythonPrograms returns a program for each Python test file.
func (r *release) pythonPrograms() (programs []*program) {
	for _, name := range r.find(pythonTest.String()) {
		p := &program{
			release: r, name: name, run: runPytest,
			files:   append(r.withHelpers(name, pythonTest, privatePython.MatchString), r.find("^"+path.Dir(name)+`/conftest\.py$`)...),
			private: privatePython.MatchString(r.files[name]),
		}
		if path.Base(name) == "typing_checks.py" {
			p.run = runMypy
		}
		programs = append(programs, p)
	}
	return programs
}

func runPytest(p *program) []result {
	r := p.release
	report := filepath.Join(r.dir, p.name+".xml")
	command := []string{r.root + "/sdk/python/.venv/bin/python"}
	if strings.HasPrefix(p.name, "manual/agents/") || adapterTests.MatchString(p.name) { // Only this environment has the agent frameworks.
		modules := r.root + "/sdk/python/src:" + r.dir + "/examples/support-chat"
		command = []string{"env", "PYTHONPATH=" + modules, r.root + "/test/agents/.venv/bin/python"}
	}
	command = append(command, "-m", "pytest", "-q", "--tb=short", "-p", "no:cacheprovider", "-c", "sdk/python/pyproject.toml", "--junitxml", report, p.name)
	return junitResults(report, r.execute(processCheck, r.dir, command...))
}

func runMypy(p *program) []result {
	r := p.release
	return []result{r.execute(compileCheck, r.dir, r.root+"/sdk/python/.venv/bin/mypy", "--config-file", "sdk/python/pyproject.toml", p.name)}
}
