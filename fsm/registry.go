package fsm

import "iter"

// Whatever is registered by a name, from definitions to webhooks, has these in common.

// checkSource refuses a document that is empty.
func checkSource(source []byte) *Rejection {
	if len(source) == 0 {
		return badField("source", "must not be empty")
	}
	return nil
}

// crowded refuses one more of what there are so many of already.
func crowded(most int, what string) *Rejection {
	return reject(Exhausted, "the limit of ", itoa(int64(most)), " ", what, " is reached; delete some first")
}

// infos gives what readers see of the rows of a table, in their order.
func infos[K, R, I any](rows iter.Seq2[K, R], info func(R) I) iter.Seq[I] {
	return func(yield func(I) bool) {
		for _, r := range rows {
			if !yield(info(r)) {
				return
			}
		}
	}
}
