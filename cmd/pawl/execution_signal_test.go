package main

import (
	"testing"

	pawl "github.com/pawlhq/pawl/sdk"
)

func TestFunctionReceivesAnyJSONValueAsASignal(t *testing.T) {
	d := newDesk(t)
	w := pawl.NewWorker(d.cluster.Client)
	w.Add(pawl.NewDurable("parcel", func(c *pawl.Context, _ struct{}) (map[string]any, error) {
		value, err := pawl.WaitFor[any](c, "shipped")
		return map[string]any{"got": value}, err
	}))
	d.cluster.Work(w)
	d.until("definition list", "parcel")
	for payload, want := range map[string]string{
		`"P7"`: `"P7"`, ` 7 `: `7`, `true`: `true`, `null`: `null`, `[1,"a"]`: `[1,"a"]`,
		`{"id":7}`: `{"id":7}`, `{"result":"P7"}`: `"P7"`,
	} {
		d.document("execution start parcel")
		d.want(0, "execution signal $executionId --ref shipped --payload '"+payload+"'")
		d.until("execution get $executionId", `{"got":`+want+`}`)
	}
}
