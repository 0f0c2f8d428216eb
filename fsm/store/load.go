package store

import (
	"cmp"
	"iter"
)

// Loading is what whoever loads tables lends to it. Both parts may be nil.
type Loading struct {
	// Spill takes at once what would be spilled after a rest.
	Spill Spill
	// Each calls do for all numbers below n, at the same time if it can, and waits for them.
	Each func(n int, do func(i int))
}

// Rows are read in batches of so many, or so many bytes, and those of a batch in so many parts.
const batchRows, batchBytes, batchParts = 1 << 14, 4 << 20, 8

// loader is a table while it is loaded.
type loader struct {
	begin func(rows int) // of a batch
	// reader gives what decodes the rows of one part, and hashes each by a log of that part.
	reader func(log *Log) func(i int, row []byte) (Digest, error)
	end    func() (more bool)
}

// run takes all rows through a loader, and adds their hashes to the digest.
func (l Loading) run(log *Log, rows iter.Seq[[]byte], to loader) (err error) {
	var bytes []byte
	bounds := []int{0}
	flush := func() bool {
		to.begin(len(bounds) - 1)
		err = l.read(log, bytes, bounds, to)
		bytes, bounds = bytes[:0], bounds[:1]
		return err == nil && to.end()
	}
	for row := range rows {
		bytes = append(bytes, row...)
		if bounds = append(bounds, len(bytes)); (len(bounds) > batchRows || len(bytes) >= batchBytes) && !flush() {
			return err
		}
	}
	if len(bounds) > 1 {
		flush()
	}
	return err
}

func (l Loading) read(log *Log, bytes []byte, bounds []int, to loader) error {
	var errs [batchParts]error
	var sums [batchParts]Digest
	rows, parts := len(bounds)-1, 1
	part := func(n int) {
		var sum Digest
		read := to.reader(new(Log))
		for i := rows * n / parts; i < rows*(n+1)/parts; i++ {
			h, err := read(i, bytes[bounds[i]:bounds[i+1]])
			if err != nil {
				errs[n] = err
				return
			}
			sum = sum.Add(h)
		}
		sums[n] = sum
	}
	if l.Each == nil {
		part(0)
	} else {
		parts = min(batchParts, rows)
		l.Each(parts, part)
	}
	for _, sum := range sums {
		log.digest = log.digest.Add(sum)
	}
	return cmp.Or(errs[:]...)
}
