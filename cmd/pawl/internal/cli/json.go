package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// PrintJSON prints one value as JSON, on one line. A message is printed as the API writes
// it, with its empty fields, so that scripts find each name they ask for, and with its payloads as
// objects too. The commands that are useful next come last.
func PrintJSON(cmd *cobra.Command, v any) error {
	var line []byte
	var err error
	if m, ok := v.(proto.Message); ok {
		line, err = protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(m)
		var same bytes.Buffer // protojson varies its spaces from build to build
		if err == nil && json.Compact(&same, line) == nil {
			line, err = withObjects(m.ProtoReflect().Descriptor(), same.Bytes())
		}
		if _, ok := m.(*apiv1.ListBuildsResponse); ok { // A cluster without named applications keeps its released output.
			line = bytes.Replace(line, []byte(`,"applications":[]`), nil, 1)
		}
	} else {
		line, err = PlainJSON(v)
	}
	if err != nil {
		return err
	}
	if next := NextCommands(cmd, v); len(next) > 0 && line[0] == '{' {
		list, _ := PlainJSON(next) // texts have no faults
		line = appendMember(line, "nextCommands", list)
	}
	_, err = fmt.Fprintln(cmd.OutOrStdout(), Decrypted(cmd, string(line)))
	return err
}

// PlainJSON encodes a value as JSON without escaping the characters <, > and &.
func PlainJSON(v any) ([]byte, error) {
	var line bytes.Buffer
	e := json.NewEncoder(&line)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return bytes.TrimSuffix(line.Bytes(), []byte("\n")), err
}

// documentFields are the API fields that carry JSON as a string.
var documentFields = []string{"input", "output", "variables", "source", "schema"}

// withObjects extends the JSON of a message: after each string that holds a JSON object, it adds the object itself,
// such as outputObject after output. It decodes no numbers, so digits and member order are preserved.
func withObjects(of protoreflect.MessageDescriptor, text json.RawMessage) (json.RawMessage, error) {
	if text[0] == '[' {
		return eachWithObjects(of, text)
	}
	if text[0] != '{' { // a timestamp
		return text, nil
	}
	d, out := json.NewDecoder(bytes.NewReader(text)), []byte("{}")
	if _, err := d.Token(); err != nil {
		return nil, err
	}
	for d.More() {
		var member json.RawMessage
		token, err := d.Token()
		if err = errors.Join(err, d.Decode(&member)); err != nil {
			return nil, err
		}
		name, _ := token.(string)
		if f := of.Fields().ByJSONName(name); f != nil && f.Message() != nil && !f.IsMap() {
			if member, err = withObjects(f.Message(), member); err != nil {
				return nil, err
			}
		}
		out = appendMember(out, name, member)
		if !slices.Contains(documentFields, name) {
			continue
		}
		if object := objectIn(member); object != nil {
			out = appendMember(out, name+"Object", object)
		}
	}
	return out, nil
}

func eachWithObjects(of protoreflect.MessageDescriptor, list json.RawMessage) (json.RawMessage, error) {
	var items []json.RawMessage
	err := json.Unmarshal(list, &items)
	for i := 0; i < len(items) && err == nil; i++ {
		items[i], err = withObjects(of, items[i])
	}
	if err != nil {
		return nil, err
	}
	return PlainJSON(items)
}

// objectIn returns the object that a JSON string holds, or nil if the string holds anything else.
func objectIn(member json.RawMessage) []byte {
	var text string
	var object bytes.Buffer
	if json.Unmarshal(member, &text) != nil || json.Compact(&object, []byte(text)) != nil || object.Bytes()[0] != '{' {
		return nil
	}
	return object.Bytes()
}

// appendMember adds a member, whose name needs no escapes, at the end of a compact JSON object.
func appendMember(object []byte, name string, value []byte) []byte {
	if object = object[:len(object)-1]; len(object) > 1 {
		object = append(object, ',')
	}
	return fmt.Appendf(object, `"%s":%s}`, name, value)
}
