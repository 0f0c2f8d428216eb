package state

import (
	"cmp"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Build holds the fields of a build that change.
type Build struct {
	Registered, Promoted types.Millis
	Active               types.Millis // the last time at which it is known to have been in use
	Frozen               bool         // it may have received work, so it accepts no further declarations
	Bytes                uint64       // the size of its declarations
	Waker                command.BuildWaker
	Total, Recent        BuildOutcomes
	HasOutsideCalls      bool                  // it has received a task from outside its application
	Omitted              []string              // for NoBuild, the most recent command.PromoteBuild.Omitted that was not empty
	StateVersions        []command.TypeVersion // never changed in place
	Private              []string              // its steps that had another owner at its most recent promotion, sorted
}

func buildFields(f *store.Codec, name *string, b *Build) {
	store.Str(f, 1, name)
	store.Signed(f, 2, &b.Registered)
	store.Signed(f, 3, &b.Promoted)
	store.Signed(f, 4, &b.Active)
	f.Flag(5, &b.Frozen)
	store.Num(f, 6, &b.Bytes)
	store.Str(f, 7, &b.Waker.Sink)
	store.Num(f, 8, &b.Waker.Max)
	store.Each(f, 9, &b.Omitted, store.Str)
	b.Total.fieldsFrom(f, 10)
	b.Recent.fieldsFrom(f, 20)
	store.List(f, 300, &b.StateVersions, (*command.TypeVersion).Fields)
	f.Flag(310, &b.HasOutsideCalls)
	store.Each(f, 330, &b.Private, store.Str)
}

// BuildOutcomes counts the functions and jobs that have ended on a build. A retried execution counts each time.
type BuildOutcomes struct {
	Completed  uint64
	Failed     uint64       // including those that have timed out
	Terminated uint64       // including those that were canceled
	Duration   types.Millis // the sum over the completed executions, without their start delays
}

func (o *BuildOutcomes) fieldsFrom(f *store.Codec, tag int) {
	store.Num(f, tag, &o.Completed)
	store.Num(f, tag+1, &o.Failed)
	store.Num(f, tag+2, &o.Terminated)
	store.Signed(f, tag+3, &o.Duration)
}

// Application says which builds receive new work.
type Application struct {
	Current, Canary string
	Percent         uint32       // the canary's share
	Previous        string       // the target of a rollback, which is never collected
	CanarySince     types.Millis // the start of the most recent canary
}

func applicationFields(f *store.Codec, name *string, a *Application) {
	store.Str(f, 1, name)
	store.Str(f, 2, &a.Current)
	store.Str(f, 3, &a.Canary)
	store.Num(f, 4, &a.Percent)
	store.Str(f, 5, &a.Previous)
	store.Signed(f, 6, &a.CanarySince)
}

// HasBuilds is false in a cluster that does not use builds, which then skips all their rules.
func (s *State) HasBuilds() bool { return s.Applications.Len() > 0 }

// BuildCode holds the declarations of a build. Its lists are sorted, and never changed in place.
type BuildCode struct {
	Functions []command.BuildFunction
	Steps     []BuildStep
	Payloads  []command.PayloadFields
}

// BuildCodeFields encodes or decodes a row of the table BuildCode.
func BuildCodeFields(f *store.Codec, name *string, c *BuildCode) {
	store.Str(f, 1, name)
	store.List(f, 2, &c.Functions, (*command.BuildFunction).DeclaredFields)
	store.List(f, 3, &c.Steps, (*BuildStep).fields)
	store.List(f, 4, &c.Payloads, (*command.PayloadFields).Fields)
}

// CompareBuildFunctions orders functions by name, and then from the highest version to the lowest.
func CompareBuildFunctions(a, b command.BuildFunction) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(b.Version, a.Version))
}

// Function returns a declared version, or nil. Version 0 selects the highest.
func (c BuildCode) Function(name string, version int32) *command.BuildFunction {
	wanted := command.BuildFunction{RegisterFunction: command.RegisterFunction{Name: name, Version: cmp.Or(version, math.MaxInt32)}}
	i, found := slices.BinarySearchFunc(c.Functions, wanted, CompareBuildFunctions)
	if found || version == 0 && i < len(c.Functions) && c.Functions[i].Name == name {
		return &c.Functions[i]
	}
	return nil
}

// StepIndex returns the index at which Steps has or would have a step, and whether it has the step.
func (c BuildCode) StepIndex(name string) (int, bool) {
	return slices.BinarySearchFunc(c.Steps, name, func(x BuildStep, name string) int { return cmp.Compare(x.Name, name) })
}

// Step returns a declared step.
func (c BuildCode) Step(name string) (BuildStep, bool) {
	if i, found := c.StepIndex(name); found {
		return c.Steps[i], true
	}
	return BuildStep{}, false
}

// Has reports whether the build declares a function or a step.
func (c BuildCode) Has(n CodeName) bool {
	if n.Step {
		_, found := c.StepIndex(n.Name)
		return found
	}
	return c.Function(n.Name, 0) != nil
}

// Names returns the names of the declared functions and then of the steps, without duplicates.
func (c BuildCode) Names() (list []CodeName) {
	for i := range c.Functions {
		list = append(list, CodeName{Name: c.Functions[i].Name})
	}
	for _, x := range c.Steps {
		list = append(list, CodeName{Name: x.Name, Step: true})
	}
	return slices.Compact(list)
}

// BuildStep is a step that a build declares.
type BuildStep struct {
	Name     string
	Options  *def.TaskType // nil if the code declares none
	InDomain bool          // the build's workers also serve it in domains
}

func (x *BuildStep) fields(f *store.Codec) {
	store.Str(f, 1, &x.Name)
	if f.Has(2) || x.Options != nil {
		store.Parsed(f, 2, &x.Options, func(t *def.TaskType) []byte { return t.Source }, def.ParseTaskType)
	}
	f.Flag(3, &x.InDomain)
}

// Source returns the document of the step's options, or nil.
func (x *BuildStep) Source() []byte {
	if x.Options == nil {
		return nil
	}
	return x.Options.Source
}

// CodeName is the name of a function or a step.
type CodeName struct {
	Name string
	Step bool
}

// Kind returns "step" or "function".
func (n CodeName) Kind() string {
	if n.Step {
		return "step"
	}
	return "function"
}

func compareCodeName(a, b CodeName) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Kind(), b.Kind()))
}

// NameOwner is the application whose promoted builds receive the new work for a name. A function keeps its owner after
// a build has removed it, so that its starts do not go to a queue without workers.
type NameOwner struct {
	Application string
	// Baseline has the triggers and tools from before a current build first declared the function, and is nil until then.
	Baseline *command.BuildFunction
	// Takeovers lists the transfers of the name by promotions with Take, oldest first. It is never changed in place.
	Takeovers []Takeover
}

// Takeover records the owner from whom a name was taken. From is "" for the workers without a build.
type Takeover struct {
	At   types.Millis
	From string
}

func (t *Takeover) fields(f *store.Codec) {
	store.Signed(f, 1, &t.At)
	store.Str(f, 2, &t.From)
}

func nameOwnerFields(f *store.Codec, n *CodeName, o *NameOwner) {
	store.Str(f, 1, &n.Name)
	f.Flag(2, &n.Step)
	store.Str(f, 3, &o.Application)
	store.Optional(f, 4, &o.Baseline, (*command.BuildFunction).DeclaredFields)
	store.List(f, 5, &o.Takeovers, (*Takeover).fields)
}

// RecordedProgram is a program whose workers have connected without a build. It is never changed in place.
type RecordedProgram struct {
	command.Program
	// First and Last are the log indexes at which it last became the newest code, and last had a worker. Seen is the time of its last record.
	First, Last uint64
	Seen        types.Millis
	// AdoptedBy is the named application that has replaced this unnamed program, or "".
	AdoptedBy string
}

func programFields(f *store.Codec, id *uint64, p *RecordedProgram) {
	store.Num(f, 1, id)
	f.Message(2, p.Program.Fields)
	store.Num(f, 3, &p.First)
	store.Num(f, 4, &p.Last)
	store.Signed(f, 5, &p.Seen)
	store.Str(f, 6, &p.AdoptedBy)
}

// OwnerOf returns the application that owns a name, or "".
func (s *State) OwnerOf(n CodeName) string {
	o, _ := s.Owners.Get(n)
	return o.Application
}

// ManagingBuild returns the current build that sets the triggers and tools of a function, or "".
func (s *State) ManagingBuild(function string) string {
	if o, _ := s.Owners.Get(CodeName{Name: function}); o.Baseline != nil {
		a, _ := s.Applications.Get(o.Application)
		return a.Current
	}
	return ""
}

// BuildPin lists the builds that an execution depends on. It is never changed in place.
type BuildPin struct {
	// Own is the build of a function or a job.
	Own string
	// Retained has the other builds that have received its tasks, and must also run their retries or compensations.
	Retained []string
	// Explicit means that a client has chosen Own, so the next selection keeps it.
	Explicit bool
	// AnyVersion means that the start named no version, and that the execution has not begun.
	AnyVersion bool
}

func (p *BuildPin) fields(f *store.Codec) {
	store.Str(f, 1, &p.Own)
	store.Each(f, 2, &p.Retained, store.Str)
	f.Flag(3, &p.Explicit)
	f.Flag(4, &p.AnyVersion)
}

// Pin returns the builds that e depends on, or the zero value.
func (e *Execution) Pin() BuildPin {
	if e.Links == nil || e.Links.Pin == nil {
		return BuildPin{}
	}
	return *e.Links.Pin
}

// Build returns the build of a function or a job, or "".
func (e *Execution) Build() string { return e.Pin().Own }

// UsedBuilds returns the builds that e depends on, its own first. The result is read only.
func (e *Execution) UsedBuilds() []string {
	p := e.Pin()
	if p.Own == "" {
		return p.Retained
	}
	return append([]string{p.Own}, p.Retained...)
}

// NeedsWorkers reports whether e can create tasks or executions without the intervention of an operator.
func (e *Execution) NeedsWorkers() bool { return !e.Status.Terminal() || e.Failing }

// BuildWorkKey lists an open execution under a build that it depends on.
type BuildWorkKey struct {
	Build string
	Exec  types.ExecID
}

func compareBuildWork(a, b BuildWorkKey) int {
	return cmp.Or(cmp.Compare(a.Build, b.Build), a.Exec.Compare(b.Exec))
}

func buildWorkFields(f *store.Codec, k *BuildWorkKey, _ *None) {
	store.Str(f, 1, &k.Build)
	command.ExecIDField(f, 2, &k.Exec)
}

// ReplayJob is never changed in place.
type ReplayJob struct {
	Of    types.ExecID
	Build string
}

func (j *ReplayJob) fields(f *store.Codec) {
	command.ExecIDField(f, 1, &j.Of)
	store.Str(f, 2, &j.Build)
}

// IsReplayJob reports whether e is a job that replays another execution on a build.
func (e *Execution) IsReplayJob() bool { return e.Links != nil && e.Links.Replay != nil }
