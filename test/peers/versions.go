package main

import (
	"context"
	"debug/buildinfo"
	"fmt"
	"path/filepath"
	"strings"
)

// libraries names the package of each peer in each language.
var libraries = map[string]map[string]string{
	"go":         {"dbos": "github.com/dbos-inc/dbos-transact-golang", "restate": "github.com/restatedev/sdk-go"},
	"python":     {"dbos": "dbos", "restate": "restate-sdk"},
	"typescript": {"dbos": "@dbos-inc/dbos-sdk", "restate": "@restatedev/restate-sdk"},
}

// versions returns a Markdown table with the installed versions. It fails if a selected component is not installed.
func (b *bench) versions(ctx context.Context) (table string, err error) {
	ask := func(name string, args ...string) string {
		out, failure := output(command(ctx, name, args...))
		if err == nil {
			err = failure
		}
		first, _, _ := strings.Cut(out, "\n")
		return first
	}
	servers := map[string][]string{
		"pawl": {b.pawl, "version"}, "dbos": {filepath.Join(b.postgres, "postgres"), "--version"}, "restate": {restateBinary("restate-server"), "--version"},
	}
	table = header("Versions", b.systems) + "\n|---|" + strings.Repeat("---|", len(b.systems)) + "\n| Server |"
	for _, system := range b.systems {
		table += " " + ask(servers[system][0], servers[system][1:]...) + " |"
	}
	for _, language := range b.languages {
		var runtime, line string
		for _, system := range b.systems {
			library, version := libraries[language][system], "this checkout"
			switch language {
			case "go":
				info, err := buildinfo.ReadFile(filepath.Join(b.programs, system))
				if err != nil {
					return "", err
				}
				runtime = "Go " + strings.TrimPrefix(info.GoVersion, "go")
				for _, module := range info.Deps {
					if module.Path == library {
						version = strings.TrimPrefix(module.Version, "v")
					}
				}
			case "python":
				runtime = ask(python, "--version")
				if library != "" {
					version = ask(python, "-c", fmt.Sprintf("from importlib.metadata import version; print(version(%q))", library))
				}
			case "typescript":
				runtime = "Node " + strings.TrimPrefix(ask(b.node, "--version"), "v")
				if library != "" {
					version = ask(b.node, "-p", fmt.Sprintf("require('./typescript/node_modules/%s/package.json').version", library))
				}
			}
			line += " " + version + " |"
		}
		table += "\n| SDK on " + runtime + " |" + line
	}
	return table + "\n", err
}
