package fsm

import "iter"

// This file has the functions that all registries share, from definitions to webhooks.

// checkSource rejects an empty document.
func checkSource(source []byte) *Rejection {
	if len(source) == 0 {
		return badField("source", "must not be empty")
	}
	return nil
}

// crowded returns the rejection for a registry that has reached its limit.
func crowded(most int, what string) *Rejection {
	return reject(Exhausted, "the limit of ", itoa(int64(most)), " ", what, " is reached; delete some first")
}

// infos converts the rows of a table to their public form, in order.
func infos[K, R, I any](rows iter.Seq2[K, R], info func(R) I) iter.Seq[I] {
	return func(yield func(I) bool) {
		for _, r := range rows {
			if !yield(info(r)) {
				return
			}
		}
	}
}
