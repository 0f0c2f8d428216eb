package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/fsm/def"
	pawl "github.com/pawlhq/pawl/sdk"
)

// What an import does about a document.
const (
	planNew     = "new"
	planChanged = "changed"
	planSame    = "same"
	planRefused = "refused"
)

// importPlan says what an import does, and afterwards what it did.
type importPlan struct {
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
	Kind     string    `json:"kind"`
	Name     string    `json:"name"`
	Version  int32     `json:"version"`
	Plan     string    `json:"plan"`
	Note     string    `json:"note,omitempty"`
	Problems []finding `json:"problems,omitempty"`
	Position string    `json:"position,omitempty"` // once it is registered

	doc doc
}

// title names a document that may be refused.
func (s *importStep) title() string {
	if s.Version == 0 {
		return s.Name
	}
	return s.Name + " version " + strconv.Itoa(int(s.Version))
}

func (p *importPlan) changes() int { return p.Counts.New + p.Counts.Changed }

// fill judges each document by the validator, then by what the cluster has.
func (p *importPlan) fill(ctx context.Context, g *globals, c *pawl.Client, docs []doc) error {
	p.Documents = []*importStep{}
	engines, err := builtin.NewPool(builtin.PoolConfig{})
	if err != nil {
		return err
	}
	defer engines.Close()
	parsing, cancel := context.WithTimeout(ctx, scriptsWithin)
	defer cancel()
	seen := map[string]bool{}
	var valid []doc
	for _, d := range inOrder(docs) {
		s := &importStep{Kind: kindOf(d.shape).word, doc: d}
		s.Name, s.Version = outlineOf(d)
		if s.Problems, err = problemsOf(parsing, engines, d, onServer); err != nil {
			return err
		}
		if title := s.Kind + " " + s.title(); len(s.Problems) == 0 && seen[title] {
			s.Problems = []finding{{Message: "appears twice in the server's list"}}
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
		if err := g.once(ctx, func(ctx context.Context) error { return p.compare(ctx, c, s, brought) }); err != nil {
			return err
		}
		p.count(s.Plan)
	}
	return g.once(ctx, func(ctx context.Context) error { return p.findUnset(ctx, c) })
}

// outlineOf gives the name and version that a document claims, valid or not.
func outlineOf(d doc) (name string, version int32) {
	if d.name != "" {
		return d.name, d.version
	}
	all := map[string]json.RawMessage{}
	_ = json.Unmarshal(d.source, &all) // what is no object has no name
	_ = json.Unmarshal(all["name"], &name)
	if d.shape == def.ShapeWorkflow || d.shape == def.ShapeSchema {
		_ = json.Unmarshal(all["version"], &version)
	}
	return name, version
}

func (p *importPlan) count(plan string) {
	switch plan {
	case planNew:
		p.Counts.New++
	case planChanged:
		p.Counts.Changed++
	case planSame:
		p.Counts.Same++
	case planRefused:
		p.Counts.Refused++
	}
}

// compare decides about a document by what the cluster has of its name.
func (p *importPlan) compare(ctx context.Context, c *pawl.Client, s *importStep, brought map[string]*def.TaskType) error {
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
	source, err := kindOf(s.doc.shape).get(ctx, c, s.doc)
	known := !errors.Is(err, pawl.ErrNotFound)
	if err != nil && known {
		return err
	}
	if !known {
		s.Plan = planNew
		return p.introduce(s)
	}
	differ := differences(s.doc.shape, []byte(source), s.doc.source)
	if len(differ) == 0 {
		s.Plan = planSame
		return nil
	}
	s.Plan, s.Note = planChanged, "differs in "+strings.Join(differ, ", ")
	s.add(limitOf(s.doc))
	if s.doc.shape == def.ShapeSchedule {
		// The other server may be paused just because this one took over. The machine keeps
		// one that is paused here paused.
		return s.setPaused(false)
	}
	return nil
}

// introduce says what is special about a document that is new here.
func (p *importPlan) introduce(s *importStep) error {
	var d struct {
		Event  string
		Paused bool
	}
	if err := json.Unmarshal(s.doc.source, &d); err != nil {
		return err
	}
	switch {
	case s.doc.shape == def.ShapeEventHandler:
		s.Note = feedOf(d.Event)
	case s.doc.shape != def.ShapeSchedule || p.running:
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
func limitOf(d doc) string {
	var x struct {
		RateLimitPerFrequency, RateLimitFrequencyInSeconds json.Number
		RateLimitConfig                                    struct{ ConcurrentExecLimit json.Number }
		StartWorkflowRequest                               struct{ Priority json.Number }
	}
	_ = json.Unmarshal(d.source, &x) // what cannot be read has been refused
	set := func(n json.Number) bool { return n != "" && n != "0" }
	switch {
	case d.shape == def.ShapeTaskType && set(x.RateLimitPerFrequency):
		return "its limit is enforced here: " + x.RateLimitPerFrequency.String() + " tasks in " + cmp.Or(x.RateLimitFrequencyInSeconds.String(), "1") + " s"
	case d.shape == def.ShapeWorkflow && set(x.RateLimitConfig.ConcurrentExecLimit):
		return "its limit is enforced here: " + x.RateLimitConfig.ConcurrentExecLimit.String() + " at a time"
	case d.shape == def.ShapeSchedule && set(x.StartWorkflowRequest.Priority):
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
	if err := json.Unmarshal(s.doc.source, &all); err != nil {
		return err
	}
	delete(all, "pausedReason")
	delete(all, "nextRunTime") // of the other server
	all["paused"] = json.RawMessage(strconv.FormatBool(paused))
	if paused {
		all["pausedReason"] = json.RawMessage(strconv.Quote(pausedReason))
	}
	source, err := plainJSON(all)
	s.doc.source = source
	return err
}

// differences names the fields in which two documents differ in meaning. Whether a schedule
// runs is none: the other server may be paused just because this one took over.
func differences(shape def.Shape, a, b []byte) []string {
	return slices.DeleteFunc(shape.Differences(a, b), func(path string) bool {
		return shape == def.ShapeSchedule && (path == "paused" || path == "pausedReason")
	})
}
