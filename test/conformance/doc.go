// Package conformance checks that every SDK runs durable functions in the same way. It contains only
// tests, which "make conformance" runs. README.md specifies the program that each language provides.
package conformance
