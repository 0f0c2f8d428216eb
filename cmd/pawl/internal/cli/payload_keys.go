package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/sdk"
)

const payloadKeyFlag = "payload-key-file"

// payloadKeyFile is the value of --payload-key-file. It reads the file when the flag is parsed, so a
// bad file stops the command before it changes anything.
type payloadKeyFile struct {
	path   string
	keys   *pawl.PayloadKeys
	warned bool
}

func (f *payloadKeyFile) String() string { return f.path }

// Type names the argument in the help.
func (f *payloadKeyFile) Type() string { return "string" }

// Set reads the keys.
func (f *payloadKeyFile) Set(path string) (err error) {
	f.path = path
	f.keys, err = pawl.ReadPayloadKeys(path)
	return err
}

// AttachPayloadKeys adds --payload-key-file to the commands that print payloads.
func AttachPayloadKeys(root *cobra.Command) {
	for _, path := range []string{"execution start", "execution request", "execution get", "execution history", "task get", "task poll"} {
		c, _, _ := root.Find(strings.Fields(path))
		c.Flags().Var(&payloadKeyFile{}, payloadKeyFlag, "file with payload keys; encrypted values in the output are decrypted locally")
	}
}

// jsonString matches a JSON string, and the colon after it if the string is the name of a member.
var jsonString = regexp.MustCompile(`"(?:[^"\\]|\\.)*"(?:\s*:)?`)

// Decrypted replaces the encrypted values in a JSON text with their plaintext, if the command has
// payload keys. A value that cannot be decrypted stays as it is, and causes one warning.
func Decrypted(cmd *cobra.Command, text string) string {
	flag := cmd.Flag(payloadKeyFlag)
	if flag == nil || !flag.Changed || !strings.Contains(text, pawl.SealedPrefix) {
		return text
	}
	file := flag.Value.(*payloadKeyFile)
	return jsonString.ReplaceAllStringFunc(text, func(literal string) string {
		var sealed pawl.Sealed[json.RawMessage]
		if !strings.HasPrefix(literal, `"`+pawl.SealedPrefix) || json.Unmarshal([]byte(literal), &sealed) != nil {
			return literal
		}
		var oneLine bytes.Buffer
		value, err := sealed.Decrypt(file.keys)
		if err == nil && json.Compact(&oneLine, value) == nil {
			return oneLine.String()
		}
		if !file.warned {
			file.warned = true
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: a value stays encrypted: %v\n", err)
		}
		return literal
	})
}
