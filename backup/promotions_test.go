package backup

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/fsm"
)

func (h *harness) promote(build string, percent uint32) {
	h.t.Helper()
	h.do(&fsm.RegisterBuild{Build: build, Steps: []fsm.SetStepDefaults{{Name: "pay"}}})
	h.do(&fsm.PromoteBuild{Build: build, Percent: percent})
}

func (h *harness) promotionsAfter(t store.Target) *PromotionReport {
	h.t.Helper()
	b, _, err := h.load(t)
	if err != nil {
		h.t.Fatal(err)
	}
	r := b.Promotions()
	if err := r.Search(h.t.Context(), h.store, h.keys, b.Info); err != nil {
		h.t.Fatal(err)
	}
	return r
}

// wantPromotions marks an unconfirmed promotion with a question mark.
func wantPromotions(t *testing.T, list []Promotion, want string) {
	t.Helper()
	var got []string
	for _, p := range list {
		text := fmt.Sprint(p.Build, "=", p.Percent)
		if p.Unconfirmed {
			text += "?"
		}
		got = append(got, text)
	}
	if strings.Join(got, " ") != want {
		t.Errorf("got the promotions %q, want %s", got, want)
	}
}

func TestRestoreListsThePromotionsThatItUndoes(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		h.promote("shop/1", 100)
		point := h.saved()
		h.promote("shop/2", 5)
		h.promote("shop/2", 100)
		h.promote("shop/2", 100) // It changes nothing.
		if out, err := h.leader().p.Proposer.Propose(t.Context(), &fsm.Command{Body: &fsm.PromoteBuild{Build: "shop/2", Percent: 1}}); err != nil || out.Result.Rejection == nil {
			t.Fatalf("got %+v and %v, want a rejection", out, err)
		}
		h.nextFull()
		h.promote("shop/1", 100) // After this rollback, the newest State has the same shares as the restored one.
		h.do(&fsm.DeleteBuild{Build: "shop/2"})
		end := h.saved()
		h.stopUploaders()

		r := h.promotionsAfter(store.Target{Index: point.Index()})
		wantPromotions(t, r.Undone, "shop/2=5 shop/2=100 shop/1=100")
		if len(r.Restored) != 1 || r.Restored[0] != (BuildShare{Build: "shop/1", Percent: 100}) || len(r.Gaps) > 0 || !r.KnownUntil.Equal(toTime(end.Time())) {
			t.Errorf("got %+v, want shop/1, no gap and the time %v", r, toTime(end.Time()))
		}
		wantPromotions(t, h.promotionsAfter(store.Target{Index: r.Undone[0].Index}).Undone, "shop/2=100 shop/1=100")
		wantPromotions(t, h.promotionsAfter(store.Target{}).Undone, "")
	})
}

func TestUnreadableLogLeavesPromotionsUnknown(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		point := h.saved()
		h.promote("shop/1", 100)
		lost := h.saved()
		h.stopUploaders() // The next uploader begins a new log part.
		h.promote("shop/2", 100)
		h.saved()
		h.nextFull()
		h.promote("shop/3", 100)
		h.saved()
		h.stopUploaders()
		timeline := h.timeline()
		part := timeline.LogAfter(point.Index(), store.Target{Index: lost.Index()})
		name := part[len(part)-1].Name
		for damage, data := range map[string][]byte{"corrupt": []byte("garbage"), "missing": nil} {
			repair := h.replace(name, data)
			r := h.promotionsAfter(store.Target{Index: point.Index()})
			wantPromotions(t, r.Undone, "shop/2=100? shop/3=100")
			if len(r.Gaps) != 1 || r.Gaps[0].First > lost.Index() || r.Gaps[0].Last != lost.Index() {
				t.Errorf("%s part: got the gaps %+v, want one that ends at %d", damage, r.Gaps, lost.Index())
			}
			repair()
		}
	})
}

func TestRecoveryListsThePromotionsThatItOmits(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		h.promote("shop/1", 100)
		point := h.view()
		h.promote("shop/2", 100)
		n := h.leader()
		n.stop()
		r, err := Recover(n.cfg.Dir, "test", point.Index(), nil, quiet)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		wantPromotions(t, r.Omitted, "shop/2=100?")
	})
}

func TestRestoreListsTheTransfersOfNamedApplications(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		for _, app := range []string{"shop", "desk", "idle"} {
			h.do(&fsm.RegisterApplication{Name: app, Steps: []string{"pay"}})
		}
		point := h.saved()
		h.do(&fsm.ChangeApplication{Name: "desk", Take: true})
		h.do(&fsm.ChangeApplication{Name: "idle", Delete: true})
		h.do(&fsm.ChangeApplication{Name: "shop", Release: []string{"pay"}})
		h.saved()
		h.stopUploaders()
		wantPromotions(t, h.promotionsAfter(store.Target{Index: point.Index()}).Undone, "desk=100 shop=100")
	})
}
