package scaffold

import (
	"fmt"
	"hash/crc32"
	"regexp"
	"strings"
)

const (
	applicationPlaceholder = "{{application}}"
	// maxApplicationName is the cluster's limit.
	maxApplicationName = 48
)

var invalidNameCharacters = regexp.MustCompile(`[^A-Za-z0-9._-]+`)

// applicationName converts the name of a directory to a valid application name, which needs no escaping in a string
// literal. If no character remains, it uses a checksum, because a fixed name would merge different projects.
func applicationName(directory string) string {
	name := strings.Trim(invalidNameCharacters.ReplaceAllString(directory, "-"), "-._")
	if name == "" {
		return fmt.Sprintf("app-%08x", crc32.ChecksumIEEE([]byte(directory)))
	}
	return name[:min(len(name), maxApplicationName)]
}
