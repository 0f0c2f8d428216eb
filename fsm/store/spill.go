package store

// Spill moves bytes out of memory. The bytes never change, and are retained while the result is referenced.
type Spill func(b []byte) Spilled

// Spilled reads spilled bytes, on any goroutine. The caller must not change them. It panics with a Lost if they
// cannot be read.
type Spilled = func() []byte

// Lost is the panic value for spilled bytes that one node cannot read. Other nodes can read their copies, so this
// node must not continue as if the failure were deterministic.
type Lost struct{ Err error }

// extent is a packed record within a page that was spilled.
type extent struct {
	page     Spilled
	from, to uint32
}

func (r *resting) read() packed {
	if r.out == nil {
		return r.packed
	}
	return r.out.page()[r.out.from:r.out.to]
}

// page collects cold records until there are enough for a file. No view has seen the records in this form.
type page struct {
	spill Spill
	rests []*resting
	bytes int
}

func (p *page) add(r *resting, least int) {
	p.rests = append(p.rests, r)
	if p.bytes += len(r.packed); p.bytes < least {
		return
	}
	b, extents := make([]byte, 0, p.bytes), make([]extent, len(p.rests))
	for i, r := range p.rests {
		extents[i] = extent{from: uint32(len(b)), to: uint32(len(b) + len(r.packed))}
		b = append(b, r.packed...)
	}
	out := p.spill(b)
	for i, r := range p.rests {
		extents[i].page = out
		r.packed, r.out = nil, &extents[i]
	}
	p.rests, p.bytes = p.rests[:0], 0
}
