package command

import "github.com/pawlhq/pawl/fsm/store"

// PutListener registers or replaces a listener.
type PutListener struct{ Source []byte }

func (c *PutListener) document() []byte { return c.Source }

func (c *PutListener) fields(f *store.Codec) { f.Bytes(1, &c.Source) }

func (c *PutListener) validate() *Rejection { return checkSource(c.Source) }

// DeleteListener removes a listener. What was noted for it and is not delivered goes.
type DeleteListener struct{ Name string }

func (c *DeleteListener) fields(f *store.Codec) { store.Str(f, 1, &c.Name) }

func (c *DeleteListener) validate() *Rejection { return CheckName("name", c.Name, true) }

// ForgetNotices drops the notices of a sink up to one: they are delivered, or nobody is
// to have them. Those that are gone already are no error.
type ForgetNotices struct {
	Sink string
	To   NoticeID
}

func (c *ForgetNotices) auditTarget() string { return c.Sink }

func (c *ForgetNotices) fields(f *store.Codec) {
	store.Str(f, 1, &c.Sink)
	store.Num(f, 2, &c.To.Index)
	store.Num(f, 3, &c.To.N)
}

func (c *ForgetNotices) validate() *Rejection { return CheckName("sink", c.Sink, true) }

// NoticeID numbers the changes that sinks are told of: the index of the entry that made
// it, and its place among the events of the entry. It is the same on every node and for
// every sink, and ascends.
type NoticeID struct {
	Index uint64
	N     uint32
}

// String is the id as receivers see it.
func (n NoticeID) String() string { return Join(Itoa(int64(n.Index)), "-", Itoa(int64(n.N))) }
