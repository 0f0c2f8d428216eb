package def

import (
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
)

// Limits of a policy document.
const (
	// MaxOverrides limits the keys that have settings of their own.
	MaxOverrides = 5000
	// MaxPolicyTargets limits the task types or workflows of one policy.
	MaxPolicyTargets = 100
	// MaxWeight is the highest weight of a key.
	MaxWeight = 1000
	// MaxBreakerResults limits the results that a circuit breaker remembers, so that they fit into one word.
	MaxBreakerResults = 64

	maxPolicyName    = 100
	maxPolicyKey     = 255
	maxPolicySeconds = 86_400
	maxPolicyCount   = 1<<31 - 1
)

// Unlimited is the Concurrency of a policy that does not limit it.
const Unlimited = -1

// Policy holds the limits, the fairness, the circuit breaker and the start rules of some task types or workflows.
// All its rules share one key. It is immutable.
type Policy struct {
	Source []byte // as written, byte for byte
	Name   string
	// Exactly one of TaskTypes and Workflows is set. It is sorted.
	TaskTypes, Workflows []string
	written              []string // the same in the order of the document
	// Key is a string over the task's input and its execution. It is nil if all work shares one count.
	Key *expr.Template
	KeyLimits
	Fair      bool
	Overrides []Override // sorted by key
	Breaker   *Breaker
	// MaxPauseSeconds limits the pause that a Retry-After causes. It is 0 if the policy ignores Retry-After.
	MaxPauseSeconds int32
	Debounce        *Debounce
	OnLimit         OnLimit
}

// KeyLimits are the settings that apply to one key.
type KeyLimits struct {
	Concurrency int32 // Unlimited, or the number of leases or executions at a time
	Rate        Rate
	Weight      int32
}

// Rate allows Limit leases or starts in any window of Seconds. The zero value allows any number.
type Rate struct {
	Limit, Seconds int32
	// If Cost is set, Limit counts units. A lease counts as Reserve units until its task completes with a cost.
	Cost    *expr.Template
	Reserve int32
}

// Override holds the settings of one key, including those that it inherits from its policy.
type Override struct {
	Key string
	KeyLimits
}

// Breaker opens when Failures of the last Of results of a key were failures.
type Breaker struct {
	Failures, Of                int32
	OpenSeconds, MaxOpenSeconds int32
	Probes                      int32 // successes that close it
	FailsFast                   bool  // tasks fail while it is open, instead of waiting
}

// Debounce delays a start until its key has had no other start for Seconds, but at most for MaxSeconds after the
// first start of a burst.
type Debounce struct{ Seconds, MaxSeconds int32 }

// OnLimit selects the treatment of a start that cannot begin yet.
type OnLimit uint8

// The values of onLimit.
const (
	OnLimitQueue OnLimit = iota
	OnLimitKeepNewest
	OnLimitReject
	OnLimitCancelRunning
)

var onLimitNames = []string{"QUEUE", "KEEP_NEWEST", "REJECT", "CANCEL_RUNNING"}

// String returns the value as a document spells it.
func (o OnLimit) String() string { return onLimitNames[o] }

// LimitsOf returns the settings of a key.
func (p *Policy) LimitsOf(key string) KeyLimits {
	if i, ok := slices.BinarySearchFunc(p.Overrides, key, func(o Override, k string) int { return strings.Compare(o.Key, k) }); ok {
		return p.Overrides[i].KeyLimits
	}
	return p.KeyLimits
}

// Targets returns the task types or the workflows of the policy.
func (p *Policy) Targets() []string {
	if p.Workflows != nil {
		return p.Workflows
	}
	return p.TaskTypes
}

// Position returns the index of a target in the document's list.
func (p *Policy) Position(target string) int { return slices.Index(p.written, target) }

// FailsFast reports whether tasks fail while the policy's breaker is open.
func (p *Policy) FailsFast() bool { return p.Breaker != nil && p.Breaker.FailsFast }

var (
	policyFields = []field{
		{"policy", text}, {"description", text}, {"taskTypes", texts}, {"workflows", texts}, {"key", text},
		{"concurrency", whole}, {"rate", object}, {"fair", flag}, {"overrides", object},
		{"circuitBreaker", object}, {"retryAfter", object}, {"debounce", object}, {"onLimit", text},
	}
	overrideFields = []field{{"concurrency", whole}, {"rate", object}, {"weight", whole}}
	rateFields     = []field{{"limit", whole}, {"seconds", whole}}
	breakerFields  = []field{
		{"failures", whole}, {"of", whole}, {"openSeconds", whole}, {"maxOpenSeconds", whole}, {"probes", whole}, {"whileOpen", text},
	}
	retryAfterFields = []field{{"maxSeconds", whole}}
	debounceFields   = []field{{"seconds", whole}, {"maxSeconds", whole}}
)

// policyParser reads the members of one policy.
type policyParser struct {
	report
	p          *Policy
	rateFields []field
}

// ParsePolicy reads one policy. It returns the policy, or nil and all its problems. Unknown fields are problems.
func ParsePolicy(src []byte) (*Policy, []Problem) { return parsePolicy(src, costRateFields) }

func parsePolicy(src []byte, rateFields []field) (*Policy, []Problem) {
	r := policyParser{report: report{strict: true}, rateFields: rateFields}
	raw := r.document(src)
	if raw == nil {
		return nil, r.problems
	}
	rec := r.record(nil, raw, policyFields)
	if expr.KindOf(raw) != expr.Map {
		return nil, r.problems
	}
	r.p = &Policy{Source: raw, Name: rec.text("policy"), Fair: rec.flag("fair", false)}
	r.name()
	r.targets(rec)
	r.key(rec)
	r.p.KeyLimits = r.limits(rec, KeyLimits{Concurrency: Unlimited, Weight: 1})
	r.overrides(rec)
	r.breaker(rec)
	r.startRules(rec)
	if len(r.problems) > 0 {
		return nil, r.problems
	}
	return r.p, nil
}

func (r *policyParser) name() {
	allowed := func(c rune) bool {
		return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '_' || c == '-' || c == '.'
	}
	switch name := r.p.Name; {
	case name == "":
		r.add(rootField("policy"), "is required: the name of the policy")
	case len(name) > maxPolicyName || strings.ContainsFunc(name, func(c rune) bool { return !allowed(c) }):
		r.add(rootField("policy"), "found "+quote(name)+", allowed are up to "+strconv.Itoa(maxPolicyName)+" letters, digits, dots, hyphens and underscores")
	}
}

// targets reads the task types or workflows, and refuses the rules that only the other kind of policy has.
func (r *policyParser) targets(rec record) {
	field, foreign, other := "taskTypes", []string{"debounce", "onLimit"}, "workflows"
	switch tasks, workflows := rec.raw("taskTypes") != nil, rec.raw("workflows") != nil; {
	case tasks && workflows:
		r.add(rootField("workflows"), "a policy has taskTypes or workflows, never both; write two policies")
		return
	case workflows:
		field, foreign, other = "workflows", []string{"fair", "circuitBreaker", "retryAfter"}, "taskTypes"
	}
	names := rec.names(field)
	if len(names) == 0 {
		r.add(rootField(field), "is required: a policy needs at least one name in taskTypes or in workflows")
	} else if len(names) > MaxPolicyTargets {
		r.add(rootField(field), "has "+strconv.Itoa(len(names))+" names, allowed are at most "+strconv.Itoa(MaxPolicyTargets))
	}
	for i, name := range names[:min(len(names), MaxPolicyTargets)] {
		switch at := rootField(field).element(i); {
		case name == "" || len(name) > maxPolicyKey || strings.Trim(name, " \t\r\n") != name:
			r.add(at, "found "+quote(name)+", allowed is a name of 1 to "+strconv.Itoa(maxPolicyKey)+" bytes without surrounding spaces")
		case name == "*" || name[0] == '$':
			r.add(at, "found "+quote(name)+", allowed is the exact name of a task type or workflow; patterns and internal queues are not supported")
		case slices.Contains(names[:i], name):
			r.add(at, quote(name)+" is listed twice")
		}
	}
	for _, name := range foreign {
		if rec.raw(name) != nil && len(names) > 0 {
			r.add(rootField(name), "applies only to a policy with "+other)
		}
	}
	r.p.written = slices.Clone(names)
	if slices.Sort(names); field == "workflows" {
		r.p.Workflows = names
	} else {
		r.p.TaskTypes = names
	}
}

// key reads the key. It may only read data that never changes, so that a task keeps its key.
func (r *policyParser) key(rec record) {
	at := rootField("key")
	if r.p.Key = r.template(at, asString(rec.raw("key"))); r.p.Key == nil {
		if r.p.Fair && r.p.TaskTypes != nil && rec.raw("key") == nil {
			r.add(rootField("fair"), "needs a key, because keys take turns")
		}
		return
	}
	allowed := "${workflow.input.…}, ${workflow.workflowType} and ${workflow.correlationId}"
	if r.p.Workflows == nil {
		allowed = "${input.…}, " + allowed
	}
	refs := r.p.Key.Refs()
	if len(refs) == 0 && len(r.p.Key.Problems()) == 0 {
		r.add(at, "found the constant "+quote(rec.text("key"))+", allowed are "+allowed+"; omit the key to share one count")
	}
	for _, ref := range refs {
		ofWorkflow := ref.Root == "workflow" && (ref.Second == "input" || ref.Second == "workflowType" || ref.Second == "correlationId")
		if !ofWorkflow && (ref.Root != "input" || r.p.Workflows != nil) {
			r.add(at, "${"+clip(ref.Text)+"} can change or is not available to a key, allowed are "+allowed)
		}
	}
}

// ranged returns an integer field that must be within a range.
func (r *policyParser) ranged(rec record, name string, absent, least, most int32) int32 {
	raw := rec.raw(name)
	if raw == nil {
		return absent
	}
	n := int32(rec.boxed(name, 0))
	if n < least || n > most || string(raw) == `""` {
		r.add(rec.at.member(name), "found "+describe(raw)+", allowed are "+strconv.Itoa(int(least))+" to "+strconv.Itoa(int(most)))
		return max(absent, least)
	}
	return n
}

// required is ranged for a field without a default. Its least value is 1.
func (r *policyParser) required(rec record, name string, most int32) int32 {
	if rec.raw(name) == nil {
		r.add(rec.at.member(name), "is required, allowed are 1 to "+strconv.Itoa(int(most)))
	}
	return r.ranged(rec, name, 1, 1, most)
}

// limits reads the settings of a policy or an override.
func (r *policyParser) limits(rec record, l KeyLimits) KeyLimits {
	l.Concurrency = r.ranged(rec, "concurrency", l.Concurrency, 0, maxPolicyCount)
	l.Weight = r.ranged(rec, "weight", l.Weight, 1, MaxWeight)
	if raw := rec.raw("rate"); raw != nil {
		l.Rate = r.rate(r.record(rec.at.member("rate"), raw, r.rateFields), l.Rate)
	}
	return l
}

func (r *policyParser) overrides(rec record) {
	at, raw := rootField("overrides"), rec.raw("overrides")
	switch n := expr.Count(raw); {
	case n == 0:
		return
	case rec.raw("key") == nil:
		r.add(at, "needs a key")
		return
	case n > MaxOverrides:
		r.add(at, "has "+strconv.Itoa(n)+" keys, allowed are at most "+strconv.Itoa(MaxOverrides))
		return
	}
	for key, value := range expr.Members(raw) {
		one := r.record(at.member(key), value, overrideFields)
		if len(key) > maxPolicyKey {
			r.add(one.at, "the key has more than "+strconv.Itoa(maxPolicyKey)+" bytes; use the hashed form that the list of keys shows")
		}
		if one.raw("weight") != nil && !r.p.Fair {
			r.add(one.at.member("weight"), "has no effect unless fair is true")
		}
		r.p.Overrides = append(r.p.Overrides, Override{Key: key, KeyLimits: r.limits(one, r.p.KeyLimits)})
	}
	slices.SortStableFunc(r.p.Overrides, func(a, b Override) int { return strings.Compare(a.Key, b.Key) })
	for i := 1; i < len(r.p.Overrides); i++ {
		if key := r.p.Overrides[i].Key; key == r.p.Overrides[i-1].Key {
			r.add(at.member(key), "is listed twice")
		}
	}
}

func (r *policyParser) breaker(rec record) {
	if raw := rec.raw("retryAfter"); raw != nil {
		r.p.MaxPauseSeconds = r.ranged(r.record(rootField("retryAfter"), raw, retryAfterFields), "maxSeconds", 3600, 1, maxPolicySeconds)
	}
	raw := rec.raw("circuitBreaker")
	if raw == nil {
		return
	}
	rec = r.record(rootField("circuitBreaker"), raw, breakerFields)
	b := &Breaker{
		Failures:    r.ranged(rec, "failures", 10, 1, MaxBreakerResults),
		OpenSeconds: r.ranged(rec, "openSeconds", 30, 1, maxPolicySeconds),
		Probes:      r.ranged(rec, "probes", 1, 1, 100),
	}
	b.Of = r.ranged(rec, "of", max(20, b.Failures), b.Failures, MaxBreakerResults)
	b.MaxOpenSeconds = r.ranged(rec, "maxOpenSeconds", max(300, b.OpenSeconds), b.OpenSeconds, maxPolicySeconds)
	switch mode := rec.text("whileOpen"); mode {
	case "", "WAIT":
	case "FAIL":
		b.FailsFast = true
	default:
		r.add(rec.at.member("whileOpen"), "found "+quote(mode)+", allowed are WAIT and FAIL")
	}
	r.p.Breaker = b
}

func (r *policyParser) startRules(rec record) {
	if r.p.Workflows == nil {
		return
	}
	if raw := rec.raw("debounce"); raw != nil {
		d := r.record(rootField("debounce"), raw, debounceFields)
		seconds := r.required(d, "seconds", maxPolicySeconds)
		r.p.Debounce = &Debounce{Seconds: seconds, MaxSeconds: r.ranged(d, "maxSeconds", min(10*seconds, maxPolicySeconds), seconds, maxPolicySeconds)}
	}
	mode, at := rec.text("onLimit"), rootField("onLimit")
	i := slices.Index(onLimitNames, mode)
	r.p.OnLimit = OnLimit(max(0, i))
	limited := r.p.Concurrency != Unlimited || slices.ContainsFunc(r.p.Overrides, func(o Override) bool { return o.Concurrency != Unlimited })
	switch {
	case i < 0 && mode != "":
		r.add(at, "found "+quote(mode)+", allowed are "+strings.Join(onLimitNames, ", "))
	case r.p.OnLimit == OnLimitReject && r.p.Debounce != nil:
		r.add(at, "REJECT cannot be combined with debounce, because a debounced start always waits")
	case r.p.OnLimit == OnLimitCancelRunning && !limited:
		r.add(at, "CANCEL_RUNNING needs a concurrency, such as 1")
	}
}
