package command

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// MaxBuildDeclarations limits the functions and steps of one build.
const MaxBuildDeclarations = 4 * MaxQueuesPerWorker

// RegisterBuild stores the declarations of a worker's build, and adds the definitions that are missing. It changes no
// setting, and the build receives no work yet. The workers of one build may declare different subsets of its code.
type RegisterBuild struct {
	Build     string
	Functions []BuildFunction
	// Steps lists every step and task type that the worker serves, including those without options.
	Steps []SetStepDefaults
	// DomainSteps names those of Steps that the worker serves in a domain; see build.BuildQueue.
	DomainSteps []string
}

func (c *RegisterBuild) auditTarget() string { return c.Build }

func (c *RegisterBuild) feature() *Feature {
	if slices.ContainsFunc(c.Functions, func(x BuildFunction) bool { return x.ForwardOnly }) {
		return FeatureForwardOnly
	}
	if slices.ContainsFunc(c.Functions, func(x BuildFunction) bool { return x.declaresFields() }) {
		return featureDeclaredFields
	}
	return FeatureBuilds
}

func (c *RegisterBuild) fields(f *store.Codec) {
	store.Str(f, 1, &c.Build)
	store.List(f, 2, &c.Functions, (*BuildFunction).DeclaredFields)
	store.List(f, 3, &c.Steps, (*SetStepDefaults).fields)
	store.Each(f, 4, &c.DomainSteps, store.Str)
}

func (c *RegisterBuild) validate() *Rejection {
	if n := len(c.Functions) + len(c.Steps); n == 0 || max(n, len(c.DomainSteps)) > MaxBuildDeclarations {
		return BadField("functions", "a build must declare 1 to ", Itoa(MaxBuildDeclarations), " functions and steps")
	}
	rej := checkWorkerBuild(c.Build)
	for i := range c.Functions {
		x := &c.Functions[i]
		rej = FirstRejection(rej, x.validate(), x.TriggerCommand().validate(), c.checkQueueName(def.FunctionQueue(x.Name, x.Version)))
	}
	for _, x := range c.Steps {
		rej = FirstRejection(rej, x.validate(), c.checkQueueName(x.Name))
	}
	return rej
}

func (c *RegisterBuild) checkQueueName(name string) *Rejection {
	if len(c.Build)+1+len(name) > MaxName {
		return BadField("build", "is too long for ", Quote(Truncate(name)), "; the queue name BUILD:NAME may have at most ", Itoa(MaxName), " bytes")
	}
	return nil
}

// BuildFunction declares one version of a function. Unlike in RegisterFunction, a nil tool means that it is not a tool.
type BuildFunction struct {
	RegisterFunction
	Triggers []Trigger
}

// TriggerCommand returns the command that sets the function's triggers.
func (x *BuildFunction) TriggerCommand() *SetTriggers {
	return &SetTriggers{Function: x.Name, Version: x.Version, Triggers: x.Triggers}
}

// Canonical returns a copy with sorted lists, in which every tool is explicitly enabled or disabled.
func (x *BuildFunction) Canonical() BuildFunction {
	c := *x
	c.Tool = cmp.Or(c.Tool, &ToolDeclaration{})
	c.Requests, c.Triggers = slices.Clone(c.Requests), slices.Clone(c.Triggers)
	slices.SortFunc(c.Requests, func(a, b RequestDeclaration) int { return cmp.Compare(a.Name, b.Name) })
	slices.SortFunc(c.Triggers, func(a, b Trigger) int { return cmp.Compare(a.Name, b.Name) })
	for i := range c.Requests {
		c.Requests[i].Tool = cmp.Or(c.Requests[i].Tool, &ToolDeclaration{})
	}
	return c
}

// Encoded returns the encoding of the function with its triggers. It omits the field declarations and the state version,
// because a build that was registered before FieldsAreDeclared sends them when it reconnects.
func (x *BuildFunction) Encoded() []byte {
	f, options := store.Write(nil), *x
	options.InputFields, options.StateFields, options.StateVersion = "", "", 0
	options.DeclaredFields(&f)
	return f.Written()
}

// DeclaredFields encodes or decodes the function with its triggers.
func (x *BuildFunction) DeclaredFields(f *store.Codec) {
	x.optionFields(f)
	store.List(f, 250, &x.Triggers, (*Trigger).fields)
	x.dataFields(f)
}

// PromoteBuild sets the share of an application's new executions that a build receives. The caller checks that the
// build has workers.
type PromoteBuild struct {
	Build string
	// Percent is 100 to make the build current, which ends any canary and applies the build's triggers and tools.
	// From 1 to 99, the build becomes the canary. 0 ends its canary.
	Percent uint32
	// Take allows names that another application owns. A full promotion transfers them.
	Take bool
	// Foreign lists the build's steps that another program serves without a build. Only Take transfers them.
	Foreign []string
	// Omitted lists the queues that the application's workers without a build serve, and that the build lacks.
	Omitted []string
	// Release lists the steps and functions that the application gives back to their former owners.
	Release []string
}

func (c *PromoteBuild) auditTarget() string {
	return Join(c.Build, " to ", Itoa(int64(c.Percent)), "%")
}

func (c *PromoteBuild) feature() *Feature {
	if len(c.Release) > 0 {
		return featureRelease
	}
	return FeatureBuilds
}

func (c *PromoteBuild) fields(f *store.Codec) {
	store.Str(f, 1, &c.Build)
	store.Num(f, 2, &c.Percent)
	f.Flag(3, &c.Take)
	store.Each(f, 4, &c.Foreign, store.Str)
	store.Each(f, 5, &c.Omitted, store.Str)
	store.Each(f, 6, &c.Release, store.Str)
}

func (c *PromoteBuild) validate() *Rejection {
	switch {
	case c.Percent > FullShare:
		return BadField("percent", "must be from 0 to 100")
	case max(len(c.Foreign), len(c.Omitted)) > MaxBuildDeclarations:
		return BadField("build", "lacks more than ", Itoa(MaxBuildDeclarations), " functions and steps of the workers that it replaces")
	case len(c.Release) > MaxBuildDeclarations:
		return BadField("release", "must have at most ", Itoa(MaxBuildDeclarations), " names")
	case len(c.Release) > 0 && (c.Take || c.Percent < FullShare):
		return BadField("release", "needs a full promotion without take")
	case c.Percent < FullShare && IsNoBuild(c.Build):
		return BadField("percent", "must be 100, because workers without a build cannot be a canary")
	}
	return CheckBuildName("build", c.Build)
}

// FullShare is the PromoteBuild.Percent that makes a build current.
const FullShare = 100

// DeleteBuild deletes a drained build. Its queues remain for at least BuildRetention.
type DeleteBuild struct{ Build string }

func (c *DeleteBuild) auditTarget() string { return c.Build }

func (c *DeleteBuild) fields(f *store.Codec) { store.Str(f, 1, &c.Build) }

func (c *DeleteBuild) validate() *Rejection { return checkWorkerBuild(c.Build) }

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
		return BadField("max", "must be from 1 to ", Itoa(MaxBuildInvocations))
	}
	return FirstRejection(checkWorkerBuild(c.Build), CheckName("sink", c.Waker.Sink, false))
}

// BuildWaker says how the leader starts the workers of a build. The zero value means that it does not.
type BuildWaker struct {
	Sink string
	Max  uint32 // the maximum number of concurrent invocations
}

// MaxBuildInvocations limits BuildWaker.Max, because the leader keeps one request open for each invocation.
const MaxBuildInvocations = 256

// StartReplay starts a replay job, and returns its id. Result.Ignored means that the execution cannot be replayed now.
type StartReplay struct {
	Exec    types.ExecID
	Build   string // the current build
	Seconds int32  // the timeout of the job
}

func (c *StartReplay) fields(f *store.Codec) {
	ExecIDField(f, 1, &c.Exec)
	store.Str(f, 2, &c.Build)
	store.Signed(f, 3, &c.Seconds)
}

func (c *StartReplay) validate() *Rejection {
	if c.Seconds < 1 || c.Seconds > MaxReplaySeconds {
		return BadField("timeout_seconds", "must be from 1 to ", Itoa(MaxReplaySeconds))
	}
	return FirstRejection(checkExec("execution", c.Exec), CheckBuildName("target", c.Build))
}

// MaxReplaySeconds is the longest timeout of a replay. A client waits for the result in one request.
const MaxReplaySeconds = 60

const (
	// NoBuild is the ID that stands for an application's workers without a build.
	NoBuild = "none"

	maxApplicationName = 48
	maxBuildID         = 80 // fits an image digest
)

// IsNoBuild reports whether a build name has the ID NoBuild.
func IsNoBuild(name string) bool { return strings.HasSuffix(name, "/"+NoBuild) }

// CheckBuildName rejects a name that does not have the form APPLICATION/ID.
func CheckBuildName(field, name string) *Rejection {
	if app, id, _ := strings.Cut(name, "/"); !isIdentifier(app, maxApplicationName) || !isIdentifier(id, maxBuildID) {
		return BadField(field, Quote(Truncate(name)), " must have the form APPLICATION/ID, as in shop/4f2a; the parts may have up to ", Itoa(maxApplicationName),
			" and ", Itoa(maxBuildID), " letters, digits, dots, underscores and hyphens")
	}
	return nil
}

func checkOptionalBuild(name string) *Rejection {
	if name == "" {
		return nil
	}
	return CheckBuildName("build", name)
}

// checkWorkerBuild rejects a name that a worker cannot have as its build.
func checkWorkerBuild(name string) *Rejection {
	if IsNoBuild(name) {
		return BadField("build", "the ID ", NoBuild, " is reserved for the workers without a build")
	}
	return CheckBuildName("build", name)
}
