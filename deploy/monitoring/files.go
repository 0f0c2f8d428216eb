package monitoring

import (
	"fmt"
	"regexp"
	"strings"
)

// Files returns the content of every generated file, by its path from the root of the repository.
func Files() (map[string][]byte, error) {
	rules, err := ruleFile()
	if err != nil {
		return nil, fmt.Errorf("encode the rules: %w", err)
	}
	shipped := map[string][]byte{"alerts.yaml": rules}
	for _, d := range dashboards {
		if shipped["dashboards/"+d.name+".json"], err = d.encode(); err != nil {
			return nil, fmt.Errorf("encode the dashboard %s: %w", d.name, err)
		}
	}
	files := map[string][]byte{"docs/alerts.md": runbook()}
	for name, content := range shipped {
		files["deploy/monitoring/"+name] = content
		files["deploy/helm/pawl/files/"+name] = content // a chart cannot read files outside its directory
	}
	return files, nil
}

// selector matches a metric name and its label matchers. Variables in matchers must have the form $name.
var selector = regexp.MustCompile(`\b(up|(?:pawl|process|go)_\w+)\b(?:\{([^}]*)\})?`)

// scoped adds label matchers to every metric in a query, so that the tables need not repeat them.
func scoped(query, matchers string) string {
	return selector.ReplaceAllStringFunc(query, func(s string) string {
		if s == "pawl_namespace" { // This label looks like a metric.
			return s
		}
		m := selector.FindStringSubmatch(s)
		return m[1] + "{" + strings.TrimSuffix(matchers+", "+m[2], ", ") + "}"
	})
}
