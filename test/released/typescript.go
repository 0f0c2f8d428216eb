package main

import (
	"cmp"
	"encoding/json"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	typeScriptTest = regexp.MustCompile(`(\.test|/test/types)\.ts$`)
	sdkImport      = regexp.MustCompile(`/dist/esm/([\w/-]+)\.js`)
	// allowedModules lists the entry points of the package, and two modules that tests of public names need for their setup.
	allowedModules = []string{"index", "testing", "ai", "postgres", "server-process", "types"}
)

// typeScriptPrograms returns a program for each TypeScript test file.
func (r *release) typeScriptPrograms() (programs []*program) {
	for _, name := range r.find(typeScriptTest.String()) {
		programs = append(programs, &program{
			release: r, name: name, run: runTypeScript,
			files:   r.withHelpers(name, typeScriptTest, isPrivateTypeScript),
			private: isPrivateTypeScript(r.files[name]),
		})
	}
	return programs
}

// isPrivateTypeScript reports whether a file imports a private module of the SDK, or the helper that wraps the replay engine.
func isPrivateTypeScript(source string) bool {
	return strings.Contains(source, "'./story.js'") || slices.ContainsFunc(sdkImport.FindAllStringSubmatch(source, -1),
		func(match []string) bool { return !slices.Contains(allowedModules, match[1]) })
}

// runTypeScript type-checks a program and runs its tests. The compiler emits JavaScript despite type errors.
func runTypeScript(p *program) []result {
	r, base := p.release, strings.TrimSuffix(path.Base(p.name), ".ts")
	project := path.Dir(p.name)
	for project != "." && r.files[project+"/tsconfig.json"] == "" {
		project = path.Dir(project)
	}
	source, script, node := filepath.Join(r.dir, path.Dir(p.name)), base+".js", "node"
	if adapterTests.MatchString(p.name) {
		// These tests import helpers from their parent directory, and the AI SDK needs Node 22.
		source, script, node = filepath.Dir(source), "ai/"+script, cmp.Or(os.Getenv("NODE22"), node)
		base = "ai-" + base
	}
	out := filepath.Join(source, "build-"+base)
	if strings.HasPrefix(p.name, "sdk/") {
		out = source + "-" + base // These tests import ../dist, so the output must have the same parent directory.
	}
	var files []string
	for _, name := range p.files {
		if path.Ext(name) == ".ts" {
			files = append(files, filepath.Join(r.dir, name))
		}
	}
	configFile := filepath.Join(source, base+".tsconfig.json")
	config, err := json.Marshal(map[string]any{
		"extends": filepath.Join(r.dir, project, "tsconfig.json"), "include": []string{}, "files": files,
		"compilerOptions": map[string]string{"rootDir": source, "outDir": out},
	})
	if err == nil {
		err = os.WriteFile(configFile, config, 0o644)
	}
	if err != nil {
		return []result{{processCheck, true, err.Error()}}
	}
	results := []result{r.execute(compileCheck, r.dir, r.root+"/sdk/typescript/node_modules/.bin/tsc", "--project", configFile)}
	if !strings.HasSuffix(base, ".test") {
		return results
	}
	run := func(timeoutMillis, pattern string) []result {
		report := filepath.Join(out, "report.xml")
		return junitResults(report, r.execute(processCheck, r.dir, node, "--test", "--test-timeout="+timeoutMillis, "--test-name-pattern="+pattern,
			"--test-reporter=junit", "--test-reporter-destination="+report, "--test-reporter=spec", "--test-reporter-destination=stdout",
			filepath.Join(out, script)))
	}
	// A timeout ends the whole process, so each test that hangs runs separately, and the failure of the process is its own.
	hanging := p.hangingTests()
	for _, test := range hanging {
		for _, own := range run("20000", anyOf(test)) {
			results = append(results, result{test, own.failed, own.output})
		}
	}
	// Node also runs a test if the pattern matches its parent, so the pattern must exclude the root of all tests.
	return append(results, run("300000", "^(?!"+anyOf(append(hanging, "<root>")...)+")")...)
}
