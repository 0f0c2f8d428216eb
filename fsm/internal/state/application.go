package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

func namedApplicationFields(f *store.Codec, id *command.CallerID, name *string) {
	store.Num(f, 1, id)
	store.Str(f, 2, name)
}

// HasNamedApplications is false in a namespace without named applications, which then skips all their rules.
func (s *State) HasNamedApplications() bool { return s.NamedApplications.Len() > 0 }

// ApplicationName returns the name of a named application, or "" if there is none with that id.
func (s *State) ApplicationName(id command.CallerID) string {
	if id == 0 {
		return ""
	}
	name, _ := s.NamedApplications.Get(id)
	return name
}

// IsNamedApplication reports whether a named application exists.
func (s *State) IsNamedApplication(name string) bool {
	return name != "" && s.ApplicationName(command.ApplicationCaller(name)) == name
}

// Declarers lists the named applications that declare a function or a step. Its lists are sorted, and never changed in
// place. A row exists only while one of them is not empty.
type Declarers struct {
	// Owner receives the name's work from outside. If it is empty, the unnamed workers and the applications in Shared do.
	// An owner need not declare the name any longer.
	Owner string
	// Private and Shared have no common element. Only a step can be shared.
	Private, Shared []string
	// Former lists the named applications from which an operator has taken a step, oldest first.
	Former []FormerOwner
}

// FormerOwner is a named application that has owned a step. It keeps that step for the executions that existed then.
type FormerOwner struct {
	Application string
	Until       uint64 // the highest RootCounter of those executions
}

func (o *FormerOwner) fields(f *store.Codec) {
	store.Str(f, 1, &o.Application)
	store.Num(f, 2, &o.Until)
}

// Has reports whether an application declares the name.
func (d Declarers) Has(app string) bool {
	return slices.Contains(d.Private, app) || slices.Contains(d.Shared, app)
}

// KeepsOwnCalls reports whether an application keeps its calls of a step, although the calling worker does not serve
// that step, or shares it.
func (d Declarers) KeepsOwnCalls(app string) bool {
	return slices.Contains(d.Private, app) || d.Owner != "" && d.Has(app)
}

// OwnerFor returns the named application that runs a step for an execution with this RootCounter, or "". An execution keeps
// the owner that the step had at its start, because another application may know neither its idempotency keys nor its payments.
func (d Declarers) OwnerFor(root uint64) string {
	for _, former := range d.Former {
		if root <= former.Until && d.KeepsOwnCalls(former.Application) {
			return former.Application
		}
	}
	return d.Owner
}

func declarersFields(f *store.Codec, n *CodeName, d *Declarers) {
	store.Str(f, 1, &n.Name)
	f.Flag(2, &n.Step)
	store.Str(f, 3, &d.Owner)
	store.Each(f, 4, &d.Private, store.Str)
	store.Each(f, 5, &d.Shared, store.Str)
	store.List(f, 6, &d.Former, (*FormerOwner).fields)
}

// DeclarersOf returns the declarers of a name, or the zero value.
func (s *State) DeclarersOf(n CodeName) Declarers {
	d, _ := s.Declarers.Get(n)
	return d
}

// IsGuest reports whether a worker without a build declares a function that has another owner. app is the name of its
// application, or "".
func (s *State) IsGuest(function, app string) bool {
	d, named := s.Declarers.Get(CodeName{Name: function})
	return named && d.Owner != app
}

// RecordedApplication returns the named application that an execution belongs to, or "" if it follows the owner of its function.
func (s *State) RecordedApplication(e *Execution) string {
	if e.Function == nil {
		return ""
	}
	return s.ApplicationName(e.Function.Application)
}

// ApplicationOf returns the named application whose workers run a function, or "".
func (s *State) ApplicationOf(e *Execution) string {
	if e.Function == nil || !s.HasNamedApplications() || e.Build() != "" && !command.IsNoBuild(e.Build()) {
		return ""
	}
	if app := s.RecordedApplication(e); app != "" || len(e.Domains) > 0 {
		return app
	}
	return s.DeclarersOf(CodeName{Name: s.PlanOf(e).Name}).Owner
}

// StepKey identifies a step in the code of one declarer; see command.DeclareSteps.
type StepKey struct{ Step, Declarer string }

func compareStepKeys(a, b StepKey) int {
	return cmp.Or(cmp.Compare(a.Step, b.Step), cmp.Compare(a.Declarer, b.Declarer))
}

// StepRecord holds the command.StepFacts of a step. A step without such facts has no record.
type StepRecord struct {
	Compensation string
	AlsoRemote   bool
	// Lacking is the function that has most recently called the step without a compensation, at about LackingAt.
	Lacking   string
	LackingAt types.Millis
	// Registering is the function that has most recently registered the compensation itself.
	Registering string
}

// AdviseRelease returns the command that moves steps of a named application to their owner, also for open executions. It adds
// the compensations of the steps, because a call must not move without the step that undoes it.
func (s *State) AdviseRelease(app string, steps []string) advice.Command {
	names := slices.Clone(steps)
	for _, step := range steps {
		if r, _ := s.StepRecords.Get(StepKey{Step: step, Declarer: app}); s.DeclarersOf(CodeName{Name: r.Compensation, Step: true}).Has(app) {
			names = append(names, r.Compensation)
		}
	}
	slices.Sort(names)
	return AdviseOnBuild("promote", app).With("release", strings.Join(slices.Compact(names), ",")).WithSwitch("force")
}

func stepRecordFields(f *store.Codec, k *StepKey, r *StepRecord) {
	store.Str(f, 1, &k.Step)
	store.Str(f, 2, &k.Declarer)
	store.Str(f, 3, &r.Compensation)
	f.Flag(4, &r.AlsoRemote)
	store.Str(f, 5, &r.Lacking)
	store.Signed(f, 6, &r.LackingAt)
	store.Str(f, 7, &r.Registering)
}

// MissingCompensation is a remote call that lacks the compensation which the owner of its step declares.
type MissingCompensation struct {
	Ref string
	StepKey
	Compensation string
}

func (m *MissingCompensation) fields(f *store.Codec) {
	store.Str(f, 1, &m.Ref)
	store.Str(f, 2, &m.Step)
	store.Str(f, 3, &m.Declarer)
	store.Str(f, 4, &m.Compensation)
}

// MissingCompensations returns the calls that may have had an effect which their step's owner would undo. It is empty
// unless the execution is canceled, compensates or has ended without success.
func (s *State) MissingCompensations(e *Execution) (list []MissingCompensation) {
	if e.Function == nil || e.Function.Missing == nil || e.Status == types.Completed ||
		!e.Status.Terminal() && !e.Canceled() && !e.Compensating() && !e.Stopping() {
		return nil
	}
	for _, m := range e.Function.Missing.Calls {
		if t, ok := s.LatestOf(e, m.Ref); !ok || t.Status != types.TaskStatusFailedTerminal && t.Polls+t.Retry > 0 {
			list = append(list, m)
		}
	}
	return list
}

// MissingCompensationList has at most MaxListedCalls calls, oldest first. It is never changed in place.
type MissingCompensationList struct{ Calls []MissingCompensation }

func (l *MissingCompensationList) fields(f *store.Codec) {
	store.List(f, 1, &l.Calls, (*MissingCompensation).fields)
}
