package grafana

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/grafana/grafana-foundation-sdk/go/cog"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
	"github.com/grafana/grafana-foundation-sdk/go/prometheus"
	"github.com/grafana/grafana-foundation-sdk/go/stat"
	"github.com/grafana/grafana-foundation-sdk/go/timeseries"
)

type strict interface {
	UnmarshalJSONStrict([]byte) error
	Validate() error
}

func decode(data []byte, into strict) error {
	err := into.UnmarshalJSONStrict(data)
	// The SDK reports success as an empty list of errors.
	if list, isList := errors.AsType[cog.BuildErrors](err); err != nil && (!isList || len(list) > 0) {
		return err
	}
	return into.Validate()
}

// validate checks a dashboard, and then the parts of each panel that the SDK does not decode strictly by itself.
func validate(data []byte) error {
	var file struct {
		Panels []struct {
			Type, Title string
			Options     json.RawMessage
			Targets     []json.RawMessage
			FieldConfig json.RawMessage
		}
	}
	//lint:ignore SA1019 The files use the classic format, which all versions of Grafana import.
	problems := []error{decode(data, new(dashboard.Dashboard)), json.Unmarshal(data, &file)}
	for _, p := range file.Panels {
		var fields struct {
			Defaults struct{ Custom json.RawMessage }
		}
		if p.Type == "row" {
			continue
		}
		err := errors.Join(decode(p.FieldConfig, new(dashboard.FieldConfigSource)), json.Unmarshal(p.FieldConfig, &fields))
		switch p.Type {
		case "stat":
			err = errors.Join(err, decode(p.Options, new(stat.Options)))
		case "timeseries":
			err = errors.Join(err, decode(p.Options, new(timeseries.Options)), decode(fields.Defaults.Custom, new(timeseries.FieldConfig)))
		default:
			err = errors.New("unknown type " + p.Type)
		}
		for _, target := range p.Targets {
			err = errors.Join(err, decode(target, new(prometheus.Dataquery)))
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", p.Title, err))
		}
	}
	return errors.Join(problems...)
}

func TestDashboardsMatchGrafanasTypes(t *testing.T) {
	for _, name := range []string{"cluster", "work"} {
		data, err := os.ReadFile("../../../../deploy/monitoring/dashboards/" + name + ".json")
		if err != nil {
			t.Fatal(err)
		}
		if err := validate(data); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for _, field := range []string{"timezone", "includeAll", "gridPos", "unit", "legendFormat", "graphMode", "fillOpacity", "placement"} {
			if validate(bytes.Replace(data, []byte(`"`+field+`"`), []byte(`"misspelled"`), 1)) == nil {
				t.Errorf("%s: the validation accepts a misspelling of %s", name, field)
			}
		}
	}
}
