package fsm_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
)

func TestProviderOptionsWaitForTheUpgrade(t *testing.T) {
	for _, p := range []access.Provider{{SubjectClaim: "email"}, {JWKS: "{}"}, {JWKSURL: "https://issuer.test/keys"}} {
		p.Name, p.Issuer = "p0", "https://issuer.test"
		w, put := newTwin(t), &command.PutProvider{Provider: p}
		w.a.Version, w.b.Version = command.Version13, command.Version13
		for _, b := range accessSetUp() {
			w.must(b)
		}
		if got := command.RequiredFeature(put).Since; got != command.ProviderOptions {
			t.Errorf("%+v needs version %d, want %d", p, got, command.ProviderOptions)
		}
		w.submit(&command.Command{Body: put}, command.Conflict)
		w.must(&command.RaiseVersion{To: command.ProviderOptions})
		w.must(put)
		got, _ := w.b.Providers.Get(p.Name)
		got.Created, got.Updated = 0, 0
		if diff := cmp.Diff(got, p); diff != "" {
			t.Errorf("the stored provider differs (-got +want):\n%s", diff)
		}
		if _, kept := w.a.APITokens.Get(2); kept != (p.SubjectClaim == "") {
			t.Errorf("%+v: got kept = %v for the login, want only a new subject claim to revoke it", p, kept)
		}
	}
	if got := command.RequiredFeature(&command.PutProvider{}).Since; got != command.AccessControl {
		t.Errorf("a provider without options needs version %d, want %d", got, command.AccessControl)
	}
}
