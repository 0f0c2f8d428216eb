package command

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// NamedApplications is the State version from which a program can name its application without a build, and from which
// State records the compensations of steps.
const NamedApplications = Version20

var featureApplications = &Feature{NamedApplications, "an application can be named only after all nodes are upgraded"}

// MaxComparedPrograms limits RegisterApplication.Connected.
const MaxComparedPrograms = 32

// RegisterApplication adds the names of a worker to a named application, and creates the application if necessary.
// Result.Repeated means that State is unchanged.
type RegisterApplication struct {
	Name string
	// Functions needs its requests, tools, settings and triggers only with Prune.
	Functions []BuildFunction
	// Steps lists every step and task type, and Shared those with the option shared.
	Steps, Shared []string
	// Connected has the programs of the connected unnamed workers that declare one of these names. State may count
	// such a program as replaced.
	Connected []Program
	// Prune means that the command lists the whole application. It removes all other names and triggers, and applies
	// the listed triggers.
	Prune bool
}

func (c *RegisterApplication) auditTarget() string { return c.Name }

func (c *RegisterApplication) fields(f *store.Codec) {
	store.Str(f, 1, &c.Name)
	store.List(f, 2, &c.Functions, (*BuildFunction).DeclaredFields)
	store.Each(f, 3, &c.Steps, store.Str)
	store.Each(f, 4, &c.Shared, store.Str)
	store.List(f, 5, &c.Connected, (*Program).Fields)
	f.Flag(6, &c.Prune)
}

func (c *RegisterApplication) validate() *Rejection {
	switch n := len(c.Functions) + len(c.Steps); {
	case max(n, len(c.Shared)) > MaxBuildDeclarations || len(c.Connected) > MaxComparedPrograms:
		return BadField("functions", "an application may declare at most ", Itoa(MaxBuildDeclarations), " functions and steps at once")
	case n == 0 && c.Prune:
		return BadField("prune", "needs at least one function or step, because an empty list would remove all triggers of the application")
	}
	rej := CheckApplicationName("name", c.Name)
	for i := range c.Functions {
		rej = FirstRejection(rej, c.Functions[i].validate(), c.Functions[i].TriggerCommand().validate())
	}
	for _, name := range slices.Concat(c.Steps, c.Shared) {
		rej = FirstRejection(rej, CheckName("steps", name, true))
	}
	return rej
}

// ChangeApplication is an operator's change of a named application. Exactly one of Take, Release, Delete and Keep is set.
type ChangeApplication struct {
	Name string
	// Take makes the application the owner of all names that it declares, except its shared steps.
	Take bool
	// Release lists the steps, functions and entity types that it no longer declares.
	Release []string
	// Delete ends the name. The caller checks that the application has no worker.
	Delete bool
	// Keep lists at most MaxBulk executions that the application has adopted. They record it, so that they stay in it
	// when another application takes their function.
	Keep []types.ExecID
}

func (c *ChangeApplication) auditTarget() string { return c.Name }

func (c *ChangeApplication) auditAction() string {
	if c.Delete {
		return "build.delete"
	}
	return "build.promote"
}

func (c *ChangeApplication) fields(f *store.Codec) {
	store.Str(f, 1, &c.Name)
	f.Flag(2, &c.Take)
	store.Each(f, 3, &c.Release, store.Str)
	f.Flag(4, &c.Delete)
	store.Each(f, 5, &c.Keep, ExecIDField)
}

func (c *ChangeApplication) validate() *Rejection {
	switch releases := len(c.Release) > 0; {
	case len(c.Release) > MaxBuildDeclarations:
		return BadField("release", "must have at most ", Itoa(MaxBuildDeclarations), " names")
	case len(c.Keep) > MaxBulk || len(c.Keep) > 0 && (c.Take || c.Delete || releases):
		return BadField("keep", "must have at most ", Itoa(MaxBulk), " executions, and cannot be combined with another change")
	case len(c.Keep) > 0:
	case c.Delete == (c.Take || releases), c.Take && releases:
		return BadField("name", Quote(Truncate(c.Name)), " is a named application, which needs no promotion; use either --take or --release to change its names")
	}
	return CheckApplicationName("name", c.Name)
}

// DeclareSteps records facts about the steps of a worker, from which Pawl derives only advice.
type DeclareSteps struct {
	// Declarer is the worker's build or named application, or "" if it has neither.
	Declarer string
	Steps    []StepFacts
}

// StepFacts is what a program says about one of its steps.
type StepFacts struct {
	Name         string
	Compensation string // empty if the step has none
	AlsoRemote   bool   // the program also has a remote declaration with that name
}

func (c *DeclareSteps) fields(f *store.Codec) {
	store.Str(f, 1, &c.Declarer)
	store.List(f, 2, &c.Steps, func(x *StepFacts, f *store.Codec) {
		store.Str(f, 1, &x.Name)
		store.Str(f, 2, &x.Compensation)
		f.Flag(3, &x.AlsoRemote)
	})
}

func (c *DeclareSteps) validate() *Rejection {
	if len(c.Steps) > MaxBuildDeclarations {
		return BadField("steps", "may have at most ", Itoa(MaxBuildDeclarations), " entries")
	}
	rej := checkBuildOrApplication(c.Declarer)
	for _, x := range c.Steps {
		rej = FirstRejection(rej, CheckName("steps.name", x.Name, true), CheckName("steps.compensation", x.Compensation, false))
	}
	return rej
}

// IsApplicationName reports whether a name that may also be that of a build has no id.
func IsApplicationName(name string) bool { return name != "" && !strings.Contains(name, "/") }

// CheckApplicationName rejects a name that an application cannot have.
func CheckApplicationName(field, name string) *Rejection {
	if !isIdentifier(name, maxApplicationName) {
		return BadField(field, Quote(Truncate(name)), " is not the name of an application; it must have 1 to ", Itoa(maxApplicationName), " letters, digits, dots, underscores and hyphens")
	}
	return nil
}

func checkOptionalApplication(name string) *Rejection {
	if name == "" {
		return nil
	}
	return CheckApplicationName("application", name)
}

func checkBuildOrApplication(name string) *Rejection {
	if isIdentifier(name, maxApplicationName) {
		return nil
	}
	return checkOptionalBuild(name)
}
