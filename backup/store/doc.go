// Package store keeps backups in a place: a folder, or a bucket of a store that speaks S3. It
// promises that an object is there whole or not at all, and finds among the names what leads to an
// index or a time. It does not know what is in the objects. Its values may be used by several
// goroutines at the same time.
package store
