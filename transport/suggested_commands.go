package transport

import (
	"errors"
	"maps"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pawlhq/pawl/internal/adviceproto"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// Warnings, explanations and errors suggest CLI commands. The reader's shell may select another namespace, which may
// have objects with the same names. On a cluster with several namespaces, each suggestion therefore names its own.

// adviceFields are the fields of responses that the server writes for people. No payload has one of these names.
var adviceFields = []protoreflect.Name{"warning", "warnings", "notes", "reasons", "skipped", "plan"}

// adviceTextFields are the fields that hold the text of a structured warning or reason.
var adviceTextFields = append([]protoreflect.Name{"message", "text"}, adviceFields...)

// declarationFields are the fields of a registration's response whose elements have a warning.
var declarationFields = []protoreflect.Name{"triggers", "settings", "declarations"}

// suggestInResponse applies wire.SuggestIn to the advice of a response.
func suggestInResponse(namespace string, response any) {
	if m, ok := response.(proto.Message); ok {
		suggestInFields(namespace, m.ProtoReflect(), adviceFields)
	}
}

// suggestInFields replaces lists of strings instead of changing them, because they may belong to State.
func suggestInFields(namespace string, m protoreflect.Message, names []protoreflect.Name) {
	switch advised := m.Interface().(type) {
	case *apiv1.WaitReason:
		advised.Details = wire.AdviseIn(namespace, adviceproto.Decode(advised.Details, advised.Advice)).Words
		advised.Text, advised.Advice = adviseIn(namespace, advised.Text, advised.Advice)
		return
	case *apiv1.ErrorDetail:
		advised.Message, advised.Advice = adviseIn(namespace, advised.Message, advised.Advice)
		names = adviceFields
	case *apiv1.RegisterFunctionResponse, *apiv1.RegisterStepsResponse:
		names = declarationFields
	case *apiv1.ListWorkersResponse:
		for _, a := range advised.Advice {
			a.Remedy = wire.SuggestIn(namespace, a.Remedy)
		}
	}
	for _, name := range names {
		f := m.Descriptor().Fields().ByName(name)
		if f == nil || f.IsMap() || !m.Has(f) {
			continue
		}
		value := m.Get(f)
		switch isText := f.Kind() == protoreflect.StringKind; {
		case isText && f.IsList():
			texts := m.NewField(f).List()
			for i := range value.List().Len() {
				texts.Append(protoreflect.ValueOfString(wire.SuggestIn(namespace, value.List().Get(i).String())))
			}
			m.Set(f, protoreflect.ValueOfList(texts))
		case isText:
			m.Set(f, protoreflect.ValueOfString(wire.SuggestIn(namespace, value.String())))
		case f.Message() != nil && f.IsList():
			for i := range value.List().Len() {
				suggestInFields(namespace, value.List().Get(i).Message(), adviceTextFields)
			}
		case f.Message() != nil:
			suggestInFields(namespace, value.Message(), adviceTextFields)
		}
	}
}

func adviseIn(namespace, words string, list []*apiv1.Advice) (string, []*apiv1.Advice) {
	text := wire.AdviseIn(namespace, adviceproto.Decode(words, list))
	return text.Words, adviceproto.Encode(text.Commands)
}

// suggestInError adds a namespace to the commands in the message and the details of an error.
func suggestInError(namespace string, err error) error {
	old, ok := errors.AsType[*connect.Error](err)
	if !ok || !strings.Contains(old.Message(), "pawl ") {
		return err
	}
	changed := connect.NewError(old.Code(), errors.New(wire.SuggestIn(namespace, old.Message())))
	maps.Copy(changed.Meta(), old.Meta())
	for _, detail := range old.Details() {
		value, _ := detail.Value() // A detail that cannot be decoded stays as it is.
		if d, ok := value.(*apiv1.ErrorDetail); ok {
			suggestInFields(namespace, d.ProtoReflect(), adviceTextFields)
			if replacement, err := connect.NewErrorDetail(d); err == nil {
				detail = replacement
			}
		}
		changed.AddDetail(detail)
	}
	return changed
}
