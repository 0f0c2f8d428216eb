package main

import (
	"fmt"
	"os/exec"
	"strings"
)

// git runs a git command in the working directory, and returns its output without the final newline.
func git(args ...string) (string, error) {
	var stderr strings.Builder
	c := exec.Command("git", args...)
	c.Stderr = &stderr
	out, err := c.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(stderr.String()))
	}
	return strings.TrimSuffix(string(out), "\n"), nil
}

// headCommit returns the checked-out commit, and whether the files differ from it. It ignores passFile, so that one
// part's record does not prevent that of the next.
func headCommit() (commit string, changed bool, err error) {
	if commit, err = git("rev-parse", "--short=12", "HEAD"); err != nil {
		return "", false, err
	}
	changes, err := git("status", "--porcelain", "--", ".", ":!"+passFile)
	return commit, changes != "", err
}
