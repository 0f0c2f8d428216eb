package deploy

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
)

// These limits bound the memory of named applications, and the scans of their names.
const (
	maxNamedApplications = 500
	maxDeclaredNames     = 20_000
)

// RegisterApplication adds the names of a worker to its named application, and makes that the owner of those that
// nobody else has. docs/internals/applications.md has the rules.
func RegisterApplication(s *state.State, c *command.RegisterApplication) (command.Result, *command.Rejection) {
	id := command.ApplicationCaller(c.Name)
	existing, known := s.NamedApplications.Get(id)
	switch {
	case known && existing != c.Name:
		return command.Result{}, command.Reject(command.Conflict, "the name ", command.Quote(c.Name), " has the same hash as application ", command.Quote(existing), "; choose another name")
	case !known && s.NamedApplications.Len() >= maxNamedApplications:
		return command.Result{}, command.Reject(command.Exhausted, "the namespace has reached the limit of ", command.Itoa(maxNamedApplications), " named applications").Advise(deleteBuildsAdvice())
	}
	x := newClaim(s, c)
	if rej := x.refuseForeignEntities(); rej != nil {
		return command.Result{}, rej
	}
	changed := !known || len(x.newlyAdopted) > 0
	s.NamedApplications.Put(id, c.Name)
	for _, p := range x.newlyAdopted {
		p.AdoptedBy = c.Name
		s.Programs.Put(p.ID(), p)
	}
	for _, n := range x.names {
		changed = x.declare(n) || changed
	}
	if changed && s.Declarers.Len() > maxDeclaredNames {
		return command.Result{}, command.Reject(command.Exhausted, "the named applications have reached the limit of ", command.Itoa(maxDeclaredNames),
			" functions and steps; register them with the option prune, or delete an unused application")
	}
	if c.Prune {
		if rej := prune(s, c, x.names); rej != nil {
			return command.Result{}, rej
		}
	}
	if changed || c.Prune {
		dispatch.UpdateOwners(s)
	}
	return command.Result{Repeated: !changed && !c.Prune}, nil
}

// RegisteredNames returns the names of a registration, without duplicates.
func RegisteredNames(c *command.RegisterApplication) (names []state.CodeName) {
	var functions []string
	for i := range c.Functions {
		functions = append(functions, c.Functions[i].Name)
	}
	for _, name := range trigger.SortedUnion(functions, nil) {
		names = append(names, state.CodeName{Name: name})
	}
	for _, name := range trigger.SortedUnion(c.Steps, c.Shared) {
		names = append(names, state.CodeName{Name: name, Step: true})
	}
	return names
}

// claim compares a registration with the unnamed programs.
type claim struct {
	s     *state.State
	c     *command.RegisterApplication
	names []state.CodeName
	// adopted has the names of the programs that the application replaces, and foreign those of the other current programs,
	// each with one of their workers.
	adopted map[state.CodeName]bool
	foreign map[state.CodeName]string
	// newlyAdopted has the records of the adopted programs that no application had adopted before.
	newlyAdopted []state.RecordedProgram
}

func newClaim(s *state.State, c *command.RegisterApplication) *claim {
	x := &claim{s: s, c: c, names: RegisteredNames(c), adopted: map[state.CodeName]bool{}, foreign: map[state.CodeName]string{}}
	s.Spend(len(x.names) + s.Programs.Len()/state.TasksReadPerUnit)
	listed := map[state.CodeName]bool{}
	for _, n := range x.names {
		listed[n] = true
	}
	compare := func(p *command.Program, isCurrent bool) (adopts bool) {
		if p.Application != "" || p.InDomain {
			return false
		}
		identity := build.IdentityOf(p)
		adopts = !slices.ContainsFunc(identity, func(n state.CodeName) bool { return !listed[n] && !s.DeclarersOf(n).Has(c.Name) }) &&
			(len(p.Functions) > 0 || len(c.Functions) == 0 || c.Prune)
		isForeign := !adopts && isCurrent && !isAdopted(s, p)
		for _, n := range codeNames(*p) {
			if x.adopted[n] = x.adopted[n] || adopts; isForeign {
				x.foreign[n] = p.Worker
			}
		}
		return adopts
	}
	history := build.ReadProgramHistory(s)
	for _, p := range s.Programs.All() {
		if compare(&p.Program, !history.IsReplaced(&p)) && p.AdoptedBy == "" {
			x.newlyAdopted = append(x.newlyAdopted, p)
		}
	}
	for i := range c.Connected {
		compare(&c.Connected[i], true)
	}
	return x
}

// isAdopted reports whether a named application or a build has replaced an unnamed program.
func isAdopted(s *state.State, p *command.Program) bool {
	return build.HasBeenNamed(s, p) || !slices.ContainsFunc(build.IdentityOf(p), func(n state.CodeName) bool { return s.OwnerOf(n) == "" })
}

// declare adds the application to the declarers of a name, and reports whether that has changed them.
func (x *claim) declare(n state.CodeName) (changed bool) {
	old, known := x.s.Declarers.Get(n)
	app, d := x.c.Name, withoutDeclarer(old, x.c.Name)
	_, isForeign := x.foreign[n]
	isFree := d.Owner == "" && (x.s.OwnerOf(n) == "" || x.s.OwnerOf(n) == app)
	switch {
	case n.Step && slices.Contains(x.c.Shared, n.Name):
		if d.Shared = trigger.SortedUnion(d.Shared, []string{app}); d.Owner == app {
			d.Owner = ""
		}
	case isFree && slices.Contains(old.Shared, app) && !isForeign: // The others add themselves again if they still serve the step.
		d.Owner, d.Private, d.Shared = app, trigger.SortedUnion(d.Private, []string{app}), nil
	case isFree && (!known || x.adopted[n]) && !isForeign:
		d.Owner = app
		fallthrough
	default:
		d.Private = trigger.SortedUnion(d.Private, []string{app})
	}
	if known && d.Owner == old.Owner && slices.Equal(d.Private, old.Private) && slices.Equal(d.Shared, old.Shared) {
		return false
	}
	storeDeclarers(x.s, n, d)
	return true
}

// refuseForeignEntities rejects an entity type of another application. That of an unnamed program is refused only if it
// differs, because that program may be another part of this application. The program then stays the owner.
func (x *claim) refuseForeignEntities() *command.Rejection {
	for i := range x.c.Functions {
		f := &x.c.Functions[i].RegisterFunction
		if f.Entity == "" {
			continue
		}
		refusal := command.Join("cannot register application ", command.Quote(x.c.Name), ": entity type ", command.Quote(f.Entity), " belongs to ")
		if owner := exclusiveOwner(x.s, &command.RegisterFunction{Entity: f.Entity, ForwardOnly: true}, x.c.Name); owner != "" {
			return command.Reject(command.Conflict, refusal, "application ", command.Quote(owner), ", and both would change the same states; check the spelling of the name, rename the type, or call it through a remote declaration").
				Advise("; to transfer the type, first remove it from ", owner, ", and run ", state.AdviseOnBuild("promote", owner).With("release", f.Entity).If("the type should move"))
		}
		known, _ := x.s.EntityTypes.Get(f.Entity)
		for _, method := range known.Methods {
			n := state.CodeName{Name: command.Join(f.Entity, ".", method)}
			worker, isForeign := x.foreign[n]
			if !isForeign || x.s.DeclarersOf(n).Owner == x.c.Name {
				continue
			}
			if _, same := x.foreign[state.CodeName{Name: f.Name}]; !same || !hasKnownState(x.s, f) {
				return command.Reject(command.Conflict, refusal, "a program without a name (such as worker ", command.Quote(worker), "), which declares other methods or fields; rename the type, ",
					"or, if that is an earlier version of this program, first deploy the name without any other change")
			}
		}
	}
	return nil
}

// prune removes the names that a registration of the whole application lacks, and applies its triggers.
func prune(s *state.State, c *command.RegisterApplication, listed []state.CodeName) *command.Rejection {
	for _, n := range DeclaredBy(s, c.Name) {
		if !slices.Contains(listed, n) {
			if rej := undeclare(s, c.Name, n); rej != nil {
				return rej
			}
		}
	}
	for i := range c.Functions {
		f := c.Functions[i].RegisterFunction
		f.Application = c.Name
		if _, rej := RegisterFunction(s, &f); rej != nil {
			return rej
		}
	}
	for i := range c.Functions {
		triggers := c.Functions[i].TriggerCommand()
		triggers.Application = c.Name
		if plan := trigger.PlanPruning(s, triggers); !plan.Outdated {
			if rej := trigger.ApplyChanges(s, plan.Changes); rej != nil {
				return rej
			}
		}
	}
	return nil
}

// registerGuest completes the registration of a function that has another owner. A version that the guest has added does
// not become the default, and takes its options from the guest's code.
func registerGuest(s *state.State, c *command.RegisterFunction, added bool) *command.Rejection {
	d, _ := build.LookupDefinition(s, c.Name, c.Version)
	if added && c.Application != "" {
		d = s.Definitions.Mut(d)
		d.AddedBy = c.Application
		refreshHints(s, c.Name)
	}
	isOwnVersion := added || c.Application != "" && d.AddedBy == c.Application
	if isOwnVersion {
		registerStrictness(s, c)
		registerRules(s, c)
	}
	return command.FirstRejection(addDeclared(s, c, isOwnVersion), addMissingRequests(s, c))
}
