package fsm

import (
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
)

// The settings of a function, such as its masked fields and its time limit, are stored in the definition of each
// version, so plans and archived executions stay self-contained. PutDefinition keeps these copies equal. Only
// versions that were registered before settingsBelongToFunctions can differ.

// settingsBelongToFunctions is the State version from which the versions of a function share their settings.
const settingsBelongToFunctions = Version14

// itemShareMasks adds masked fields to the versions that lack them. reason and serial name the next definition.
const itemShareMasks itemKind = 95

// These limits bound the work of one command.
const (
	maxScannedVersions = 100      // the highest versions that are searched for a setting or a worker
	maxEditedVersions  = 10_000   // the versions that one edit rewrites
	maxEditedBytes     = 16 << 20 // their total size
)

// functionVersions returns the plans of a function, highest version first. It looks at limit versions at most.
func (s *State) functionVersions(name string, limit int) iter.Seq[*def.Plan] {
	return func(yield func(*def.Plan) bool) {
		left := limit
		for k, d := range s.definitions.Before(definitionKey{name: join(name, "\x00"), version: math.MinInt32}) {
			if left--; k.name != name || left < 0 {
				return
			}
			if p, _ := s.plans.Get(d.plan); p.compiled.Function && !yield(p.compiled) {
				return
			}
		}
	}
}

// sharesSettings is false in the private State of a test run, which copies definitions unchanged.
func (s *State) sharesSettings(p *def.Plan) bool {
	return p.Function && s.since(settingsBelongToFunctions) && !s.functionMocks
}

// inheritedSettings returns the settings for a new version. Each comes from the highest version that has it.
func (s *State) inheritedSettings(name string) []byte {
	settings, size := []byte(emptyObject), 0
	for p := range s.functionVersions(name, maxScannedVersions) {
		if size += len(p.Source); size > maxEditedBytes {
			break
		}
		settings = def.InheritSettings(settings, p.Source)
	}
	if s.startPolicy(name) != nil { // the policy has replaced the limit of an older version
		settings = def.CopySettings(settings, nil, "rateLimitConfig")
	}
	return settings
}

// currentSettings returns an object with the settings that a version has now, or would inherit.
func (s *State) currentSettings(name string, version int32) []byte {
	if d, ok := s.definitions.Get(definitionKey{name: name, version: version}); ok {
		if p, _ := s.plans.Get(d.plan); p.compiled.Function {
			return p.compiled.Source
		}
	}
	return s.inheritedSettings(name)
}

// KeptSettings returns the settings that a function keeps although a definition of it omits them.
func (v View) KeptSettings(source []byte) (names []string) {
	if !def.IsFunction(source) {
		return nil
	}
	if p, _ := def.Compile(source); p != nil && stateOf(v).sharesSettings(p) {
		_, names = def.KeepSettings(p.Source, stateOf(v).currentSettings(p.Name, p.Version))
	}
	return names
}

// putFunction registers one version of a function. The version keeps the settings that its definition omits, and
// the other versions receive the settings that it changes.
func (s *State) putFunction(p *def.Plan, overwrite bool) (Result, *Rejection) {
	current := s.currentSettings(p.Name, p.Version)
	source, _ := def.KeepSettings(p.Source, current)
	p, problems := s.compileAsked(s.keepToolEdits(p, source), def.Compile)
	if p == nil {
		return Result{}, Invalid(problems)
	}
	res, rej := s.putDefinition(p, overwrite)
	if rej == nil {
		rej = s.shareToolOption(p)
	}
	changed := def.SettingDifferences(current, source)
	if rej != nil || len(changed) == 0 {
		return res, rej
	}
	replaced := slices.DeleteFunc(def.SettingsOf(current), func(name string) bool { return !slices.Contains(changed, name) })
	if len(replaced) > 0 && !overwrite {
		return Result{}, reject(AlreadyExists, "function ", quote(p.Name), " already has a different ", strings.Join(replaced, ", "),
			"; omit a setting to keep it, or use overwrite to change it in all versions")
	}
	if rej := s.shareSettings(p, changed); rej != nil {
		return Result{}, rej
	}
	return res, nil
}

// shareSettings copies the named settings of one version to all others.
func (s *State) shareSettings(from *def.Plan, names []string) *Rejection {
	size := 0
	for i, p := range slices.Collect(s.functionVersions(from.Name, math.MaxInt)) {
		source := def.CopySettings(p.Source, from.Source, names...)
		if size += len(source); size > maxEditedBytes || i >= maxEditedVersions {
			return reject(Exhausted, "function ", quote(from.Name), " has too many versions to change their settings at once; delete unused versions first")
		}
		if rej := s.replaceSettings(p, source); rej != nil {
			return rej
		}
	}
	return nil
}

// replaceSettings stores a new source for a registered version, if its settings differ.
func (s *State) replaceSettings(old *def.Plan, source []byte) *Rejection {
	if len(def.SettingDifferences(old.Source, source)) == 0 && def.SameToolOption(old.Source, source) {
		return nil
	}
	p, problems := def.Compile(source)
	if p == nil {
		return Invalid(problems)
	}
	s.storeDefinition(p)
	return nil
}

// shareMoreMasks continues the upgrade to settingsBelongToFunctions. It copies only masked fields, because an old
// schema or time limit could fail the executions of a version that has been running without it.
func (s *State) shareMoreMasks(i item) (again bool) {
	const masks = "maskedFields"
	var plans []*def.Plan
	for k, d := range s.definitions.From(definitionKey{name: i.reason, version: int32(i.serial)}) {
		if again = s.scratch.steps <= 0; again {
			s.push(item{kind: itemShareMasks, reason: k.name, serial: uint32(k.version)})
			break
		}
		s.spend(1)
		if p, _ := s.plans.Get(d.plan); p.compiled.Function && !slices.Contains(def.SettingsOf(p.compiled.Source), masks) {
			s.spend(maxScannedVersions)
			plans = append(plans, p.compiled)
		}
	}
	for _, p := range plans {
		// A definition that would become too large stays unchanged, and `pawl doctor` reports the difference.
		_ = s.replaceSettings(p, def.CopySettings(p.Source, s.inheritedSettings(p.Name), masks))
	}
	return again
}
