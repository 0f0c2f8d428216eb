// Package store keeps backup objects in a backup store: a directory or an S3 bucket. An object is
// stored completely or not at all. The package selects objects by their names and does not read
// their contents. A Store is safe for concurrent use; a Timeline is not.
package store
