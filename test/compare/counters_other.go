//go:build !linux

package main

import "errors"

func withCounters(func(read func() (usage, error)) error) error {
	return errors.New("counting system calls and context switches needs Linux")
}
