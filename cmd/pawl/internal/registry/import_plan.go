package registry

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// What an import does about a document.
const (
	PlanNew     = "new"
	planChanged = "changed"
	PlanSame    = "same"
	planRefused = "refused"
)

// ImportPlan describes the changes that an import will make, or has made.
type ImportPlan struct {
	From   string   `json:"from"`
	Absent []string `json:"absent"` // what the server has no list of
	Unset  []string `json:"unset"`  // secrets and variables that documents name and the cluster lacks
	Counts struct {
		New     int `json:"new"`
		Changed int `json:"changed"`
		Same    int `json:"same"`
		Refused int `json:"refused"`
	} `json:"counts"`
	Registered int           `json:"registered"`
	Documents  []*importStep `json:"documents"`

	running bool // new schedules run as they do there
}

// importStep is what an import does about one document.
type importStep struct {
	Kind     string        `json:"kind"`
	Name     string        `json:"name"`
	Version  int32         `json:"version"`
	Plan     string        `json:"plan"`
	Note     string        `json:"note,omitempty"`
	Problems []cli.Finding `json:"problems,omitempty"`
	Position string        `json:"position,omitempty"` // once it is registered

	doc Document
}

// title names a document that may be refused.
func (s *importStep) title() string {
	if s.Version == 0 {
		return s.Name
	}
	return s.Name + " version " + strconv.Itoa(int(s.Version))
}

func (p *ImportPlan) changes() int { return p.Counts.New + p.Counts.Changed }

// fill judges each document by the validator, then by what the cluster has.
func (p *ImportPlan) fill(ctx context.Context, g *cli.Globals, c *pawl.Client, docs []Document) error {
	p.Documents = []*importStep{}
	engines, err := builtin.NewPool(builtin.PoolConfig{})
	if err != nil {
		return err
	}
	defer engines.Close()
	parsing, cancel := context.WithTimeout(ctx, scriptsWithin)
	defer cancel()
	seen := map[string]bool{}
	var valid []Document
	for _, d := range inOrder(docs) {
		s := &importStep{Kind: kindOf(d.Shape).word, doc: d}
		s.Name, s.Version = outlineOf(d)
		if s.Problems, err = problemsOf(parsing, engines, d, onServer); err != nil {
			return err
		}
		if title := s.Kind + " " + s.title(); len(s.Problems) == 0 && seen[title] {
			s.Problems = []cli.Finding{{Message: "appears twice in the server's list"}}
		} else {
			seen[title] = true
		}
		if len(s.Problems) == 0 {
			valid = append(valid, d)
		}
		p.Documents = append(p.Documents, s)
	}
	brought := typesOf(valid)
	for _, s := range p.Documents {
		if err := g.WithTimeout(ctx, func(ctx context.Context) error { return p.compare(ctx, c, s, brought) }); err != nil {
			return err
		}
		p.count(s.Plan)
	}
	return g.WithTimeout(ctx, func(ctx context.Context) error { return p.findUnset(ctx, c) })
}

// outlineOf gives the name and version that a document claims, valid or not.
func outlineOf(d Document) (name string, version int32) {
	if d.Name != "" {
		return d.Name, d.version
	}
	all := map[string]json.RawMessage{}
	_ = json.Unmarshal(d.Source, &all) // what is no object has no name
	_ = json.Unmarshal(all["name"], &name)
	if d.Shape == def.ShapeWorkflow || d.Shape == def.ShapeSchema {
		_ = json.Unmarshal(all["version"], &version)
	}
	return name, version
}

func (p *ImportPlan) count(plan string) {
	switch plan {
	case PlanNew:
		p.Counts.New++
	case planChanged:
		p.Counts.Changed++
	case PlanSame:
		p.Counts.Same++
	case planRefused:
		p.Counts.Refused++
	}
}

// compare decides about a document by what the cluster has of its name.
func (p *ImportPlan) compare(ctx context.Context, c *pawl.Client, s *importStep, brought map[string]*def.TaskType) error {
	if len(s.Problems) == 0 {
		unmet, err := unmetAsks(ctx, c, s.doc, brought)
		if err != nil {
			return err
		}
		s.Problems = unmet
	}
	if len(s.Problems) > 0 {
		s.Plan = planRefused
		return nil
	}
	source, err := kindOf(s.doc.Shape).get(ctx, c, s.doc)
	known := !errors.Is(err, pawl.ErrNotFound)
	if err != nil && known {
		return err
	}
	if !known {
		s.Plan = PlanNew
		return p.introduce(s)
	}
	differ := differences(s.doc.Shape, []byte(source), s.doc.Source)
	if len(differ) == 0 {
		s.Plan = PlanSame
		return nil
	}
	s.Plan, s.Note = planChanged, "differs in "+strings.Join(differ, ", ")
	s.add(limitOf(s.doc))
	if s.doc.Shape == def.ShapeSchedule {
		// The other server may be paused just because this one took over. The machine keeps
		// one that is paused here paused.
		return s.setPaused(false)
	}
	return nil
}

// introduce says what is special about a document that is new here.
func (p *ImportPlan) introduce(s *importStep) error {
	var d struct {
		Event  string
		Paused bool
	}
	if err := json.Unmarshal(s.doc.Source, &d); err != nil {
		return err
	}
	switch {
	case s.doc.Shape == def.ShapeEventHandler:
		s.Note = feedOf(d.Event)
	case s.doc.Shape != def.ShapeSchedule || p.running:
	case d.Paused:
		s.Note = "is also paused on the source server"
	default:
		s.Note = "will be imported paused"
		s.add(limitOf(s.doc))
		return s.setPaused(true)
	}
	s.add(limitOf(s.doc))
	return nil
}

// add puts something more into the note.
func (s *importStep) add(more string) {
	if s.Note != "" && more != "" {
		more = s.Note + "; " + more
	}
	s.Note = cmp.Or(more, s.Note)
}

// limitOf names a limit or a priority that acts here and may have been forgotten: most of
// Conductor's servers keep it and do nothing about it.
func limitOf(d Document) string {
	var x struct {
		RateLimitPerFrequency, RateLimitFrequencyInSeconds json.Number
		RateLimitConfig                                    struct{ ConcurrentExecLimit json.Number }
		StartWorkflowRequest                               struct{ Priority json.Number }
	}
	_ = json.Unmarshal(d.Source, &x) // what cannot be read has been refused
	set := func(n json.Number) bool { return n != "" && n != "0" }
	switch {
	case d.Shape == def.ShapeTaskType && set(x.RateLimitPerFrequency):
		return "its limit is enforced here: " + x.RateLimitPerFrequency.String() + " tasks in " + cmp.Or(x.RateLimitFrequencyInSeconds.String(), "1") + " s"
	case d.Shape == def.ShapeWorkflow && set(x.RateLimitConfig.ConcurrentExecLimit):
		return "its limit is enforced here: " + x.RateLimitConfig.ConcurrentExecLimit.String() + " at a time"
	case d.Shape == def.ShapeSchedule && set(x.StartWorkflowRequest.Priority):
		return "its priority is enforced here"
	}
	return ""
}

// feedOf says of a new event handler what it takes for messages to come, when it takes more
// than the handler.
func feedOf(event string) string {
	switch part := strings.SplitN(event, ":", 3); part[0] {
	case "conductor", "webhook":
		return ""
	case "kafka", "nats":
		if len(part) < 3 {
			return "requires the integration " + part[0]
		}
		return "requires the integration " + part[1]
	default:
		return "receives only events from pawl handler publish, because Pawl has no connector for " + part[0]
	}
}

// pausedReason is what an imported schedule says of itself.
const pausedReason = "imported: resume it when the other server no longer runs it"

// setPaused says in a schedule whether it is paused.
func (s *importStep) setPaused(paused bool) error {
	all := map[string]json.RawMessage{}
	if err := json.Unmarshal(s.doc.Source, &all); err != nil {
		return err
	}
	delete(all, "pausedReason")
	delete(all, "nextRunTime") // of the other server
	all["paused"] = json.RawMessage(strconv.FormatBool(paused))
	if paused {
		all["pausedReason"] = json.RawMessage(strconv.Quote(pausedReason))
	}
	source, err := cli.PlainJSON(all)
	s.doc.Source = source
	return err
}

// differences names the fields in which two documents differ in meaning. Whether a schedule
// runs is none: the other server may be paused just because this one took over.
func differences(shape def.Shape, a, b []byte) []string {
	return slices.DeleteFunc(shape.Differences(a, b), func(path string) bool {
		return shape == def.ShapeSchedule && (path == "paused" || path == "pausedReason")
	})
}

// settingNamed finds the secrets and variables that expressions of a document name.
var settingNamed = regexp.MustCompile(`\$\{workflow\.(secrets|env)\.([\w-]+)`)

// findUnset lists what documents that are not refused name and the cluster does not have: no
// server tells its secrets, so somebody has to set them here.
func (p *ImportPlan) findUnset(ctx context.Context, c *pawl.Client) error {
	secrets, err := c.Settings().ListSecrets(ctx, &apiv1.ListSecretsRequest{})
	if err != nil {
		return err
	}
	variables, err := c.Settings().ListVariables(ctx, &apiv1.ListVariablesRequest{})
	if err != nil {
		return err
	}
	set := map[string]bool{}
	for _, x := range secrets.Secrets {
		set["secret "+x.Name] = true
	}
	for _, x := range variables.Variables {
		set["variable "+x.Name] = true
	}
	p.Unset = []string{}
	for _, s := range p.Documents {
		if s.Plan == planRefused {
			continue
		}
		for _, m := range settingNamed.FindAllSubmatch(s.doc.Source, -1) {
			name := "variable " + string(m[2])
			if string(m[1]) == "secrets" {
				name = "secret " + string(m[2])
			}
			if !set[name] {
				set[name] = true // told once
				p.Unset = append(p.Unset, name)
			}
		}
	}
	slices.Sort(p.Unset)
	return nil
}
