package deploy

import (
	"math"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// The settings of a function, such as its masked fields and its time limit, are stored in the definition of each
// version, so plans and archived executions stay self-contained. PutDefinition keeps these copies equal. Only
// versions that were registered before SettingsBelongToFunctions can differ, and those that declare a time limit in code.

// SettingsBelongToFunctions is the State version from which the versions of a function share their settings.
const SettingsBelongToFunctions = command.Version14

// ItemShareMasks adds masked fields to the versions that lack them. Item.Reason and Item.Serial name the next
// definition.
const ItemShareMasks state.ItemKind = 95

// These limits bound the work of one command.
const (
	maxEditedVersions = 10_000   // the versions that one edit rewrites
	maxEditedBytes    = 16 << 20 // their total size
)

// putFunction registers one version of a function. The version keeps the settings that its definition omits, and
// the other versions receive the settings that it changes.
func putFunction(s *state.State, p *def.Plan, overwrite bool) (command.Result, *command.Rejection) {
	current := CurrentSettings(s, p.Name, p.Version)
	source, _ := def.KeepSettings(keepDeclared(s, p), current)
	p, problems := registry.CompileDefinition(s, build.KeepToolEdits(s, p, source), def.Compile)
	if p == nil {
		return command.Result{}, command.Invalid(problems)
	}
	res, rej := putDefinition(s, p, overwrite)
	if rej == nil {
		rej = shareToolOption(s, p)
	}
	changed := def.SettingDifferences(current, source)
	if rej != nil || len(changed) == 0 {
		return res, rej
	}
	replaced := slices.DeleteFunc(def.SettingsOf(current), func(name string) bool { return !slices.Contains(changed, name) })
	if len(replaced) > 0 && !overwrite {
		return command.Result{}, command.Reject(command.AlreadyExists, "function ", command.Quote(p.Name), " already has a different ", strings.Join(replaced, ", "),
			"; omit a setting to keep it, or use overwrite to change it in all versions")
	}
	if slices.Contains(changed, "timeoutSeconds") && declaredTimeLimit(s, p) != 0 { // The other versions may lack the declared policy.
		changed = append(changed, "timeoutPolicy")
	}
	if rej := shareSettings(s, p, changed); rej != nil {
		return command.Result{}, rej
	}
	return res, nil
}

// SharesSettings is false in the private State of a test run, which copies definitions unchanged.
func SharesSettings(s *state.State, p *def.Plan) bool {
	return p.Function && s.Since(SettingsBelongToFunctions) && !s.FunctionMocks
}

// CurrentSettings returns an object with the settings that a version has now, or would inherit.
func CurrentSettings(s *state.State, name string, version int32) []byte {
	if d, ok := s.Definitions.Get(state.DefinitionKey{Name: name, Version: version}); ok {
		if p, _ := s.Plans.Get(d.Plan); p.Compiled.Function {
			return p.Compiled.Source
		}
	}
	return inheritedSettings(s, name)
}

// inheritedSettings returns the settings for a new version. Each comes from the highest version that has it.
func inheritedSettings(s *state.State, name string) []byte {
	settings, size := []byte(state.EmptyObject), 0
	for p := range s.FunctionVersions(name, state.MaxScannedVersions) {
		if size += len(p.Source); size > maxEditedBytes {
			break
		}
		settings = def.InheritSettings(settings, inheritableSource(s, p))
	}
	if dispatch.StartPolicy(s, name) != nil { // the policy has replaced the limit of an older version
		settings = def.CopySettings(settings, nil, "rateLimitConfig")
	}
	return settings
}

// shareSettings copies the named settings of one version to all others.
func shareSettings(s *state.State, from *def.Plan, names []string) *command.Rejection {
	size := 0
	for i, p := range slices.Collect(s.FunctionVersions(from.Name, math.MaxInt)) {
		source := def.CopySettings(p.Source, from.Source, names...)
		if size += len(source); size > maxEditedBytes || i >= maxEditedVersions {
			return rejectManyVersions(from.Name)
		}
		if rej := replaceSettings(s, p, source); rej != nil {
			return rej
		}
	}
	return nil
}

func rejectManyVersions(function string) *command.Rejection {
	return command.Reject(command.Exhausted, "function ", command.Quote(function), " has too many versions to change their settings at once; delete unused versions first")
}

// replaceSettings stores a new source for a registered version, if its settings differ.
func replaceSettings(s *state.State, old *def.Plan, source []byte) *command.Rejection {
	if len(def.SettingDifferences(old.Source, source)) == 0 && def.SameToolOption(old.Source, source) {
		return nil
	}
	p, problems := def.Compile(source)
	if p == nil {
		return command.Invalid(problems)
	}
	storeDefinition(s, p)
	return nil
}

// shareToolOption copies "pawl.tool" to all versions of a function, so that a rollback cannot enable a disabled tool.
func shareToolOption(s *state.State, from *def.Plan) *command.Rejection {
	if !s.Since(command.Tools) {
		return nil
	}
	versions := slices.Collect(s.FunctionVersions(from.Name, state.MaxScannedVersions))
	if !slices.ContainsFunc(versions, func(p *def.Plan) bool { return p.Tool.Set != from.Tool.Set || p.Tool.Enabled != from.Tool.Enabled }) {
		return nil
	}
	return shareSettings(s, from, []string{"pawl"})
}

// ShareMoreMasks continues the upgrade to SettingsBelongToFunctions. It copies only masked fields, because an old
// schema or time limit could fail the executions of a version that has been running without it.
func ShareMoreMasks(s *state.State, i state.Item) (again bool) {
	const masks = "maskedFields"
	var plans []*def.Plan
	for k, d := range s.Definitions.From(state.DefinitionKey{Name: i.Reason, Version: int32(i.Serial)}) {
		if again = s.Scratch.Steps <= 0; again {
			s.Push(state.Item{Kind: ItemShareMasks, Reason: k.Name, Serial: uint32(k.Version)})
			break
		}
		s.Spend(1)
		if p, _ := s.Plans.Get(d.Plan); p.Compiled.Function && !slices.Contains(def.SettingsOf(p.Compiled.Source), masks) {
			s.Spend(state.MaxScannedVersions)
			plans = append(plans, p.Compiled)
		}
	}
	for _, p := range plans {
		// A definition that would become too large stays unchanged, and `pawl doctor` reports the difference.
		_ = replaceSettings(s, p, def.CopySettings(p.Source, inheritedSettings(s, p.Name), masks))
	}
	return again
}
