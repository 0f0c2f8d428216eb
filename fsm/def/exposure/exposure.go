// Package exposure finds workflow steps in which run-time data can redirect a secret. It runs before a
// definition is proposed, and its findings are only warnings. The state machine does not import it.
package exposure

import (
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// These limits keep the warnings of one definition small enough for response headers.
const (
	maxWarnings  = 20
	maxCaseBytes = 64 // of the name of a case in a path
)

// Warnings reports each step that references a secret and takes its destination from data. A destination is
// the host of a URL, a task type, a list of tasks or a definition. Data is the value of any expression
// except a secret or an environment variable. Invalid JSON has no warnings.
func Warnings(source []byte) []def.Problem {
	if !expr.MayNameSecret(source) {
		return nil
	}
	canonical, err := expr.Canon(source)
	if err != nil {
		return nil
	}
	var s scanner
	s.steps("tasks", member(canonical, "tasks"))
	return s.warnings
}

type scanner struct {
	warnings []def.Problem
	visited  int // steps; the source may be invalid, and have more than def.MaxNodes
}

// steps checks a list of steps, including the steps that they contain.
func (s *scanner) steps(path string, list []byte) {
	i := 0
	for step := range expr.Elements(list) {
		if s.visited++; s.visited > def.MaxNodes {
			return
		}
		at := path + "[" + strconv.Itoa(i) + "]."
		i++
		s.step(at, step)
		if undo := member(step, "pawl", "compensation"); undo != nil {
			s.step(at+"pawl.compensation.", undo)
			s.steps(at+"pawl.compensation.subWorkflowParam.workflowDefinition.tasks", member(undo, "subWorkflowParam", "workflowDefinition", "tasks"))
		}
		for _, nested := range []string{"loopOver", "defaultCase", "subWorkflowParam.workflowDefinition.tasks"} {
			s.steps(at+nested, member(step, strings.Split(nested, ".")...))
		}
		for name, branch := range expr.Members(member(step, "decisionCases")) {
			s.steps(at+"decisionCases."+strings.ToValidUTF8(name[:min(len(name), maxCaseBytes)], ""), branch)
		}
		n := 0
		for branch := range expr.Elements(member(step, "forkTasks")) {
			s.steps(at+"forkTasks["+strconv.Itoa(n)+"]", branch)
			n++
		}
	}
}

func (s *scanner) step(at string, step []byte) {
	inputs := references(member(step, "inputParameters"))
	if len(s.warnings) == maxWarnings || !slices.ContainsFunc(inputs, isSecret) {
		return
	}
	for _, d := range destinations(step) {
		text, _ := expr.Unquote(member(step, d.path...))
		if d.noun == "host" {
			text = authority(text)
		}
		if slices.ContainsFunc(references(expr.AppendString(nil, text)), isData) {
			s.warnings = append(s.warnings, def.Problem{Path: at + strings.Join(d.path, "."),
				Message: "the step references a secret and takes its " + d.noun + " from data, so the supplier of that data can obtain the secret; " +
					"use a constant or ${workflow.env.NAME}"})
			return
		}
	}
}

// destination is a field of a step that determines the recipient of the step's input.
type destination struct {
	noun string
	path []string
}

func destinations(step []byte) []destination {
	input := func(noun string, path ...string) destination {
		return destination{noun, append([]string{"inputParameters"}, path...)}
	}
	text := func(field string) string {
		value, _ := expr.Unquote(member(step, field))
		return value
	}
	switch text("type") {
	case "HTTP", "HTTP_POLL":
		return []destination{input("host", "http_request", "uri"), input("host", "uri")}
	case "CALL_MCP_TOOL", "LIST_MCP_TOOLS":
		return []destination{input("host", "mcpServer")}
	case "KAFKA_PUBLISH":
		return []destination{input("broker address", "kafka_request", "bootStrapServers")}
	case "DYNAMIC":
		return []destination{input("task type", text("dynamicTaskNameParam"))}
	case "FORK_JOIN_DYNAMIC":
		return []destination{input("task list", text("dynamicForkTasksParam")), input("task list", text("dynamicForkJoinTasksParam")),
			input("task type", "forkTaskName"), input("task type", "forkTaskType"), input("definition", "forkTaskWorkflow")}
	case "SUB_WORKFLOW":
		return []destination{{"definition", []string{"subWorkflowParam", "workflowDefinition"}}, {"definition", []string{"subWorkflowParam", "name"}}}
	case "START_WORKFLOW":
		return []destination{input("definition", "startWorkflow", "workflowDef"), input("definition", "startWorkflow", "name")}
	}
	return nil
}

// authority returns a URL template without its path, query and fragment.
func authority(url string) string {
	depth := 0
	for i := 0; i < len(url); i++ {
		switch c := url[i]; {
		case c == '{':
			depth++
		case c == '}':
			depth = max(0, depth-1)
		case depth > 0:
		case strings.HasPrefix(url[i:], "://"):
			i += len("//")
		case c == '/' || c == '?' || c == '#':
			return url[:i]
		}
	}
	return url
}

// member returns the value at a path of keys, or nil.
func member(value []byte, path ...string) []byte {
	for _, key := range path {
		value, _ = expr.Get(value, key)
	}
	return value
}

func references(value []byte) []expr.Ref {
	t, err := expr.ParseTemplateAt("", value)
	if err != nil {
		return nil
	}
	return t.Refs()
}

func isSecret(r expr.Ref) bool { return r.Root == "workflow" && r.Second == "secrets" }

func isData(r expr.Ref) bool {
	return r.Root != "workflow" || r.Second != "secrets" && r.Second != "env"
}
