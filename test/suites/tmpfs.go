package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

const (
	tmpfs = "/dev/shm"
	// minTmpfsKiB is enough for the data and the test binaries of the suites that run at once.
	minTmpfsKiB = 7 << 20
)

// memoryTempDir creates a temporary directory in memory. A leader exits if a log write takes two seconds, and builds
// or other clusters can stall a shared disk for longer. The tests of power failures do not need a disk, because they
// track unsynced writes themselves.
func memoryTempDir() (string, error) {
	out, _ := exec.Command("df", "-k", "--output=avail", tmpfs).Output() // an error leaves no number
	_, number, _ := strings.Cut(string(out), "\n")
	if free, _ := strconv.Atoi(strings.TrimSpace(number)); free < minTmpfsKiB {
		return "", errors.New(tmpfs + " is missing, or has less than 7 GiB of free space")
	}
	dir, err := os.MkdirTemp(tmpfs, "")
	if err != nil {
		return "", err
	}
	// PostgreSQL runs as another user, and go test runs its binaries from the directory.
	script := filepath.Join(dir, "probe")
	if err := errors.Join(os.Chmod(dir, os.ModeSticky|0o777), os.WriteFile(script, []byte("#!/bin/sh\n"), 0o700), exec.Command(script).Run()); err != nil {
		return "", errors.Join(err, os.RemoveAll(dir))
	}
	return dir, nil
}
