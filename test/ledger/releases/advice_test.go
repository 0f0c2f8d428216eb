package releases

import "testing"

func TestOperatorMakesTheFirstAdvisedEditThatIsTrue(t *testing.T) {
	const renamed = `add was="charge" to the renamed step, or dropped=["charge"] to the function`
	for _, c := range []struct{ change, text, want string }{
		{"rename-step", renamed, "shop/new-was-charge"},
		{"replace-step", renamed, "shop/new-dropped-charge"},
		{"replace-step", `add Was("charge") to the renamed step, or Dropped("charge") to the function`, "shop/new-dropped-charge"},
		{"replace-step", `add { dropped: ['charge'] } to the function; otherwise guard the change with pawl.since`, "shop/new-dropped-charge"},
		{"replace-step", `guard the change with Since, or add Dropped("charge") to the function`, "shop/guarded"},
		{"replace-step", `add was="charge" to it; otherwise keep the call of charge for open executions with a pawl.since guard`, "shop/guarded"},
		{"replace-step", `add dropped=["charge"] to the function if both should take effect`, ""},
		{"rename-result", "declare both fields and use the old one if it is set, or roll back", "shop/compatible"},
		{"rename-result", "It continues by itself once the cause is fixed.", ""},
		{"require-signal-field", "It continues by itself once the cause is fixed.", "shop/compatible"},
		{"remove-argument", "restore them, or guard the change with pawl.since", "shop/old"},
	} {
		p, got := script(c.change, restart, false).pair, ""
		if name, r := p.advisedRelease(c.text, p.newRelease(), nil); name != "" {
			got = r.String()
		}
		if got != c.want {
			t.Errorf("%s: the release for %q is %q, want %q", c.change, c.text, got, c.want)
		}
	}
}
