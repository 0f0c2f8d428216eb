package fsm_test

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"go/ast"
	"go/parser"
	gotoken "go/token"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// TestEveryStoredFieldHasAGoldenExample encodes each command and row with one field set at a time, and compares the
// bytes with fields.golden. It then checks that the examples cover every field that the source code stores.
// After you add a field, record it with "go test ./fsm/test -run StoredField -rewrite", which must only add lines.
func TestEveryStoredFieldHasAGoldenExample(t *testing.T) {
	x := &fieldExamples{covered: map[storedField]bool{}}
	for _, format := range storedFormats() {
		x.format = format
		if x.encode() == nil {
			t.Errorf("%s cannot be encoded; set its required pointers in storedFormats", format.name)
		}
		x.visit(format.name, format.value)
	}
	golden(t, "fields.golden", x.lines)
	for field, position := range storedFieldsInSource(t) {
		if !x.covered[field] {
			t.Errorf("%s: the field %s with the number %d has no example; add a value that encodes it to storedFormats", position, field.name, field.tag)
		}
	}
}

// TestStoredFieldsAreInAscendingOrder sets all fields of each format at once. A reader refuses any other order, so a node
// could not load its own snapshot if two such fields were ever set together.
func TestStoredFieldsAreInAscendingOrder(t *testing.T) {
	for _, format := range storedFormats() {
		x := &fieldExamples{format: format, covered: map[storedField]bool{}, cumulative: true}
		x.visit(format.name, format.value)
		for _, line := range x.lines {
			path, encoded, _ := strings.Cut(line, " ")
			b, _ := hex.DecodeString(encoded)
			if _, ascending := tagsIn(b); !ascending {
				t.Errorf("%s: got field numbers out of order, want them to ascend", path)
				break
			}
		}
	}
}

// storedFormat is a value that is encoded on its own, such as a command or a row.
type storedFormat struct {
	name   string
	value  reflect.Value // addressable
	encode func(*store.Codec)
}

func formatOf[T any](name string, value *T, fields func(*T, *store.Codec)) storedFormat {
	return storedFormat{name, reflect.ValueOf(value).Elem(), func(f *store.Codec) { fields(value, f) }}
}

// storedFormats returns all commands and rows. It also lists values that enable conditional fields, or that other
// values hold in encoded form.
func storedFormats() []storedFormat {
	var formats []storedFormat
	for k := range command.Table {
		if body := command.NewBody(uint64(k)); body != nil {
			value := reflect.ValueOf(body).Elem()
			formats = append(formats, storedFormat{value.Type().Name(), value, command.BodyFields(body)})
		}
	}
	formats = append(formats, tableFormats(reflect.ValueOf(&apply.BlankState(1).Tables).Elem())...)
	formats = append(formats, tableFormats(reflect.ValueOf(&apply.BlankState(1).ClusterTables).Elem())...)
	reviving := &state.Execution{Sweep: state.SweepReviving}
	return append(formats,
		formatOf("Entry", &command.Entry{}, (*command.Entry).Fields),
		formatOf("Command", &command.Command{Body: &command.PauseQueue{}}, (*command.Command).Fields),
		formatOf("scalars", &allScalars{}, (*allScalars).fields),
		formatOf("Executions.Revival", &reviving.Revival, func(_ **state.Revival, f *store.Codec) { reviving.Fields(f) }),
		formatOf("Intervention", &state.Intervention{}, (*state.Intervention).Fields),
		formatOf("callInfo", &state.CallInfo{}, (*state.CallInfo).Fields),
		formatOf("chunkBatch", &stream.ChunkBatch{}, (*stream.ChunkBatch).Fields),
		formatOf("chunkIndex", &archive.ChunkIndex{}, (*archive.ChunkIndex).Fields),
		formatOf("payloadRef", &archive.PayloadRef{}, (*archive.PayloadRef).Fields),
		formatOf("refusedItem", &apply.RefusedItem{}, (*apply.RefusedItem).Fields),
		formatOf("remains", &state.Remains{}, archive.RemainsFields),
		formatOf("repairReceipt", &apply.RepairReceipt{}, (*apply.RepairReceipt).Fields),
	)
}

// allScalars is the content of the default namespace's row of state.TableMeta.
type allScalars struct {
	state.Scalars
	state.NamespaceScalars
}

func (s *allScalars) fields(f *store.Codec) { state.ScalarFields(f, &s.Scalars, &s.NamespaceScalars) }

type storedRecord interface{ Fields(*store.Codec) }

func isRecord(v reflect.Value) bool {
	return v.Kind() == reflect.Struct && v.NumField() > 0 && v.Field(0).Type() == reflect.TypeFor[store.Meta]()
}

// tableFormats returns the row of each table in a struct.
func tableFormats(tables reflect.Value) (formats []storedFormat) {
	for i := range tables.NumField() {
		name, table := tables.Type().Field(i).Name, settable(tables.Field(i))
		if _, isTable := table.Addr().Interface().(interface{ Len() int }); isTable {
			table = table.Field(0) // the embedded Rows or Records
		}
		switch kind := table.Type().String(); {
		case table.Kind() == reflect.Struct:
			formats = append(formats, tableFormats(table)...)
		case strings.HasPrefix(kind, "*store.Records["):
			record := reflect.New(table.Elem().FieldByName("recent").Type().Elem())
			addDocument(record.Elem())
			formats = append(formats, storedFormat{name, record.Elem(), record.Interface().(storedRecord).Fields})
		case strings.HasPrefix(kind, "*store.Rows["):
			rows := table.Elem().FieldByName("owner").Elem().Elem()
			fields, row := settable(rows.FieldByName("fields")), reflect.New(rows.FieldByName("row").Type()).Elem()
			addDocument(row.Field(1))
			formats = append(formats, storedFormat{name, row, func(f *store.Codec) {
				fields.Call([]reflect.Value{reflect.ValueOf(f), settable(row.Field(0)).Addr(), settable(row.Field(1)).Addr()})
			}})
		}
	}
	return formats
}

// addDocument gives a row an empty parsed document if it cannot be encoded without one.
func addDocument(row reflect.Value) {
	if row.Kind() != reflect.Struct {
		return
	}
	if parsed := row.FieldByName("Parsed"); parsed.Kind() == reflect.Pointer {
		settable(parsed).Set(reflect.New(parsed.Type().Elem()))
	}
}

// settable returns an unexported field in a form that can be read and set.
func settable(v reflect.Value) reflect.Value {
	return reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
}

// storedField identifies a field by its Go name and its number.
type storedField struct {
	name string
	tag  uint64
}

// fieldExamples collects the lines of fields.golden.
type fieldExamples struct {
	format  storedFormat
	inside  []reflect.Type // the pointers and slices that lead to the current field; a type may be recursive
	covered map[storedField]bool
	lines   []string
	// cumulative keeps each field set, instead of restoring it.
	cumulative bool
}

// visit adds an example for each field in v, and restores v.
func (x *fieldExamples) visit(path string, v reflect.Value) {
	if example, ok := exampleOf(v.Type()); ok {
		x.try(path, v, example, func() {})
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			x.visit(path+"."+v.Type().Field(i).Name, settable(v.Field(i)))
		}
	case reflect.Array:
		for i := range v.Len() {
			x.visit(fmt.Sprint(path, ".", i), v.Index(i))
		}
	case reflect.Pointer:
		target := reflect.New(v.Type().Elem())
		x.try(path, v, target, func() {
			if !isRecord(target.Elem()) { // A record has its own format.
				x.descend(path, target.Elem())
			}
		})
	case reflect.Slice:
		x.try(path, v, reflect.MakeSlice(v.Type(), 1, 1), func() { x.descend(path, v.Index(0)) })
	}
}

// descend visits the target of a pointer, or the element of a slice.
func (x *fieldExamples) descend(path string, v reflect.Value) {
	if strings.HasSuffix(v.Type().PkgPath(), "/def") && v.Kind() == reflect.Struct { // Only the source of a document is stored.
		if source := v.FieldByName("Source"); source.IsValid() {
			x.visit(path+".Source", source)
			return
		}
	}
	if !slices.Contains(x.inside, v.Type()) {
		x.inside = append(x.inside, v.Type())
		x.visit(path, v)
		x.inside = x.inside[:len(x.inside)-1]
	}
}

// try sets v, adds a line if that changes the encoding, calls inside, and restores v.
func (x *fieldExamples) try(path string, v, example reflect.Value, inside func()) {
	original := reflect.New(v.Type()).Elem()
	original.Set(v)
	defer func() {
		if !x.cumulative || x.encode() == nil {
			v.Set(original)
		}
	}()
	before := x.encode()
	v.Set(example)
	if after := x.encode(); after != nil && !bytes.Equal(before, after) {
		x.lines = append(x.lines, fmt.Sprintf("%s %x", path, after))
		tags, _ := tagsIn(after)
		for _, tag := range tags {
			for name := range strings.SplitSeq(path, ".") {
				x.covered[storedField{name, tag}] = true
			}
		}
	}
	inside()
}

// encode returns nil if the value lacks a required pointer.
func (x *fieldExamples) encode() (b []byte) {
	defer func() { _ = recover() }()
	f := store.Write([]byte{})
	x.format.encode(&f)
	return f.Written()
}

// exampleOf returns a value other than zero for a type that is stored as one field.
func exampleOf(t reflect.Type) (reflect.Value, bool) {
	id := types.ExecID{Hi: 1, Lo: 2}
	for _, example := range []any{state.RawData([]byte("{}")), []byte("x"), id, command.WorkID(id), command.Version2, []*command.Command{{Body: &command.PauseQueue{}}}} {
		if reflect.TypeOf(example) == t {
			return reflect.ValueOf(example), true
		}
	}
	v := reflect.New(t).Elem()
	switch {
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case v.CanFloat():
		v.SetFloat(1)
	case t.Kind() == reflect.Bool:
		v.SetBool(true)
	case t.Kind() == reflect.String:
		v.SetString("x")
	case t.Kind() == reflect.Array && t.Elem().Kind() == reflect.Uint8:
		v.Index(0).SetUint(1)
	default:
		return v, false
	}
	return v, true
}

// tagsIn returns the field numbers in an encoding, including those of nested messages, and whether they ascend in each
// message. Bytes that are not a message have no numbers.
func tagsIn(b []byte) (tags []uint64, ascending bool) {
	ascending = true
	for previous := uint64(0); len(b) > 0; {
		key, keySize := binary.Uvarint(b)
		n, size := binary.Uvarint(b[max(keySize, 0):])
		if keySize <= 0 || size <= 0 || key>>1 == 0 {
			return nil, true
		}
		ascending, previous = ascending && key>>1 >= previous, key>>1
		if b, tags = b[keySize+size:], append(tags, key>>1); key&1 == 1 {
			if n > uint64(len(b)) {
				return nil, true
			}
			nested, ordered := tagsIn(b[:n])
			b, tags, ascending = b[n:], append(tags, nested...), ascending && ordered
		}
	}
	return tags, ascending
}

// storedFieldsInSource returns the position of each call such as store.Num(f, 3, &e.status) or f.Flag(6, &e.ended).
func storedFieldsInSource(t *testing.T) map[storedField]gotoken.Position {
	var names []string
	for _, pattern := range []string{"../command/*.go", "../internal/*/*.go"} {
		found, err := filepath.Glob(pattern)
		if err != nil || len(found) == 0 {
			t.Fatalf("%s: got no files, and the error %v", pattern, err)
		}
		names = append(names, found...)
	}
	fields, files := map[storedField]gotoken.Position{}, gotoken.NewFileSet()
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if field, ok := storedBy(node); ok {
				fields[field] = files.Position(node.Pos())
			}
		}
	}
	if len(fields) == 0 {
		t.Fatal("got no stored fields")
	}
	return fields
}

// storedBy returns the field that a call stores. It relies on the convention that the codec is named f.
func storedBy(node ast.Node) (storedField, bool) {
	call, ok := node.(*ast.CallExpr)
	if !ok {
		return storedField{}, false
	}
	args := call.Args
	if method, ok := call.Fun.(*ast.SelectorExpr); ok && fmt.Sprint(method.X) == "f" {
		args = append([]ast.Expr{method.X}, args...)
	}
	if len(args) < 3 || fmt.Sprint(args[0]) != "f" {
		return storedField{}, false
	}
	number, isLiteral := args[1].(*ast.BasicLit)
	address, isAddress := args[2].(*ast.UnaryExpr)
	if !isLiteral || !isAddress {
		return storedField{}, false
	}
	selector, ok := address.X.(*ast.SelectorExpr)
	tag, err := strconv.ParseUint(number.Value, 10, 64)
	if !ok || err != nil {
		return storedField{}, false
	}
	return storedField{selector.Sel.Name, tag}, true
}
