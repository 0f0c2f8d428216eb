package main

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
)

// version and commit are set by the linker if make knows them, and otherwise from the binary's build information.
var version, commit = unversioned, ""

// unversioned is the version of a build that has none.
const unversioned = "dev"

func init() {
	if info, ok := debug.ReadBuildInfo(); ok {
		version, commit = identify(version, commit, info)
	}
}

// pseudoVersion matches the end of Go's version for an untagged commit, such as v0.1.1-0.20261224100000-9964c18a2b3c.
var pseudoVersion = regexp.MustCompile(`\d{14}-([0-9a-f]{12})$`)

// identify fills in the values that the linker did not set. A module that was installed by tag has no
// record of its commit.
func identify(version, commit string, info *debug.BuildInfo) (string, string) {
	if number, ok := strings.CutPrefix(info.Main.Version, "v"); ok && version == unversioned {
		version = number
	}
	found, dirty := "", ""
	if m := pseudoVersion.FindStringSubmatch(info.Main.Version); m != nil {
		found = m[1]
	}
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			found = fmt.Sprintf("%.12s", s.Value)
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = "-dirty"
		}
	}
	return version, cmp.Or(commit, found+dirty)
}

// fullVersion identifies this build in output and reports.
func fullVersion() string {
	if commit == "" {
		return version
	}
	return version + " (commit " + commit + ")"
}

func newVersion(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the version and the commit", Example: "  pawl version -o json", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.PrintResult(g, cmd, map[string]string{
				"version": version, "commit": commit, "go": runtime.Version(), "platform": runtime.GOOS + "/" + runtime.GOARCH,
			}, fullVersion())
		},
	}
}
