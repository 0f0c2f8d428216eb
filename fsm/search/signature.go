package search

import "slices"

// Signature is a Bloom filter of the terms of one record. It is never stored. The empty Signature matches all
// terms.
type Signature string

// Anything is a non-empty Signature that matches all terms.
const Anything Signature = "\xff"

// These parameters give a false positive rate below 1%.
const signatureBits, signatureProbes = 12, 4

// Signature returns the Bloom filter of the added terms.
func (t *Terms) Signature() Signature {
	b := append(t.word[:0], make([]byte, 1+len(t.list)*signatureBits/8)...)
	for _, term := range t.list {
		for i := range uint32(signatureProbes) {
			at := probe(term, i, len(b))
			b[at/8] |= 1 << (at % 8)
		}
	}
	t.word = b
	return Signature(b)
}

// Meets reports whether the record may have the terms that Search.Needs returned.
func (s Signature) Meets(needs [][]uint64) bool {
	for _, group := range needs {
		if s != "" && !slices.ContainsFunc(group, s.has) {
			return false
		}
	}
	return true
}

func (s Signature) has(term uint64) bool {
	for i := range uint32(signatureProbes) {
		if at := probe(term, i, len(s)); s[at/8]>>(at%8)&1 == 0 {
			return false
		}
	}
	return true
}

func probe(term uint64, i uint32, bytes int) uint64 {
	return uint64(uint32(term)+i*uint32(term>>32)) * uint64(8*bytes) >> 32
}
