package store

import (
	"cmp"
	"iter"
)

// Loading holds the functions that the caller provides for loading tables. Both may be nil.
type Loading struct {
	// Spill immediately receives the data that would otherwise be spilled once it is idle.
	Spill Spill
	// Each calls do for all numbers below n, concurrently if possible, and waits for the calls.
	Each func(n int, do func(i int))
}

// Rows are read in batches, limited in rows and in bytes. Each batch is decoded in up to batchParts parts.
const batchRows, batchBytes, batchParts = 1 << 14, 4 << 20, 8

// loader holds the callbacks that load one table.
type loader struct {
	begin func(rows int) // starts a batch
	// reader returns a function that decodes the rows of one part, and hashes each with the log of that part.
	reader func(log *Log) func(i int, row []byte) (Digest, error)
	add    func(i int) error // passes a decoded row to the tree
}

// zeroed returns n zero values, in the array of s if it is large enough.
func zeroed[E any](s []E, n int) []E {
	if n > cap(s) {
		return make([]E, n)
	}
	clear(s[:n])
	return s[:n]
}

// run passes all rows to a loader, and adds their hashes to the digest.
func (l Loading) run(log *Log, rows iter.Seq[[]byte], to loader) (err error) {
	var bytes []byte
	bounds := []int{0}
	flush := func() bool {
		to.begin(len(bounds) - 1)
		err = l.read(log, bytes, bounds, to)
		for i := 0; err == nil && i < len(bounds)-1; i++ {
			err = to.add(i)
		}
		bytes, bounds = bytes[:0], bounds[:1]
		return err == nil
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
