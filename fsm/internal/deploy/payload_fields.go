package deploy

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// DeclareFields stores the declarations of a worker's payloads. The result is Repeated if nothing has changed.
func DeclareFields(s *state.State, c *command.DeclareFields) (command.Result, *command.Rejection) {
	if f := command.RequiredFeature(c); !s.Since(f.Since) {
		return command.Result{}, f.Unavailable()
	}
	s.Spend(len(c.Payloads))
	if c.Build == "" {
		changed := false
		for i := range c.Payloads {
			changed = build.RecordPayloadFields(s, &c.Payloads[i], workerDeclarer(c)) || changed
		}
		return command.Result{Repeated: !changed}, nil
	}
	b, known := s.Builds.Get(c.Build)
	if !known {
		return command.Result{}, state.NotFound("build ", command.Quote(c.Build), " not found")
	}
	code, added := withPayloadFields(build.CodeOf(s, c.Build), c)
	if !added {
		return command.Result{Repeated: true}, nil
	}
	if rej := storeBuildCode(s, c.Build, code, false); rej != nil {
		return command.Result{}, rej
	}
	if a, _ := s.Applications.Get(build.ApplicationOf(c.Build)); b.Promoted != 0 && build.IsPromoted(s, c.Build) {
		recordBuildFields(s, c.Build, a.Current != c.Build)
	}
	return command.Result{}, nil
}

// ChangesFields reports whether DeclareFields would change State.
func ChangesFields(s *state.State, c *command.DeclareFields) bool {
	if c.Build == "" {
		return slices.ContainsFunc(c.Payloads, func(p command.PayloadFields) bool { return build.ChangesHistory(s, &p, workerDeclarer(c)) })
	}
	_, added := withPayloadFields(build.CodeOf(s, c.Build), c)
	return added
}

// workerDeclarer identifies a worker without a build.
func workerDeclarer(c *command.DeclareFields) build.Declarer {
	by := build.Declarer{Program: c.Program, Source: state.FieldSource{Domain: c.Domain, Application: c.Application}}
	if c.Domain != "" {
		by.Program, by.Secondary = command.Join(c.Domain, ":", c.Program), true
	}
	return by
}

// withPayloadFields adds the declarations that a build lacks. The first one stays, because a default may depend on the worker's environment.
func withPayloadFields(code state.BuildCode, c *command.DeclareFields) (_ state.BuildCode, added bool) {
	code.Payloads = slices.Clone(code.Payloads)
	for _, p := range c.Payloads {
		if i, found := slices.BinarySearchFunc(code.Payloads, p, command.ComparePayloadFields); !found && p.Input+p.Result != "" {
			code.Payloads, added = slices.Insert(code.Payloads, i, p), true
		}
	}
	return code, added
}

// recordBuildFields adds the declarations of a build that receives work to their histories.
func recordBuildFields(s *state.State, name string, canary bool) {
	app := build.ApplicationOf(name)
	by := build.Declarer{Program: command.Join(app, "/"), Source: state.FieldSource{Application: app}, Secondary: canary}
	if canary {
		by.Program = command.Join(by.Program, "canary")
	}
	payloads := build.CodeOf(s, name).Payloads
	s.Spend(len(payloads))
	for i := range payloads {
		build.RecordPayloadFields(s, &payloads[i], by)
	}
}
