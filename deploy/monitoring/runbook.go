package monitoring

import (
	"bytes"
	"cmp"
	_ "embed" // for the introduction
	"fmt"
	"regexp"
	"strings"
)

//go:embed runbook_intro.txt
var runbookIntro string

// labelTemplate matches the Prometheus template for a label in a summary.
var labelTemplate = regexp.MustCompile(`\{\{ (?:or )?\$labels\.(?:pawl_)?(\w+)[^}]*\}\}`)

func runbook() []byte {
	out := bytes.NewBufferString(runbookIntro)
	out.WriteString("\n## All alerts\n\n| Alert | Severity | Fires after | Summary |\n|---|---|---|---|\n")
	for _, g := range alertGroups {
		for _, a := range g.alerts {
			summary := labelTemplate.ReplaceAllStringFunc(a.summary, func(s string) string {
				return "`" + strings.ToUpper(labelTemplate.FindStringSubmatch(s)[1]) + "`"
			})
			fmt.Fprintf(out, "| [%s](%s) | %s | %s | %s |\n", a.name, a.anchor(), a.severity(), cmp.Or(a.wait, "0m"), summary)
		}
	}
	for _, g := range alertGroups {
		fmt.Fprintf(out, "\n## %s\n", g.title)
		for _, a := range g.alerts {
			fmt.Fprintf(out, "\n### %s\n\n%s\n\n```promql\n%s\n```\n\n- **Check:** %s\n- **Fix:** %s\n", a.name, a.meaning, scoped(a.query, ruleJob), a.check, a.fix)
		}
	}
	return out.Bytes()
}
