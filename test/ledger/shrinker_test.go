//go:build unix

package ledger_test

import (
	"errors"
	"math/rand/v2"
	"slices"
)

const (
	// maxPasses and candidatesPerPass bound the shrinking of one failure.
	maxPasses         = 8
	candidatesPerPass = 40
)

// rule returns the name of the rule that a run has violated, or "" if there is none.
func (r *run) rule() string {
	if v, ok := errors.AsType[*violation](r.err); ok {
		return v.rule
	}
	return ""
}

// shrink returns, for each failure, the smallest run found that violates the same rule. Each pass needs new clusters,
// so it tries many candidates at once, and most candidates combine several reductions.
func shrink(failures []*run, runAll func([]scenario) []*run) []*run {
	best, random := slices.Clone(failures), rand.New(rand.NewPCG(1, 1))
	for pass, improved := 0, true; improved && pass < maxPasses; pass++ {
		var batch []scenario
		for _, r := range best {
			batch = append(batch, candidates(r.scenario, random)...)
		}
		improved = false
		for _, r := range runAll(batch) {
			i := slices.IndexFunc(best, func(b *run) bool { return b.seed == r.seed })
			if r.rule() == best[i].rule() && len(r.scenario.String()) < len(best[i].scenario.String()) {
				best[i], improved = r, true
			}
		}
	}
	return best
}

func candidates(s scenario, random *rand.Rand) (list []scenario) {
	first := random.Perm(len(reductions(&s)))
	for i := range min(candidatesPerPass, 2*len(first)) {
		c := s
		c.program, c.disturbances = s.program.clone(), slices.Clone(s.disturbances)
		reductions(&c)[first[i/2]]()
		for range i % 2 * (1 + random.IntN(5)) {
			if more := reductions(&c); len(more) > 0 {
				more[random.IntN(len(more))]()
			}
		}
		list = append(list, c)
	}
	return list
}

// reductions returns functions that each simplify s in place. Calling one invalidates the others.
func reductions(s *scenario) (list []func()) {
	for i, d := range s.disturbances {
		list = append(list, func() {
			if s.disturbances = slices.Delete(s.disturbances, i, i+1); d.action == s.fault {
				s.fault = ""
			}
		})
	}
	var visit func(block *node)
	visit = func(block *node) {
		for i, n := range block.Body {
			list = append(list, func() { block.Body = slices.Delete(block.Body, i, i+1) })
			if n.Inline {
				list = append(list, func() { n.Inline = false })
			}
			if n.bank != "" || n.UUID {
				list = append(list, func() { n.bank, n.UUID = "", false })
			}
			for _, inner := range n.Body {
				list = append(list, func() { block.Body = slices.Replace(block.Body, i, i+1, inner.Body...) })
				if n.Op != "edit" { // A change to one version would change the kind of the edit.
					visit(inner)
				}
			}
		}
	}
	visit(s.program)
	return list
}
