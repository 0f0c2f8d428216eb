package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// maintainer is required by the deb format. The project has no mailbox, so the address uses a reserved domain.
const maintainer = "Pawl maintainers <maintainers@pawl.invalid>"

// packages returns a deb and an rpm package for each binary. deploy/packages/nfpm.yaml describes their contents.
func (r release) packages(binaries []binary) ([]member, error) {
	nfpm, err := r.nfpm()
	if err != nil {
		return nil, err
	}
	stage, err := os.MkdirTemp("", "pawl-dist-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(stage)
	if err := r.stageDocuments(stage); err != nil {
		return nil, err
	}
	var files []member
	for _, b := range binaries {
		if err := os.WriteFile(filepath.Join(stage, "pawl"), b.content, 0o600); err != nil {
			return nil, err
		}
		for _, format := range []string{"deb", "rpm"} {
			name := r.baseName(b) + "." + format
			path := filepath.Join(stage, name)
			c := exec.Command(nfpm, "package", "--config", "deploy/packages/nfpm.yaml", "--packager", format, "--target", path)
			c.Env = append(os.Environ(), "STAGE="+stage, "ARCH="+b.arch, "PACKAGE_VERSION="+packageVersion(r.version),
				"MAINTAINER="+maintainer, fmt.Sprint("SOURCE_DATE_EPOCH=", packed.Unix()))
			if out, err := c.CombinedOutput(); err != nil {
				return nil, fmt.Errorf("%s: %w\n%s", name, err, out)
			}
			content, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}
			files = append(files, member{name, 0o644, content})
		}
	}
	return files, nil
}

// nfpm compiles nfpm unless it is in the build cache, and returns its path.
func (r release) nfpm() (string, error) {
	c := exec.Command(r.goCommand, "-C", "tools/nfpm", "tool", "-n", "nfpm")
	c.Stderr = r.log
	path, err := c.Output()
	if err != nil {
		return "", fmt.Errorf("compile nfpm: %w", err)
	}
	return strings.TrimSpace(string(path)), nil
}

// stageDocuments writes the generated files of the packages to a directory.
func (r release) stageDocuments(dir string) error {
	// Completion scripts ask the installed binary for suggestions, so they depend only on the name of the command.
	var bash, zsh, fish bytes.Buffer
	pawl := &cobra.Command{Use: "pawl"}
	if err := errors.Join(pawl.GenBashCompletionV2(&bash, true), pawl.GenZshCompletion(&zsh), pawl.GenFishCompletion(&fish, true)); err != nil {
		return err
	}
	changes, err := os.ReadFile("CHANGELOG.md")
	if err != nil {
		return err
	}
	manPage, err := os.ReadFile("deploy/packages/pawl.1")
	if err != nil {
		return err
	}
	entry := fmt.Appendf(nil, "pawl (%s-1) stable; urgency=medium\n\n  * See changelog.gz for the changes in this release.\n\n -- %s  %s\n",
		packageVersion(r.version), maintainer, packed.Format(time.RFC1123Z))
	for name, content := range map[string][]byte{
		"bash":                bash.Bytes(),
		"zsh":                 zsh.Bytes(),
		"fish":                fish.Bytes(),
		"pawl.1.gz":           compress(manPage, gzip.BestCompression),
		"changelog.gz":        compress(changes, gzip.BestCompression),
		"changelog.Debian.gz": compress(entry, gzip.BestCompression),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// packageVersion converts a semantic version for dpkg and rpm. Both sort a tilde before the release, and both
// reserve the hyphen for the package revision.
func packageVersion(version string) string {
	if i := strings.IndexAny(version, "-+"); i >= 0 && version[i] == '-' {
		version = version[:i] + "~" + version[i+1:]
	}
	return strings.ReplaceAll(version, "-", ".")
}
