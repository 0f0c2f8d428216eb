//go:build unix

package ledger_test

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// idsPerEdit is the range of node ids that each edit reserves. It exceeds the size of any generated program.
const idsPerEdit = 100

var buildFaults = []string{"kill-workers", "kill-leader", "restore"}

func buildFault(seed uint64) string { return buildFaults[seed%uint64(len(buildFaults))] }

// generateBuilds returns a general scenario with one program for each build, and promotions instead of deployments.
func generateBuilds(seed uint64) (s scenario) {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 1))}
	for s.fault != buildFault(seed) {
		s = generate(10*uint64(g.Uint32())+pick[uint64](g, 0, 0, 2), false)
	}
	s.seed, s.family, s.program = seed, "builds", s.program.version(0)
	s.disturbances = slices.DeleteFunc(s.disturbances, func(d disturbance) bool {
		return d.at == "stall" || slices.Contains([]string{"deploy", "rollback", "mix"}, d.action)
	})
	g.repeatable, g.declines = s.fault == "restore", g.oneIn(3)
	s.add(pick(g, promotions...), "start")
	// The oracle knows one program for each scenario, so a scenario that can change its build has no edits.
	edited := !slices.ContainsFunc(s.disturbances, disturbance.beginsRound)
	for i := range buildNames {
		if s.program = s.program.clone(); i > 0 && edited {
			for range 1 + g.IntN(3) {
				g.editArbitrarily(s.program)
			}
			s.add(s.fault, g.point(s.program))
		}
		s.builds = append(s.builds, s.program)
		s.keyed = s.keyed || (&evidence{scenario: s, sharesBranches: true}).mayNeedKeys()
		s.add(pick(g, promotions...), g.point(s.program))
	}
	return s
}

// beginsRound reports whether a repair runs the function from its start, and therefore selects a build again.
func (d disturbance) beginsRound() bool { return d.action == "restart" || d.with == "input" }

// editArbitrarily changes a program without a guard and regardless of the replay rules. It keeps at least one payment.
func (g *generator) editArbitrarily(program *node) {
	g.firstID, g.nodes = g.firstID+idsPerEdit, 0
	body, payment := program.Body, pick(g, program.find(is("pay"))...)
	i := g.IntN(len(body))
	switch pick(g, "insert", "remove", "shuffle", "amount", "replace", "move", "rewrite") {
	case "insert":
		program.Body = slices.Insert(body, i, g.statement(position{}))
	case "remove":
		program.Body = slices.Delete(body, i, i+1)
	case "shuffle":
		g.Shuffle(len(body), func(a, b int) { body[a], body[b] = body[b], body[a] })
	case "amount":
		payment.N += 20
	case "replace": // A replay cannot distinguish another call of the same step from changed arguments.
		payment.ID = g.node("pay").ID
	case "move":
		if i = slices.IndexFunc(body, is("pay")); i >= 0 {
			body[i] = g.wrap("child", "", seq(body[i]))
		}
	case "rewrite":
		program.Body = g.block(position{}, 1+g.IntN(3)).Body
	}
	if len(program.find(is("pay"))) == 0 {
		program.Body = append(program.Body, g.payment(position{}))
	}
}

// A scenario cannot follow the advice to add keys, because the code of a build never changes. Seed 970348967942 needs
// them only in TypeScript.
func TestBuildScenariosNeverNeedNewKeys(t *testing.T) {
	for seed := uint64(970348967900); seed < 970348968400; seed++ {
		s := generateBuilds(seed)
		for _, s.program = range s.builds {
			if (&evidence{scenario: s, sharesBranches: true}).mayNeedKeys() {
				t.Errorf("seed %d may stall until its calls have keys", seed)
			}
		}
	}
}
