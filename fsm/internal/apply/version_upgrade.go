package apply

import (
	"encoding/hex"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/deploy"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// raiseVersion migrates only the default namespace. A migration to a version after command.Namespaces must cover all.
func raiseVersion(s *state.State, c *command.RaiseVersion) (command.Result, *command.Rejection) {
	if c.To <= s.Version {
		return command.Result{}, command.Reject(command.Conflict, "version: must be above the current one")
	}
	if s.Version == command.Version1 {
		s.Raised = s.Index
	}
	if s.Version < command.Version3 && c.To >= command.Version3 {
		s.Push(state.Item{Kind: archive.ItemDormant})
	}
	if s.Version < deploy.SettingsBelongToFunctions && c.To >= deploy.SettingsBelongToFunctions && s.Since(command.DurableFunctions) && s.Definitions.Len() > 1 {
		s.Push(state.Item{Kind: deploy.ItemShareMasks})
	}
	if s.Version < command.HistoryManifest && c.To >= command.HistoryManifest {
		archive.BeginManifest(s)
	}
	if s.Version >= dispatch.IdleLimitsAreRemoved && s.Version < dispatch.UniformAdmission && c.To >= dispatch.UniformAdmission && s.Parked.Len() > 0 {
		dispatch.WakeLimits(s, "") // finds existing deadlocks
	}
	if s.Version < dispatch.IdleLimitsAreRemoved && c.To >= dispatch.IdleLimitsAreRemoved {
		dispatch.WakeLimits(s, "")
	}
	if s.Version < dispatch.PoliciesStopPollClocks && c.To >= dispatch.PoliciesStopPollClocks && s.Policies.Len() > 0 {
		dispatch.WakeLimits(s, "") // sets Limit.Blocked, and reports QueueReady.PolicyBacklog
	}
	if s.Version < dispatch.KeysIdentifyWork && c.To >= dispatch.KeysIdentifyWork && s.Executions.Len() > 0 {
		s.KeyHistory = &state.KeyHistory{Upgraded: s.Index}
	}
	if s.Version == command.FieldsAreDeclared {
		s.UndatedFieldsSettled = s.Now + build.MaxOverlap
	}
	if s.Version == render.QuotesAreRemoved && c.To >= command.QuotedKeys {
		dispatch.ChangeKeyHistory(s, func(h *state.KeyHistory) { h.QuotesRecorded = s.Index })
	}
	s.Version = c.To
	if s.ValueSecret == "" && s.Since(command.KeysSurviveRestores) {
		s.ValueSecret = hex.EncodeToString(c.ValueSecret)
	}
	if s.Since(state.IDsAreSeeded) {
		s.SeedIDs(c.Seed)
	}
	return command.Result{}, nil
}
