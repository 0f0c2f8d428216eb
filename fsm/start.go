package fsm

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// MaxAgenda refuses starts while more background work than this waits.
const MaxAgenda = 100_000

// StartExecution starts an execution of a registered or inline definition. It is
// answered with the execution's id.
type StartExecution struct {
	Name        string
	Version     int32  // 0: the highest registered
	Definition  []byte // inline definition; Name and Version are then taken from it
	Input       []byte // JSON object; empty means {}
	Correlation string
	Priority    int32
	Domains     []Domain // ascending by Type
	Key         string   // idempotency key, scoped to the definition's name
	Strategy    Strategy
	CreatedBy   string
	Event       string
	Context     RequestContext
	Delay       Millis    // the time between the creation of the execution and its first task
	Tool        *ToolCall // set for the call of an MCP tool
	Build       string    // pins a function or a job to this build instead of a promoted one
}

// Strategy says what a start with an idempotency key does when the key is taken.
type Strategy uint8

// The strategies.
const (
	FailExisting   Strategy = iota // refuse, naming the execution
	ReturnExisting                 // answer with the execution that has the key
	FailOnRunning                  // refuse only while that execution has not ended
)

// Domain sends the tasks of one type to workers of a domain.
type Domain struct {
	Type   string // task type, or * for all
	Domain string // comma list tried in order; NO_DOMAIN for the plain queue
}

func (c *StartExecution) payloads() payloadRefs { return payloadRefs{first: &c.Input, large: "input"} }
func (*StartExecution) acceptsTrace()           {}

func (c *StartExecution) feature() *Feature {
	if c.Build != "" {
		return featureBuilds
	}
	if c.Tool != nil {
		return featureTools
	}
	if c.Delay != 0 {
		return featureInteraction
	}
	if c.Context != "" {
		return featureRequestContext
	}
	return featureStepOptions.when(def.UsesOptions(c.Definition))
}

func (c *StartExecution) fields(f *store.Codec) {
	store.Str(f, 1, &c.Name)
	store.Signed(f, 2, &c.Version)
	f.Bytes(3, &c.Definition)
	f.Bytes(4, &c.Input)
	store.Str(f, 5, &c.Correlation)
	store.Signed(f, 6, &c.Priority)
	store.List(f, 7, &c.Domains, (*Domain).fields)
	store.Str(f, 8, &c.Key)
	store.Num(f, 9, &c.Strategy)
	store.Str(f, 10, &c.CreatedBy)
	store.Str(f, 11, &c.Event)
	store.Str(f, 12, &c.Context)
	store.Signed(f, 70, &c.Delay)
	store.Optional(f, 90, &c.Tool, (*ToolCall).fields)
	store.Str(f, 150, &c.Build)
}

func (d *Domain) fields(f *store.Codec) {
	store.Str(f, 1, &d.Type)
	store.Str(f, 2, &d.Domain)
}

func (c *StartExecution) validate() *Rejection {
	if rej := first(
		checkName("name", c.Name, len(c.Definition) == 0),
		checkObject("input", c.Input), checkName("correlation", c.Correlation, false),
		checkName("key", c.Key, false), checkName("created_by", c.CreatedBy, false), checkName("event", c.Event, false),
		c.Context.validate(), c.Tool.validate(),
	); rej != nil {
		return rej
	}
	switch {
	case c.Version < 0:
		return badField("version", "must be 0 for the latest, or above")
	case c.Priority < 0 || c.Priority > MaxPriority:
		return badField("priority", "is ", itoa(int64(c.Priority)), "; 0 to ", itoa(MaxPriority), " are allowed")
	case c.Delay < 0 || c.Delay > MaxStartDelay:
		return badField("delay_millis", "must be from 0 to ", itoa(int64(MaxStartDelay)), " (100 years)")
	case c.Strategy > FailOnRunning:
		return badField("strategy", "is not known")
	case len(c.Domains) > MaxDomains:
		return badField("domains", "has ", itoa(int64(len(c.Domains))), " entries; at most ", itoa(MaxDomains), " are allowed")
	}
	for i, d := range c.Domains {
		if rej := first(checkName("domains", d.Type, true), checkName("domains", d.Domain, true)); rej != nil {
			return rej
		}
		if i > 0 && d.Type <= c.Domains[i-1].Type {
			return badField("domains", "must be in ascending order without repeats")
		}
	}
	if c.Build != "" {
		return CheckBuildName("build", c.Build)
	}
	return nil
}

func (s *State) doStartExecution(c *StartExecution) (Result, *Rejection) {
	if c.Context != "" && !s.since(RequestContexts) {
		return Result{}, featureRequestContext.Unavailable()
	}
	if c.Delay != 0 && !s.since(Interaction) {
		return Result{}, featureInteraction.Unavailable()
	}
	if c.Tool != nil && !s.since(Tools) {
		return Result{}, featureTools.Unavailable()
	}
	if s.agenda.Len() > MaxAgenda {
		return Result{}, reject(Exhausted, "the server has too much pending background work; try again later").
			inVersion7("too much unfinished background work: ask again later")
	}
	res, rej := s.start(c, true, s.scratch.principal, s.callerOrigin(), WorkID{})
	if rej == nil && !res.Repeated {
		res.Version = s.unservedVersion(res.Exec)
	}
	return res, rej
}

// startAsked is startExecution for those who may start even while much waits: steps of
// executions that are there. Their input is checked once the execution is made.
func (s *State) startAsked(c *StartExecution, origin traceOrigin) (Result, *Rejection) {
	return s.start(c, false, "", origin, WorkID{})
}

func (s *State) start(c *StartExecution, proven bool, startedBy string, origin traceOrigin, work WorkID) (Result, *Rejection) {
	return s.applyChange(change{op: opStart, start: startChange{request: c, proven: proven, startedBy: startedBy, origin: origin, work: work}})
}

// startFor starts an execution on behalf of the task of caller with the given serial.
func (s *State) startFor(caller *execution, serial uint32, c *StartExecution, work WorkID, undoes bool) (Result, *Rejection) {
	return s.applyChange(change{op: opStart, start: startChange{
		request: c, caller: caller, callerTask: serial, startedBy: caller.startedBy, origin: caller.origin(serial), work: work, undoes: undoes,
	}})
}

// holderForStart is holderOf, except in entries from before oneKeyRule. Those looked in the archive only
// for starts by clients.
func (s *State) holderForStart(key startKey, strategy Strategy, byClient bool) (ExecID, *Rejection) {
	if s.since(oneKeyRule) {
		return s.holderOf(key, strategy)
	}
	if old, taken := s.keys.Get(key); taken || !byClient {
		return old, nil
	}
	if s.scratch.outside.At < s.leftWithKey {
		return ExecID{}, reject(Unsearched, "the idempotency key must be looked up in the archive").
			inVersion7("whether an execution has this idempotency key is to be looked up outside of State")
	}
	return s.scratch.outside.Holder, nil
}

// existing answers a start whose idempotency key is taken, unless the strategy lets
// the key name a new execution.
func (s *State) existing(c *StartExecution, p *def.Plan, old ExecID) (res Result, rej *Rejection, anew bool) {
	e, here := s.executions.Get(old) // one that has left State has ended
	switch {
	case c.Strategy == ReturnExisting && here && s.since(uniformAdmission) && def.IsJob(p.Source) != def.IsJob(s.planOf(e).Source):
		rej = reject(AlreadyExists, "execution ", old.String(), " has this idempotency key, but one of the two is a job and the other a workflow of the same name; use another key")
		rej.Exec = old
		return Result{}, rej, false
	case c.Strategy == ReturnExisting:
		return Result{Exec: old, Repeated: true, Index: s.createdAt(old)}, nil, false
	case c.Strategy == FailOnRunning && (!here || e.status.Terminal()):
		return Result{}, nil, true
	}
	rej = reject(AlreadyExists, "an execution with this idempotency key exists: ", old.String())
	rej.Exec = old
	return Result{}, rej, false
}

func (s *State) planToStart(c *StartExecution) (*def.Plan, *Rejection) {
	if len(c.Definition) > 0 {
		compiled, problems := s.compileAsked(c.Definition, def.CompileInline)
		if compiled == nil {
			return nil, Invalid(problems)
		}
		return compiled, s.refuseUnregisteredMethod(compiled)
	}
	d, ok := s.lookupInDomains(c.Name, c.Version, c.Domains)
	if !ok {
		return nil, s.noDefinition(c.Name, c.Version)
	}
	p, _ := s.plans.Get(d.plan)
	return p.compiled, nil
}

// maxSuggestionScan bounds the definitions that are compared with an unknown name.
const maxSuggestionScan = 512

// noDefinition rejects a workflow that is not registered, and suggests the one that was probably meant.
func (s *State) noDefinition(name string, version int32) *Rejection {
	return reject(NoDefinition, s.notRegistered(name, version)).inConductor(noDefinitionText(name, version))
}

func (s *State) notRegistered(name string, version int32) string {
	if latest, ok := s.lookup(name, 0); ok {
		return join("workflow ", quote(name), " has no version ", itoa(int64(version)), "; the latest is ", itoa(int64(latest.version)))
	}
	text, scanned := join("workflow ", quote(cut(name)), " is not registered"), 0
	for k := range s.definitions.All() {
		if scanned++; scanned > maxSuggestionScan {
			break
		}
		if def.Similar(name, k.name) {
			return join(text, "; did you mean ", quote(k.name), "?")
		}
	}
	return text
}

// noDefinitionText is Conductor's message for a workflow that is not registered.
func noDefinitionText(name string, version int32) string {
	text := "latest"
	if version != 0 {
		text = itoa(int64(version))
	}
	return join("No such workflow defined. name=", name, ", version=", text)
}

// withInputTemplate adds a definition's defaults to an input that is not empty.
func withInputTemplate(defaults []byte, input Data) Data {
	if defaults == nil || expr.Count(input.bytes()) == 0 {
		return input
	}
	return raw(expr.Merge(defaults, input.bytes()))
}

// addChild creates a sub-workflow, the child of a function or a failure workflow from its draft. The caller begins it.
// parent is nil for a failure workflow. anyVersion means that the caller has named no version.
func (s *State) addChild(p *plan, anyVersion bool, draft *execution, parent *task, origin traceOrigin) *execution {
	res := s.mustApplyChange(change{op: opStartChild, e: draft, from: parent, plan: p.id, start: startChange{compiled: p.compiled, origin: origin, anyVersion: anyVersion}})
	e, _ := s.executions.Get(res.Exec)
	return e
}

// beginExecution makes the first record of an execution and runs, unless its input is
// still to be checked or its start is delayed.
func (s *State) beginExecution(e *execution) {
	if s.asked(e) || e.delayed() {
		return
	}
	if s.scopes.Len() > 0 && s.planOf(e).First != def.EndRoot {
		s.joinBurst(e)
	}
	r := s.enter(e)
	if r.p.First == def.EndRoot {
		s.end(r, Completed, "No tasks found to be executed", ending{})
	} else {
		s.makeFirst(r)
	}
	s.releaseCaller(r.e)
	isRequest := r.p.RequestTo != ""
	if s.leave(r); isRequest {
		s.deliverRequest(e.id)
	}
}

func domainsOf(obj []byte) []Domain {
	var out []Domain
	for k, v := range expr.Members(obj) {
		if text, ok := expr.Unquote(v); ok {
			out = append(out, Domain{Type: k, Domain: text})
		}
	}
	slices.SortStableFunc(out, func(a, b Domain) int { return strings.Compare(a.Type, b.Type) })
	return out
}
