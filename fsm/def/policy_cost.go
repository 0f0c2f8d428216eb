package def

import (
	"slices"
	"strconv"
)

var costRateFields = []field{{"limit", whole}, {"seconds", whole}, {"cost", text}, {"reserve", whole}}

// ParsePolicyWithoutCosts is ParsePolicy for the State versions in which cost and reserve are unknown fields.
func ParsePolicyWithoutCosts(src []byte) (*Policy, []Problem) { return parsePolicy(src, rateFields) }

// HasCost reports whether the rate of any key counts costs instead of tasks.
func (p *Policy) HasCost() bool {
	return p.Rate.Cost != nil || slices.ContainsFunc(p.Overrides, func(o Override) bool { return o.Rate.Cost != nil })
}

// rate reads a rate. An override inherits the cost and the reserve, so that its limit has the same unit.
func (r *policyParser) rate(rec record, inherited Rate) Rate {
	problems := len(r.problems)
	rate := Rate{Limit: r.required(rec, "limit", maxPolicyCount), Seconds: r.required(rec, "seconds", maxPolicySeconds), Cost: inherited.Cost}
	if rec.raw("cost") != nil {
		r.cost(rec, &rate)
	} else if rate.Cost == nil && rec.raw("reserve") != nil {
		r.add(rec.at.member("reserve"), "needs a cost, such as ${output.usage.total}")
	}
	if rate.Cost == nil {
		return rate
	}
	rate.Reserve = r.ranged(rec, "reserve", max(1, inherited.Reserve), 1, maxPolicyCount)
	if rate.Reserve > rate.Limit && len(r.problems) == problems {
		r.add(rec.at.member("reserve"), "is "+strconv.Itoa(int(rate.Reserve))+", so no task could start; allowed is at most the limit of "+strconv.Itoa(int(rate.Limit)))
	}
	return rate
}

// cost reads the cost of a rate. It must be a single reference, because any other template results in a string.
func (r *policyParser) cost(rec record, rate *Rate) {
	at := rec.at.member("cost")
	if rate.Cost = r.template(at, asString(rec.raw("cost"))); rate.Cost == nil || len(rate.Cost.Problems()) > 0 {
		return
	}
	switch refs := rate.Cost.Refs(); {
	case r.p.Workflows != nil:
		r.add(at, "applies only to a policy with taskTypes")
	case len(refs) != 1 || rec.text("cost") != "${"+refs[0].Text+"}" || refs[0].Root != "output" && refs[0].Root != "input":
		r.add(at, "found "+quote(rec.text("cost"))+", allowed is one ${output.…} or ${input.…} of the task, such as ${output.usage.total}")
	}
}
