package main

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/pluginpb"
)

// consoleTypes is the path of the console's API types, relative to output.
const consoleTypes = "../../web/src/api/types.ts"

// typescript returns TypeScript types for the JSON form of all messages and unary calls. It generates no code, because
// the console needs no library for JSON. Every field is optional, because zero values are not sent.
func typescript(req *pluginpb.CodeGeneratorRequest) []byte {
	var types, calls bytes.Buffer
	for _, f := range req.ProtoFile {
		if !slices.Contains(req.FileToGenerate, f.GetName()) {
			continue
		}
		declare(&types, "", f.EnumType, f.MessageType)
		for _, s := range f.Service {
			for _, m := range s.Method {
				if !m.GetClientStreaming() && !m.GetServerStreaming() {
					fmt.Fprintf(&calls, "  '%s.%s': [%s, %s]\n", strings.TrimSuffix(s.GetName(), "Service"), m.GetName(),
						typeName(m.GetInputType()), typeName(m.GetOutputType()))
				}
			}
		}
	}
	return fmt.Appendf(nil, "// Code generated from proto/api by make generate. DO NOT EDIT.\n\nexport interface Calls {\n%s}\n%s", &calls, &types)
}

func declare(w *bytes.Buffer, outer string, enums []*descriptorpb.EnumDescriptorProto, messages []*descriptorpb.DescriptorProto) {
	for _, e := range enums {
		var values []string
		for _, v := range e.Value {
			values = append(values, "'"+v.GetName()+"'")
		}
		fmt.Fprintf(w, "export type %s = %s\n", outer+e.GetName(), strings.Join(values, " | "))
	}
	for _, m := range messages {
		if m.GetOptions().GetMapEntry() {
			continue
		}
		fmt.Fprintf(w, "export interface %s {", outer+m.GetName())
		for _, f := range m.Field {
			fmt.Fprintf(w, " %s?: %s;", f.GetJsonName(), fieldType(m, f))
		}
		w.WriteString(" }\n")
		declare(w, outer+m.GetName(), m.EnumType, m.NestedType)
	}
}

func fieldType(of *descriptorpb.DescriptorProto, f *descriptorpb.FieldDescriptorProto) string {
	for _, entry := range of.NestedType {
		if entry.GetOptions().GetMapEntry() && strings.HasSuffix(f.GetTypeName(), "."+entry.GetName()) {
			return "Record<string, " + fieldType(entry, entry.Field[1]) + ">"
		}
	}
	name := "number"
	switch kind := f.GetType().String(); {
	case kind == "TYPE_STRING", kind == "TYPE_BYTES", strings.HasSuffix(kind, "64"), f.GetTypeName() == ".google.protobuf.Timestamp":
		name = "string"
	case kind == "TYPE_BOOL":
		name = "boolean"
	case f.TypeName != nil:
		name = typeName(f.GetTypeName())
	}
	if f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REPEATED {
		name += "[]"
	}
	return name
}

func typeName(full string) string {
	return strings.ReplaceAll(strings.TrimPrefix(full, ".pawl.api.v1."), ".", "")
}
