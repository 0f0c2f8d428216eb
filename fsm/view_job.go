package fsm

import (
	"bytes"
	"strings"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
)

// maxGrantScan bounds the steps that HasWorkflowWith looks at.
const maxGrantScan = 100_000

// StartName returns the name that permissions use for an execution: its definition's name, with access.JobPrefix
// for a job. It returns "" for an unknown execution.
func (v View) StartName(id ExecID) string {
	e, ok := stateOf(v).find(id)
	if !ok {
		return ""
	}
	p := stateOf(v).planOf(e)
	if def.IsJob(p.Source) && !v.isRegistered(p) {
		return join(access.JobPrefix, p.Name)
	}
	return p.Name
}

func (v View) isRegistered(p *def.Plan) bool {
	d, _ := v.Definition(p.Name, p.Version)
	return bytes.Equal(d.Source, p.Source)
}

// HasWorkflowWith reports whether a pattern matches a registered workflow that has the name of a task type, or
// that uses the type in a step or a compensation. It also returns true if there are too many steps to check.
func (v View) HasWorkflowWith(pattern, taskType string) bool {
	prefix, _, wildcard := strings.Cut(pattern, "*")
	left := maxGrantScan
	for k, d := range stateOf(v).definitions.From(definitionKey{name: prefix}) {
		if !strings.HasPrefix(k.name, prefix) || !wildcard && k.name != prefix {
			break
		}
		p, _ := stateOf(v).plans.Get(d.plan)
		if left -= len(p.compiled.Nodes); left < 0 || access.Match(pattern, k.name) && (k.name == taskType || p.compiled.Uses(taskType)) {
			return true
		}
	}
	return false
}

// MixesJobAndWorkflow reports whether exactly one of a start and the archived holder of its key is a job. The holder must
// then be loaded, so that State does not return the result of one for the other.
func MixesJobAndWorkflow(b Body, holder *Kept) bool {
	c, ok := b.(*StartExecution)
	return ok && c.Strategy == ReturnExisting && len(holder.Shared) > 0 && def.IsJob(c.Definition) != def.IsJob(holder.Shared[0])
}
