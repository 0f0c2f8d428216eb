package run

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/scaffold"
)

// NewProject returns the command "pawl new".
func NewProject(g *cli.Globals) *cobra.Command {
	var clone string
	c := &cobra.Command{
		Use: "new LANGUAGE DIR", Short: "Create a project in Python, TypeScript or Go",
		Long: `Create a project with a durable function, a worker and a test. LANGUAGE is
python, typescript or go. The command downloads nothing, and fails if one of
the source files already exists. It adds scripts to a package.json that lists
only dependencies.`,
		Example: "  pawl new python orders\n  pawl new typescript .\n  pawl new go orders --sdk ~/pawl", Args: cli.WantArgs(2, 2),
		RunE: func(cmd *cobra.Command, args []string) error { return createProject(cmd, g, args[0], args[1], clone) },
	}
	c.Flags().StringVar(&clone, "sdk", "", "for Go, the path of a clone of Pawl (default: the current directory)")
	return cli.WithDryRun(c)
}

func createProject(cmd *cobra.Command, g *cli.Globals, language, dir, clone string) error {
	project, err := scaffold.Plan(language, dir, clone)
	if err != nil {
		return &cli.UsageError{Err: err}
	}
	files := strings.Join(project.Files(), ", ")
	if cli.IsDryRun(cmd) {
		return cli.PrintDryRun(g, cmd, "write "+files+" in "+dir)
	}
	if err := project.Write(); err != nil {
		return err
	}
	if g.JSON() {
		return cli.PrintJSON(cmd, map[string]any{"language": language, "directory": dir, "files": project.Files()})
	}
	out := cmd.OutOrStdout()
	fmt.Fprintf(out, "wrote %s\n\n%s\n\nNext:\n", files, project.Setup)
	if filepath.Clean(dir) != "." {
		fmt.Fprintln(out, "  cd", cli.ShellWord(dir))
	}
	for _, step := range project.Steps {
		fmt.Fprintln(out, " ", step)
	}
	return nil
}
