package fsm

import (
	"cmp"
	"iter"
	"strings"

	"github.com/pawlhq/pawl/fsm/store"
)

// A build is one deployment of an application's code, named APPLICATION/ID. Its workers poll queues that have this name
// as their domain. An application has one current build and at most one canary; these are its promoted builds.
//
// APPLICATION/none stands for the application's workers without a build, which poll the plain queues. It is the current
// build until the first full promotion, so adoption and its rollback follow the same rules as any other deployment.

// Builds is the State version from which executions can be pinned to builds.
const Builds = Version18

var featureBuilds = &Feature{Builds, "builds are unavailable until all nodes are upgraded"}

const (
	// NoBuild is the ID that stands for an application's workers without a build.
	NoBuild = "none"
	// pendingBuild is the ID of the executions that no promoted build can run. No worker can register it.
	pendingBuild = "(pending)"

	maxApplicationName = 48
	maxBuildID         = 80 // fits an image digest
)

type buildTables struct {
	applications applicationTable
	builds       buildTable
	buildCode    buildCodeTable // separate from builds, so that a counter does not rehash it
	owners       ownerTable
	buildWork    buildWorkTable // the open executions that depend on each build
}

func (t *buildTables) enterBuilds(set *store.Set) {
	store.AddRows(set, 102, &t.applications.Rows, cmp.Compare, applicationFields)
	store.AddRows(set, 103, &t.builds.Rows, cmp.Compare, buildFields)
	store.AddRows(set, 104, &t.buildCode.Rows, cmp.Compare, buildCodeFields)
	store.AddRows(set, 105, &t.owners.Rows, compareCodeName, nameOwnerFields)
	store.AddRows(set, 106, &t.buildWork.Rows, compareBuildWork, buildWorkFields)
}

// application says which builds receive new work.
type application struct {
	current, canary string
	percent         uint32 // the canary's share
	previous        string // the target of a rollback, which is never collected
	canarySince     Millis // the start of the most recent canary
}

func applicationFields(f *store.Codec, name *string, a *application) {
	store.Str(f, 1, name)
	store.Str(f, 2, &a.current)
	store.Str(f, 3, &a.canary)
	store.Num(f, 4, &a.percent)
	store.Str(f, 5, &a.previous)
	store.Signed(f, 6, &a.canarySince)
}

// build holds the fields of a build that change.
type build struct {
	registered, promoted Millis
	active               Millis // the last time at which it is known to have been in use
	frozen               bool   // it may have received work, so it accepts no further declarations
	bytes                uint64 // the size of its declarations
	waker                BuildWaker
	total, recent        BuildOutcomes
	omitted              []string // for NoBuild, the most recent PromoteBuild.Omitted that was not empty
}

func buildFields(f *store.Codec, name *string, b *build) {
	store.Str(f, 1, name)
	store.Signed(f, 2, &b.registered)
	store.Signed(f, 3, &b.promoted)
	store.Signed(f, 4, &b.active)
	f.Flag(5, &b.frozen)
	store.Num(f, 6, &b.bytes)
	store.Str(f, 7, &b.waker.Sink)
	store.Num(f, 8, &b.waker.Max)
	store.Each(f, 9, &b.omitted, store.Str)
	b.total.fieldsFrom(f, 10)
	b.recent.fieldsFrom(f, 20)
}

// CheckBuildName rejects a name that does not have the form APPLICATION/ID.
func CheckBuildName(field, name string) *Rejection {
	if app, id, _ := strings.Cut(name, "/"); !isIdentifier(app, maxApplicationName) || !isIdentifier(id, maxBuildID) {
		return badField(field, quote(cut(name)), " must have the form APPLICATION/ID, as in shop/4f2a; the parts may have up to ", itoa(maxApplicationName),
			" and ", itoa(maxBuildID), " letters, digits, dots, underscores and hyphens")
	}
	return nil
}

// ApplicationOf returns the application in the name of a build.
func ApplicationOf(build string) string {
	app, _, _ := strings.Cut(build, "/")
	return app
}

func noBuildOf(app string) string { return join(app, "/", NoBuild) }

func isNoBuild(name string) bool { return strings.HasSuffix(name, "/"+NoBuild) }

func isPendingBuild(name string) bool { return strings.HasSuffix(name, "/"+pendingBuild) }

// usesPlainQueues reports whether name stands for workers without a build.
func usesPlainQueues(name string) bool { return name == "" || isNoBuild(name) }

// hasBuilds is false in a cluster that does not use builds, which then skips all their rules.
func (s *State) hasBuilds() bool { return s.applications.Len() > 0 }

func (s *State) isPromoted(name string) bool {
	a, _ := s.applications.Get(ApplicationOf(name))
	return name == a.current || name == a.canary
}

// hasReturnedToNoBuild reports whether workers without a build are current in the application of a build.
func (s *State) hasReturnedToNoBuild(name string) bool {
	a, _ := s.applications.Get(ApplicationOf(name))
	return isNoBuild(a.current)
}

func (s *State) findBuild(name string) (build, *Rejection) {
	b, ok := s.builds.Get(name)
	switch {
	case ok:
	case CheckBuildName("build", name) != nil:
		return b, CheckBuildName("build", name)
	case isNoBuild(name):
		return b, notFound("application ", quote(ApplicationOf(name)), " has no builds; `pawl build list` shows the applications and their builds")
	default:
		return b, notFound("build ", quote(cut(name)), " is not registered; `pawl build list` shows the builds, and a worker with PAWL_BUILD=", cut(name), " registers this one")
	}
	return b, nil
}

// changeBuild updates a build and notes that it is in use. It ignores a name that is not registered.
func (s *State) changeBuild(name string, change func(*build)) {
	if b, ok := s.builds.Get(name); ok {
		change(&b)
		b.active = s.now
		s.builds.Put(name, b)
	}
}

// touchBuild postpones the collection of a build.
func (s *State) touchBuild(name string) { s.changeBuild(name, func(*build) {}) }

// buildsOf returns the names of the builds of an application, or of all applications for "".
func (s *State) buildsOf(app string) iter.Seq[string] {
	prefix := ""
	if app != "" {
		prefix = join(app, "/")
	}
	return func(yield func(string) bool) {
		for name := range s.builds.From(prefix) {
			if !strings.HasPrefix(name, prefix) || !yield(name) {
				return
			}
		}
	}
}

// BuildWaker says how the leader starts the workers of a build. The zero value means that it does not.
type BuildWaker struct {
	Sink string
	Max  uint32 // the maximum number of concurrent invocations
}

// MaxBuildInvocations limits BuildWaker.Max, because the leader keeps one request open for each invocation.
const MaxBuildInvocations = 256

// SetBuildWaker stores the waker of a build, or removes it if the sink is empty.
type SetBuildWaker struct {
	Build string
	Waker BuildWaker
}

func (c *SetBuildWaker) auditTarget() string { return c.Build }

func (c *SetBuildWaker) fields(f *store.Codec) {
	store.Str(f, 1, &c.Build)
	store.Str(f, 2, &c.Waker.Sink)
	store.Num(f, 3, &c.Waker.Max)
}

func (c *SetBuildWaker) validate() *Rejection {
	if c.Waker.Sink != "" && (c.Waker.Max == 0 || c.Waker.Max > MaxBuildInvocations) {
		return badField("max", "must be from 1 to ", itoa(MaxBuildInvocations))
	}
	return first(checkWorkerBuild(c.Build), checkName("sink", c.Waker.Sink, false))
}

func (s *State) doSetBuildWaker(c *SetBuildWaker) (Result, *Rejection) {
	waker := c.Waker
	if waker.Sink == "" {
		waker.Max = 0
	}
	if b, rej := s.findBuild(c.Build); rej != nil || b.waker == waker {
		return Result{Repeated: true}, rej
	}
	s.changeBuild(c.Build, func(b *build) { b.waker = waker })
	s.out.BuildsChanged = true
	return Result{}, nil
}

// checkWorkerBuild rejects a name that a worker cannot have as its build.
func checkWorkerBuild(name string) *Rejection {
	if isNoBuild(name) {
		return badField("build", "the ID ", NoBuild, " is reserved for the workers without a build")
	}
	return CheckBuildName("build", name)
}
