package releases

import (
	"cmp"
	"fmt"
)

// The services of the application.
const (
	shop    = "shop"
	billing = "billing"
	// tickets is an unrelated service. It shares the library function record and the names of its steps with shop.
	tickets = "tickets"
)

// The versions of a change. README.md describes them.
const (
	privateCode    = "private"
	oldCode        = "old"
	newCode        = "new"
	guardedCode    = "guarded"
	revertedCode   = "reverted"
	compatibleCode = "compatible"
)

// release selects the code of a worker.
type release struct {
	Service string `json:"service"`
	Change  string `json:"change"`
	Version string `json:"version"`
	// Dropped is the option of the function, and Was is the option of the payment step.
	Dropped []string `json:"dropped,omitempty"`
	Was     []string `json:"was,omitempty"`
	// Library makes shop call the library function record.
	Library bool `json:"library,omitempty"`
}

// String returns a name that is unique within a scenario, and valid for a build.
func (r release) String() string {
	name := r.Service + "/" + r.Version
	for _, step := range r.Dropped {
		name = fmt.Sprint(name, "-dropped-", step)
	}
	for _, step := range r.Was {
		name = fmt.Sprint(name, "-was-", step)
	}
	return name
}

// pair is a code change, which has an old and a new release.
type pair struct {
	change string
	// service is the changed service, and is shop by default. hasBilling is set if the service billing runs.
	service    string
	hasBilling bool
	// guarded is set if the new release guards its change with since.
	guarded bool
	// harmless is set if the new release must continue every open order without a stall.
	harmless bool
	// breaksSenders is set if the new release cannot read the data that the unchanged senders write.
	breaksSenders bool
	// fix is the version that fixes the bug of one of the two releases, if there is a bug.
	fix string
	// edits lists the advice that is true of this change. For example, was is true only of a renamed step.
	edits []edit
}

// moveStep is the change that needs several deployments; see operator.prepareMove.
const moveStep = "move-step"

// pairs lists all changes. Their order decides which scenarios of the release gate have a rollback.
var pairs = [...]pair{
	{change: "rename-input", breaksSenders: true, edits: []edit{declareBoth}},
	{change: "rename-result", edits: []edit{declareBoth, restore}},
	{change: "remove-step", edits: []edit{dropRemoved, guardRollback}},
	{change: "add-argument", guarded: true, harmless: true, edits: []edit{deployNewer}},
	{change: "add-fields", harmless: true},
	{change: "fix-remote-step", service: billing, hasBilling: true, fix: newCode},
	{change: "rename-step", edits: []edit{addWas, serve}},
	{change: "replace-step", edits: []edit{addGuard, dropReplaced, deployNewer, serve}},
	{change: "require-signal-field", breaksSenders: true, fix: compatibleCode},
	{change: moveStep, hasBilling: true, harmless: true},
	{change: "reorder-steps", edits: []edit{addGuard, deployNewer}},
	{change: "remove-argument", edits: []edit{restore}},
	{change: "replace-step", guarded: true, harmless: true, edits: []edit{dropReplaced, deployNewer, serve, guardRollback}},
	{change: "rename-signal", breaksSenders: true, edits: []edit{declareBoth, restore}},
	{change: "add-default-argument", harmless: true, edits: []edit{restore}},
	{change: "rename-argument", service: billing, hasBilling: true, breaksSenders: true, edits: []edit{declareBoth}},
	{change: "add-step", edits: []edit{addGuard, dropRemoved, deployNewer, serve}},
	{change: "remove-fields", harmless: true},
}

func (p pair) release(version string) release {
	return release{Service: cmp.Or(p.service, shop), Change: p.change, Version: version}
}

func (p pair) oldRelease() release { return p.release(oldCode) }

func (p pair) newRelease() release {
	if p.guarded {
		return p.release(guardedCode)
	}
	return p.release(newCode)
}
