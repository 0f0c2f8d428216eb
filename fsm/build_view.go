package fsm

import (
	"iter"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
)

// BuildState is the role of a build in its application.
type BuildState uint8

// The states of a build.
const (
	BuildRegistered BuildState = 1 + iota // it was never promoted
	BuildCurrent
	BuildCanary
	BuildDraining // it is no longer promoted, and has open work
	BuildDrained
)

// String returns the state in lower case.
func (s BuildState) String() string {
	return [...]string{"", "registered", "current", "canary", "draining", "drained"}[s]
}

// BuildInfo describes a build, or an application's workers without a build.
type BuildInfo struct {
	Name, Application string
	State             BuildState
	Percent           int  // its share of new executions
	Previous          bool // it was current before the current build
	// Drained means that its workers can stop. Only a promotion, a repair or a start that names it gives it work again.
	Drained bool
	// Served means that a worker holds one of its tasks, or has recently polled one of its queues.
	Served bool
	// Promoted and Polled are the most recent such times, or 0.
	Registered, Promoted, Polled Millis
	// Executions counts the open executions that depend on it. The other fields count the tasks in its queues.
	Executions, Ready, Delayed, Leased int
	// Unassigned is set for the current build. It counts the application's executions that no promoted build can run.
	Unassigned int
	Queues     []Queue
	Waker      BuildWaker
	// Recent counts the executions that began at or after RecentSince, which is the start of the most recent canary.
	Total, Recent BuildOutcomes
	RecentSince   Millis
}

// Builds returns the builds of an application, or of all applications for "", ordered by name. It includes NoBuild only
// while that has open work or workers, or has a share because of a promotion.
func (v View) Builds(application string) (list []BuildInfo) {
	s := stateOf(v)
	queues := s.queuesByBuild()
	for name := range s.buildsOf(application) {
		b := s.buildInfo(name, queues[name])
		a, _ := s.applications.Get(b.Application)
		if !isNoBuild(name) || b.Served || b.State == BuildDraining || b.Unassigned > 0 || b.State == BuildCurrent && (a.canary != "" || a.previous != "") {
			list = append(list, b)
		}
	}
	return list
}

// Build returns one build, or a rejection with the code NotFound.
//
//go:noinline
func (v View) Build(name string) (BuildInfo, *Rejection) {
	return stateOf(v).describeBuild(name)
}

// describeBuild implements View.Build.
func (s *State) describeBuild(name string) (BuildInfo, *Rejection) {
	if _, rej := s.findBuild(name); rej != nil {
		return BuildInfo{}, rej
	}
	return s.buildInfo(name, s.queuesByBuild()[name]), nil
}

// BuildDeclarations returns the functions and steps of a build, ordered by name. They are read only.
func (v View) BuildDeclarations(name string) (*RegisterBuild, bool) {
	code, ok := stateOf(v).buildCode.Get(name)
	c := &RegisterBuild{Build: name, Functions: code.functions}
	for _, x := range code.steps {
		if c.Steps = append(c.Steps, SetStepDefaults{Name: x.name, Source: x.source()}); x.inDomain {
			c.DomainSteps = append(c.DomainSteps, x.name)
		}
	}
	return c, ok
}

// BuildExecutions returns the executions that BuildInfo.Executions counts and whose ids are above after, in ascending order.
//
//go:noinline
func (v View) BuildExecutions(name string, after ExecID) iter.Seq[ExecID] {
	return stateOf(v).buildExecutions(name, after)
}

// buildExecutions implements View.BuildExecutions.
func (s *State) buildExecutions(name string, after ExecID) iter.Seq[ExecID] {
	return func(yield func(ExecID) bool) {
		for k := range s.buildWork.From(buildWorkKey{name, after}) {
			if k.build != name || k.exec != after && !yield(k.exec) {
				return
			}
		}
	}
}

// BuildWakers returns the builds that have a waker, ordered by name.
//
//go:noinline
func (v View) BuildWakers() iter.Seq2[string, BuildWaker] {
	return func(yield func(string, BuildWaker) bool) {
		for name, b := range stateOf(v).builds.All() {
			if b.waker.Sink != "" && !yield(name, b.waker) {
				return
			}
		}
	}
}

// IsBuild reports whether the queues of a domain belong to a build.
//
//go:noinline
func (v View) IsBuild(domain string) bool { return stateOf(v).isBuildDomain(domain) }

// ManagingBuild returns the current build that sets the triggers and tools of a function. It returns "" if workers
// without a build set them.
//
//go:noinline
func (v View) ManagingBuild(function string) string { return stateOf(v).managingBuild(function) }

// QueueOwner returns the application that owns the step or the function of a queue without a build, or "".
//
//go:noinline
func (v View) QueueOwner(queue string) string {
	return stateOf(v).queueOwner(queue)
}

// queueOwner implements View.QueueOwner.
func (s *State) queueOwner(queue string) string {
	app := s.ownerOf(codeName{name: queue, step: true})
	if function, _, ok := def.ParseFunctionQueue(queue); ok && app == "" {
		return s.ownerOf(codeName{name: function})
	}
	return app
}

// PromotedBuilds returns the current build of an application, followed by its canary if it has one.
//
//go:noinline
func (v View) PromotedBuilds(app string) []string {
	return stateOf(v).promotedBuilds(app)
}

// promotedBuilds implements View.PromotedBuilds.
func (s *State) promotedBuilds(app string) []string {
	a, _ := s.applications.Get(app)
	if a.canary == "" {
		return []string{a.current}
	}
	return []string{a.current, a.canary}
}

// OmittedQueues returns a copy of an application's stored PromoteBuild.Omitted.
func (v View) OmittedQueues(app string) []string {
	b, _ := stateOf(v).builds.Get(noBuildOf(app))
	return slices.Clone(b.omitted)
}

// ForeignSteps returns the steps whose outside callers a promotion would leave with another program.
func (v View) ForeignSteps(c *PromoteBuild) (steps []string) {
	for _, n := range stateOf(v).codeOf(c.Build).names() {
		if stateOf(v).isForeignStep(c, n) {
			steps = append(steps, n.name)
		}
	}
	return steps
}

// queuesByBuild groups the queues. NoBuild has the plain queues of the names that its application owns.
func (s *State) queuesByBuild() map[string][]*queue {
	groups := map[string][]*queue{}
	if !s.hasBuilds() {
		return groups
	}
	for _, q := range s.queues.All() {
		if q.build != "" {
			groups[q.build] = append(groups[q.build], q)
			continue
		}
		if app := s.queueOwner(string(q.name)); app != "" {
			groups[noBuildOf(app)] = append(groups[noBuildOf(app)], q)
		}
	}
	return groups
}

func (s *State) buildInfo(name string, queues []*queue) BuildInfo {
	b, _ := s.builds.Get(name)
	a, _ := s.applications.Get(ApplicationOf(name))
	i := BuildInfo{
		Name: name, Application: ApplicationOf(name), Previous: name == a.previous, Registered: b.registered, Promoted: b.promoted,
		Executions: s.openExecutionsOf(name), Waker: b.waker, Total: b.total, Recent: b.recent, RecentSince: a.canarySince,
	}
	for _, q := range queues {
		i.Ready, i.Delayed, i.Leased = i.Ready+int(q.ready), i.Delayed+int(q.delayed), i.Leased+int(q.leased)
		i.Queues, i.Polled, i.Served = append(i.Queues, q.name), max(i.Polled, q.seen), i.Served || q.leased > 0 || s.recentlyPolled(q)
	}
	uncounted := isNoBuild(name) && s.sweepsBuilds()
	i.Drained = !s.isPromoted(name) && !uncounted && i.Executions+i.Ready+i.Delayed+i.Leased == 0
	switch {
	case name == a.current:
		i.State, i.Percent, i.Unassigned = BuildCurrent, fullShare-int(a.percent), s.openExecutionsOf(join(i.Application, "/", pendingBuild))
	case name == a.canary:
		i.State, i.Percent = BuildCanary, int(a.percent)
	case b.promoted == 0 && !isNoBuild(name):
		i.State = BuildRegistered
	case i.Drained:
		i.State = BuildDrained
	default:
		i.State = BuildDraining
	}
	return i
}

// buildAdvice returns the sentences that explain which build a ready task waits for, or "" if builds are not the cause.
func (x *explainer) buildAdvice(q *queue, t *task) string {
	s, e := x.s, x.s.execOf(t)
	switch domain, blocked := strings.CutSuffix(q.name.buildPrefix(), blockedDomainSuffix); {
	case q.leased > 0:
	case blocked:
		return join(" The task's domain is the name of build ", quote(domain), ", and a domain cannot select a build. Start the execution again without that domain.")
	case isPendingBuild(q.build):
		p, version := s.planOf(e), int32(0)
		if !e.pin().anyVersion {
			version = p.Version
		}
		return join(" The execution waits because ", s.noPromotedBuild(p, version, ApplicationOf(q.build)), ", or choose a build with `pawl execution upgrade --build`.")
	case q.build != "":
		return join(" Only build ", quote(q.build), " may run the task. Start a worker with PAWL_BUILD=", q.build, ", or move the execution with `pawl execution upgrade --build`.")
	case s.hasBuilds() && isNoBuild(s.buildOfTask(e, t, s.nodeOf(e, t.node))):
		return " Only workers without a build may run the task. Start one without PAWL_BUILD, or move the execution with `pawl execution upgrade --build`."
	}
	return ""
}

// unownedStepAdvice names the most recently promoted build that declares the step of q, if no application owns that step.
func (x *explainer) unownedStepAdvice(q *queue) string {
	n, newest, promoted := codeName{name: string(q.name), step: true}, "", Millis(1)
	for name, b := range x.s.builds.All() {
		if b.promoted >= promoted && x.s.codeOf(name).has(n) {
			newest, promoted = name, b.promoted
		}
	}
	switch {
	case newest == "" || x.s.ownerOf(n) != "" || q.leased > 0:
		return ""
	case x.s.isPromoted(newest):
		return join(" Build ", quote(newest), " runs this step only for its own functions. To send it this task too, run `pawl build promote ", newest, " --take`.")
	}
	return join(" The promoted builds no longer declare this step. Promote a build that does, such as ", newest, ".")
}

// stallAdvice introduces the error of a stalled function with its remedy.
func stallAdvice(e *execution) string {
	if e.build() == "" {
		return "Deploy code that fixes this: "
	}
	return join("The execution is pinned to build ", quote(e.build()), ". Run `pawl execution upgrade ", e.id.String(), " --build BUILD` with a build that fixes this: ")
}

// pausedText explains the pause of a queue, under the name that resumes it.
func pausedText(q *queue) string {
	if q.pausedWithPlain {
		return join("Queue ", quote(string(q.plainName())), " is paused in all builds.")
	}
	return join("Queue ", quote(string(q.name)), " is paused.")
}

// onBuild names the build of an execution after its id, or returns "".
func onBuild(e *execution) string {
	if e.build() == "" {
		return ""
	}
	return join(" of build ", quote(e.build()))
}
