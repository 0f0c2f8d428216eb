//go:build faults

package main

func init() { version += "+faults" }
