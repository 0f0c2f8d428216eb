package store

// Spill takes bytes out of memory. They never change, and are kept for as long as anybody has the result.
type Spill func(b []byte) Spilled

// Spilled gives bytes back, to any goroutine; they are not to be changed. When they cannot be read it
// panics with a Lost.
type Spilled = func() []byte

// Lost is the panic of bytes that one node cannot read. The others can, so nothing may go on after it
// as if all had failed.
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

// page gathers cold records, which no view has seen in this form, until they are worth a file.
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
