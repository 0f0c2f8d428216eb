package store

import (
	"context"
	"slices"
	"testing"
	"time"
)

// oneObjectStore lists one object.
type oneObjectStore struct {
	Store
	name string
}

func (s oneObjectStore) List(context.Context, string) ([]Object, error) {
	return []Object{{Name: s.name}}, nil
}

// FuzzObjectNames checks that an object in a shared bucket is ignored, or belongs to one timeline.
func FuzzObjectNames(f *testing.F) {
	l := Timeline{Cluster: "000102030405060708090a0b0c0d0e0f", Incarnation: 1}
	f.Add(l.NewPart(0, 9, time.Unix(1_800_000_000, 0)).Name)
	f.Add(l.NewPart(10, 19, time.Unix(1_800_000_000, 0)).Name)
	f.Add(l.NameHistory(HistoryPart{From: 1, To: 9, AsOf: 9, Count: 2}).Name)
	f.Add("999-" + l.Cluster + "/../full")
	f.Fuzz(func(t *testing.T, name string) {
		timelines, err := Timelines(t.Context(), oneObjectStore{name: name})
		if err != nil || len(timelines) > 1 || len(timelines) == 1 && !slices.Equal(timelines[0].Names(), []string{name}) {
			t.Errorf("got %+v, %v", timelines, err)
		}
	})
}
