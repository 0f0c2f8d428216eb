package deploy

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
)

// These limits bound the memory of builds, and the work of a registration or a promotion.
const (
	// MaxBuilds limits the builds of an application. Before applicationsHaveQuotas, it limits those of a cluster.
	MaxBuilds = 2000
	// maxBuildBytes limits the declarations of one build. maxAllBuildBytes has the same scope as MaxBuilds.
	maxBuildBytes    = 4 * command.MaxCommandBytes
	maxAllBuildBytes = 64 << 20
)

// RegisterBuild adds a worker's functions and steps to a build, and creates the build if necessary. It rejects a
// changed declaration, and a new one if the build is in use.
func RegisterBuild(s *state.State, c *command.RegisterBuild) (command.Result, *command.Rejection) {
	if !s.Since(command.Builds) {
		return command.Result{}, command.FeatureBuilds.Unavailable()
	}
	s.Spend(len(c.Functions) + len(c.Steps))
	b, known := s.Builds.Get(c.Build)
	code, added, rej := MergeDeclarations(c, build.CodeOf(s, c.Build))
	switch {
	case rej != nil:
	case added != "" && b.Frozen:
		rej = command.Reject(command.Conflict, "build ", command.Quote(c.Build), " is in use and does not declare ", command.Quote(added), "; set PAWL_BUILD to a new ID, ",
			"and start every kind of worker before you promote it")
	case !known:
		rej = addBuild(s, c.Build)
	}
	if rej == nil && added != "" {
		rej = storeBuildCode(s, c.Build, code, !known)
	}
	if rej != nil {
		return command.Result{}, rej
	}
	build.Touch(s, c.Build)
	for i := range c.Functions {
		build.RecordStateVersion(s, c.Build, &c.Functions[i].RegisterFunction)
	}
	return command.Result{Repeated: added == ""}, addDefinitions(s, c.Build, c.Functions)
}

// MergeDeclarations returns the union of the stored declarations and the command's, and the name of one that is new, if any.
func MergeDeclarations(c *command.RegisterBuild, old state.BuildCode) (code state.BuildCode, added string, rej *command.Rejection) {
	code = state.BuildCode{Functions: slices.Clone(old.Functions), Steps: slices.Clone(old.Steps), Payloads: old.Payloads}
	for _, x := range c.Functions {
		x = x.Canonical()
		if i, found := slices.BinarySearchFunc(code.Functions, x, state.CompareBuildFunctions); !found {
			code.Functions, added = slices.Insert(code.Functions, i, x), def.FunctionQueue(x.Name, x.Version)
		} else if !bytes.Equal(x.Encoded(), code.Functions[i].Encoded()) {
			return code, "", rejectChangedOptions(c, "function ", x.Name)
		}
	}
	for _, declared := range c.Steps {
		x := state.BuildStep{Name: declared.Name, InDomain: slices.Contains(c.DomainSteps, declared.Name)}
		if len(declared.Source) > 0 {
			var problems []def.Problem
			if x.Options, problems = def.ParseTaskType(declared.Source); x.Options == nil {
				return code, "", command.Invalid(problems)
			}
		}
		switch i, found := code.StepIndex(x.Name); {
		case !found:
			code.Steps, added = slices.Insert(code.Steps, i, x), x.Name
		case !bytes.Equal(x.Source(), code.Steps[i].Source()):
			return code, "", rejectChangedOptions(c, "step ", x.Name)
		case x.InDomain && !code.Steps[i].InDomain:
			code.Steps[i], added = x, command.Join("DOMAIN:", x.Name)
		}
	}
	return code, added, nil
}

func rejectChangedOptions(c *command.RegisterBuild, kind, name string) *command.Rejection {
	return command.Reject(command.Conflict, "build ", command.Quote(c.Build), " is already registered with other options for ", kind, command.Quote(name),
		"; set PAWL_BUILD to a new ID for changed code, such as the commit or the image digest")
}

func deleteBuildsAdvice() advice.Text {
	return advice.Join("; find drained builds with ", state.AdviseBuildList(), ", and remove them with ", state.AdviseOnBuild("delete", "").Briefly())
}

// addBuild adds a build without declarations, and its application if that is new.
func addBuild(s *state.State, name string) *command.Rejection {
	app := build.ApplicationOf(name)
	switch hasQuotas := s.Since(applicationsHaveQuotas); {
	case hasQuotas && s.Applications.Len() >= buildCapacity && !s.Applications.Has(app):
		return command.Reject(command.Conflict, "the cluster has reached the limit of ", command.Itoa(buildCapacity), " applications").Advise(deleteBuildsAdvice())
	case !hasQuotas && (s.BuildCode.Len() >= MaxBuilds || s.Applications.Len() >= MaxBuilds && !s.Applications.Has(app)):
		return command.Reject(command.Conflict, "the cluster has reached the limit of ", command.Itoa(MaxBuilds), " builds").Advise(deleteBuildsAdvice())
	}
	if !s.Applications.Has(app) {
		s.Applications.Put(app, state.Application{Current: build.NoBuildOf(app)})
		s.Builds.Put(build.NoBuildOf(app), state.Build{Registered: s.Now})
	}
	s.Builds.Put(name, state.Build{Registered: s.Now})
	return build.ClaimQueues(s, name)
}

func storeBuildCode(s *state.State, name string, code state.BuildCode, isNew bool) *command.Rejection {
	f := store.Write(nil)
	state.BuildCodeFields(&f, &name, &code)
	size := len(f.Written())
	if size > maxBuildBytes || len(code.Functions)+len(code.Steps) > command.MaxBuildDeclarations {
		return command.Reject(command.Conflict, "build ", command.Quote(name), " exceeds the limit of ", command.Itoa(command.MaxBuildDeclarations), " functions and steps or ", command.Itoa(maxBuildBytes),
			" bytes of declarations; split the application")
	}
	s.BuildCode.Put(name, code)
	build.Update(s, name, func(b *state.Build) { b.Bytes = uint64(size) })
	s.Out.BuildsChanged = true
	if s.Since(applicationsHaveQuotas) {
		return checkBuildQuota(s, name, isNew)
	}
	var total uint64
	for _, b := range s.Builds.All() {
		total += b.Bytes
	}
	if total > maxAllBuildBytes {
		return command.Reject(command.Conflict, "the declarations of all builds have reached the limit of ", command.Itoa(maxAllBuildBytes), " bytes").Advise(deleteBuildsAdvice())
	}
	return nil
}

// addDefinitions adds the missing definitions of a build's functions and their requests.
func addDefinitions(s *state.State, buildName string, functions []command.BuildFunction) *command.Rejection {
	for i := range functions {
		c := &functions[i].RegisterFunction
		res, rej := defineFunction(c, s)
		if rej != nil {
			return rej
		}
		if !res.Repeated {
			d, _ := build.LookupDefinition(s, c.Name, c.Version)
			s.Definitions.Mut(d).AddedBy = build.ApplicationOf(buildName)
			refreshHints(s, c.Name)
		}
		if rej := addDeclared(s, c, !res.Repeated); rej != nil {
			return rej
		}
		if rej := addMissingRequests(s, c); rej != nil {
			return rej
		}
	}
	return nil
}
