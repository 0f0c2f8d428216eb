// Package query reads the search language: conditions on named fields, joined by AND
// and OR, and free text. It knows no records; the state machine supplies the values of fields.
// It is pure: the same text gives the same tree on every node.
package query
