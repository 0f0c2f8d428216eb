// Package ledger contains a randomized black-box test of durable functions and JSON sagas. It checks that no payment
// is duplicated, skipped or left without its refund. Run it with "make ledger"; README.md describes the rules.
package ledger
