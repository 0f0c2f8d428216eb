package conductor

import (
	"encoding/json"
	"reflect"
	"testing"
)

// The custom encoder's output must decode to the same values as the output of encoding/json.
func TestTasksAreWrittenAsTheirFieldsSay(t *testing.T) {
	full := Task{}
	v := reflect.ValueOf(&full).Elem()
	for i := range v.NumField() {
		switch f := v.Field(i); f.Kind() {
		case reflect.String:
			f.SetString("a \"text\"\n\u2028<é>\x01")
		case reflect.Bool:
			f.SetBool(true)
		case reflect.Int32, reflect.Int64:
			f.SetInt(int64(-i))
		case reflect.Uint32:
			f.SetUint(uint64(i))
		case reflect.Slice:
			f.SetBytes([]byte(`{"a":[1,"<b>"]}`))
		case reflect.Map:
			f.Set(reflect.ValueOf(map[string]string{"k": "v"}))
		default:
			t.Fatalf("%s is of a kind that nothing here writes", v.Type().Field(i).Name)
		}
	}
	bare := Task{InputData: Payload("{}"), OutputData: Payload("{}"), WorkflowTask: Payload{}}
	tasks := []Task{full, bare}
	want, err := json.Marshal(tasks)
	if err != nil {
		t.Fatal(err)
	}
	var as, given any
	if err := json.Unmarshal(appendTasks(nil, tasks), &given); err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(want, &as); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(given, as) {
		t.Errorf("got\n%s\nwant\n%s", appendTasks(nil, tasks), want)
	}
}
