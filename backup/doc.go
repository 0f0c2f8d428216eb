// Package backup writes, verifies and restores backups of a cluster. An Uploader keeps a backup store
// up to date while its node is the leader. The other functions work without a running cluster.
package backup
