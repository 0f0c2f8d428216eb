package apply

import (
	"cmp"
	"iter"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/repair"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// LoadState builds a State from the tables of a snapshot, and derives the indexes that a snapshot omits. It returns an
// error if a row cannot be decoded, or if the digest is not want.
func LoadState(tables iter.Seq2[store.TableID, iter.Seq[[]byte]], want store.Digest, with store.Loading) (*state.State, error) {
	s := BlankState(0)
	for id, rows := range tables {
		if err := LoadTable(s, id, rows, with); err != nil {
			return nil, err
		}
	}
	for range s.EnterEach {
		if err := cmp.Or(repair.DeriveSuccessors(s), flow.DeriveFragments(s)); err != nil {
			return nil, err
		}
		deriveLookups(s)
		s.NoteSecrets()
	}
	deriveRequestIndex(s)
	if s.Digest() != want {
		return nil, command.ErrCorrupt
	}
	for range s.EnterEach {
		deriveOpen(s)
		deriveStalls(s)
	}
	return s, nil
}

// LoadTable decodes the rows of one snapshot table into s.
func LoadTable(s *state.State, id store.TableID, rows iter.Seq[[]byte], with store.Loading) error {
	if id != state.TableOfNamespaces {
		return loadOwnTable(s, id, rows, with)
	}
	s.SyncNamespaces(configureNamespace)
	return loadNamespaces(s, rows, with)
}

// loadOwnTable decodes one table of the current namespace.
func loadOwnTable(s *state.State, id store.TableID, rows iter.Seq[[]byte], with store.Loading) error {
	if id != state.TableMeta {
		return s.Load(id, rows, with)
	}
	cluster := &s.Scalars
	if s.Namespace != types.DefaultNamespace {
		cluster, s.NamespaceScalars = &state.Scalars{}, state.NamespaceScalars{}
	}
	for row := range rows {
		if err := store.ReadRow(state.TableMeta, row, func(f *store.Codec) { state.ScalarFields(f, cluster, &s.NamespaceScalars) }); err != nil {
			return err
		}
	}
	return nil
}

// deriveLookups makes what a snapshot does not hold.
func deriveLookups(s *state.State) {
	for id, q := range s.Queues.All() {
		s.QueueIDs[q.Name] = id
	}
	for id, p := range s.Plans.All() {
		if p.Over != 0 {
			s.PlanIDs[repair.SuccessorHash(p.Over, p.Source.Raw)] = id
			continue
		}
		s.PlanIDs[store.HashRow(p.Source.Raw)] = id
	}
	for n, m := range s.Published.All() {
		if !m.Own {
			s.PublishedIDs[trigger.MessageDigest(m.Event, m.ID)] = n
		}
	}
}

func deriveRequestIndex(s *state.State) {
	s.RequestIDs = state.RequestIndex{ByHash: make(map[uint32]uint32, min(s.StoredAnswers(), state.MaxRequests)), Others: map[command.RequestID]uint32{}}
	for last, list := range s.Answers.All() {
		for n, id := range list.Numbered(last) {
			s.RequestIDs.Add(id, n)
		}
	}
}
