package scaffold

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

const pawlModule = "github.com/pawlhq/pawl"

var moduleLine = regexp.MustCompile(`(?m)^module ` + regexp.QuoteMeta(pawlModule) + `\r?$`)

// addGoModule adds go.mod and go.sum. They start as copies of the clone's files, so the project builds without
// "go mod tidy". The tool directive keeps the dependencies of pawlvet. The default clone is the working directory.
func (p *Project) addGoModule(clone string) error {
	clone, err := filepath.Abs(cmp.Or(clone, "."))
	if err != nil {
		return err
	}
	mod, err := os.ReadFile(filepath.Join(clone, "go.mod"))
	if err != nil || !moduleLine.Match(mod) {
		return fmt.Errorf("sdk: %s is not a clone of Pawl; the Go SDK is not a published module, so pass --sdk with the path of a clone", clone)
	}
	p.files["go.mod"] = fmt.Appendf(moduleLine.ReplaceAll(mod, []byte("module orders")),
		"\nrequire %[1]s v0.0.0\n\ntool %[1]s/sdk/cmd/pawlvet\n\nreplace %[1]s => %[2]q\n", pawlModule, filepath.ToSlash(clone))
	p.files["go.sum"], err = os.ReadFile(filepath.Join(clone, "go.sum"))
	return err
}

// mergeManifest adds the template's fields to the package.json that "npm install" creates in an empty directory.
// It rejects the manifest of an existing application, whose module type and scripts must not change.
func mergeManifest(path string, template []byte) ([]byte, error) {
	existing, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(existing, &fields); err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	for name := range fields {
		if !strings.HasSuffix(strings.ToLower(name), "dependencies") && name != "packageManager" && name != "allowScripts" {
			return nil, fmt.Errorf("%s belongs to an existing project; choose another directory, such as a subdirectory", path)
		}
	}
	if err := json.Unmarshal(template, &fields); err != nil {
		return nil, err
	}
	var merged bytes.Buffer
	encoder := json.NewEncoder(&merged)
	encoder.SetEscapeHTML(false) // Version ranges contain < and >.
	encoder.SetIndent("", "  ")
	err = encoder.Encode(fields)
	return merged.Bytes(), err
}
