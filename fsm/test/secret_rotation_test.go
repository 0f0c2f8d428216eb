package fsm_test

import (
	"maps"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

func TestOldSecretsAreKeptFromTheUpgradeUntilTheyExpire(t *testing.T) {
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Version13, command.Version13
	wantOld := func(want string) {
		t.Helper()
		if got := maps.Collect(view.Snapshot(w.a).InternalSecrets())["S"]; got != want {
			t.Errorf("got the old value %q, want %q", got, want)
		}
	}
	w.must(&command.PutSecret{Name: "S", Value: "1"})
	w.must(&command.PutSecret{Name: "S", Value: "2"})
	wantOld("")
	w.must(&command.RaiseVersion{To: command.Version14})
	w.must(&command.DeleteSecret{Name: "S"})
	wantOld("2")
	w.must(&command.ReencryptSecret{Name: "S", Old: "2", New: "two"})
	w.tick(admin.OldSecretRetention / 2)
	wantOld("two")
	if w.tick(admin.OldSecretRetention / 2); view.Snapshot(w.a).HasSecrets() {
		t.Error("the old value has not expired")
	}
}

func TestPinnedSecretSurvivesArchivingButNotARestart(t *testing.T) {
	f := newFunctionRun(t)
	past := &outside{kept: map[types.ExecID]*types.Kept{}}
	f.told = past.take
	wantSecret := func(want string) {
		t.Helper()
		f.resume()
		got, _, err := view.LeasedSecret(view.Snapshot(f.a), &f.lease, "S", func(name, stored string) (string, error) { return name + " " + stored, nil })
		if err != nil || got != want {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
		f.advance(command.AdvanceFunction{Then: command.ThenFail})
	}
	f.must(&command.PutSecret{Name: "S", Value: "current"})
	key := &command.ReferenceKey{Name: "enc:k", Value: "key"}
	f.advance(command.AdvanceFunction{ReferenceKey: key, Pins: []command.PinnedSecret{{Name: "S", Reference: "enc:k:first"}}})
	f.advance(command.AdvanceFunction{ReferenceKey: key, Pins: []command.PinnedSecret{{Name: "S", Reference: "enc:k:second"}}, Then: command.ThenFail})
	f.tick(24 * 3_600_000)
	parts, err := view.Snapshot(f.a).Recall(past.kept[f.id])
	if err != nil {
		t.Fatal(err)
	}
	f.apply(&command.Entry{Commands: parts})
	f.must(&command.RetryExecution{Exec: f.id})
	wantSecret("enc:k:first key")
	f.must(&command.RestartExecution{Exec: f.id})
	wantSecret("S current")
}

func TestIdentityOfAnInputIgnoresItsReferenceKey(t *testing.T) {
	f := newFunctionRun(t)
	f.advance(command.AdvanceFunction{ReferenceKey: &command.ReferenceKey{Name: "enc:a", Value: "key"}})
	hash := func(text, name string) uint64 {
		return admin.IdentityHash(f.a, state.RawData(expr.AppendNamed(nil, text+expr.Reference(name))))
	}
	if a := hash("x", "enc:a:1"); a != hash("x", "enc:b:2") || a == hash("y", "enc:a:1") {
		t.Error("the hash must depend on the text, but not on the ciphertext")
	}
}
