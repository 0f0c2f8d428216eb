package workload

import (
	"strings"
	"testing"
)

func TestBankKeepsItsGuarantees(t *testing.T) { checkWorkload(t, bank.name, 600) }

func TestAccountChecker(t *testing.T) {
	const first, illegal = `posting {"delta":5,"cents":5,"audited":1};`, "no order"
	for name, c := range map[string]struct{ ops, want string }{
		"both versions": {first + `posting {"delta":-2,"cents":3};balance {"cents":3,"audited":1}`, ""},
		"lost update":   {first + `posting {"delta":2,"cents":2};balance {"cents":2,"audited":1}`, illegal},
		"stale read":    {first + `read {};balance {"cents":5,"audited":1}`, illegal},
		"dropped field": {first + `posting {"delta":-2,"cents":3};balance {"cents":3}`, illegal},
	} {
		h := &History{}
		for i, text := range strings.Split(c.ops, ";") {
			do, value, _ := strings.Cut(text, " ")
			h.Ops = append(h.Ops, Op{Do: do, Of: "a", Value: value, From: int64(2 * i), To: int64(2*i + 1), Outcome: Done})
		}
		wantViolation(t, name, checkAccounts(h), c.want)
	}
}
