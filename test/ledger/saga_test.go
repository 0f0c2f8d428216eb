//go:build unix

package ledger_test

import "encoding/json"

type object = map[string]any

func encode(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// sagaDefinition translates a program into a JSON workflow with the same output as the interpreters.
func sagaDefinition(s scenario) object {
	definition := workflow("saga", s.program, "")
	if s.has("timeout") {
		definition["timeoutSeconds"], definition["timeoutPolicy"] = timeLimit.Seconds(), "TIME_OUT_WF"
	}
	return definition
}

func workflow(name string, program *node, suffix string) object {
	tasks, result := translate(program, suffix)
	return object{"name": name, "version": 1, "tasks": append(tasks, task("NOOP", "end")), "outputParameters": object{"value": result}}
}

func task(kind, ref string) object {
	return object{"type": kind, "name": ref, "taskReferenceName": ref}
}

// translate returns the tasks of a statement and the template of its result. It unrolls loops.
func translate(n *node, suffix string) (tasks []object, result object) {
	ref, parts := n.ID+suffix, []any{}
	block := func(body *node, suffix string) []object {
		inner, part := translate(body, suffix)
		parts = append(parts, part)
		return inner
	}
	switch n.Op {
	case "pay":
		t := task("SIMPLE", ref)
		t["name"], t["inputParameters"] = n.Step, arguments(n, suffix)
		addCompensation(t, n, suffix)
		return []object{t}, object{"receipt": "${" + ref + ".output.receipt}"}
	case "wait":
		tasks = append(tasks, task("WAIT", ref))
	case "sleep":
		t := task("WAIT", ref)
		t["inputParameters"] = object{"duration": "1s"}
		tasks = append(tasks, t)
	case "seq":
		for _, child := range n.Body {
			tasks = append(tasks, block(child, suffix)...)
		}
	case "loop":
		for i := range n.N {
			tasks = append(tasks, block(n.Body[0], suffix+n.suffix(i))...)
		}
	case "all":
		fork, join := task("FORK_JOIN", ref), task("JOIN", ref+"_join")
		left, right := ref+"_left", ref+"_right"
		fork["forkTasks"] = [][]object{append(block(n.Body[0], suffix), task("NOOP", left)), append(block(n.Body[1], suffix), task("NOOP", right))}
		join["joinOn"] = []string{left, right}
		tasks = append(tasks, fork, join)
	case "child":
		t := task("SUB_WORKFLOW", ref)
		t["inputParameters"] = object{"order": "${workflow.input.order}"}
		t["subWorkflowParam"] = object{"name": ref, "workflowDefinition": workflow(ref, n.Body[0], suffix)}
		for _, p := range n.find(is("pay")) {
			addCompensation(t, p, suffix)
		}
		tasks, parts = append(tasks, t), append(parts, "${"+ref+".output.value}")
	}
	return tasks, object{"parts": parts}
}

func arguments(pay *node, suffix string) object {
	return object{"order": "${workflow.input.order}", "item": pay.ID + suffix, "amount": pay.N, "nonce": "${workflow.input.nonce}"}
}

func addCompensation(task object, pay *node, suffix string) {
	if pay.Undo != "" {
		task["pawl"] = object{"compensation": object{
			"name": "refund", "inputParameters": arguments(pay, suffix), "onlyIfCompleted": task["type"] == "SUB_WORKFLOW",
		}}
	}
}
