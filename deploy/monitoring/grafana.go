package monitoring

import (
	"bytes"
	"encoding/json"
)

// dashboard describes a Grafana dashboard. The generator computes the layout.
type dashboard struct {
	name, title, description string
	filters                  []filter
	rows                     []row
}

// filter is a variable that selects values of a label. metric supplies the values.
type filter struct{ label, title, metric string }

// row is a titled section. Its panels are either all stats or all graphs.
type row struct {
	title  string
	panels []panel
}

type panel struct {
	title, description string
	unit               string // the id of a Grafana unit
	queries            []query
	isStat             bool
	steps              []step // the colours of a stat, by ascending value
}

type query struct{ legend, expr string }

// step is a threshold. The first step of a panel has no value.
type step struct {
	Color string   `json:"color"`
	Value *float64 `json:"value"`
}

func graph(title, unit, description string, queries ...query) panel {
	return panel{title: title, unit: unit, description: description, queries: queries}
}

func stat(title, unit, description, expr string, steps []step) panel {
	return panel{title: title, unit: unit, description: description, queries: []query{{title, expr}}, isStat: true, steps: steps}
}

var neutral = []step{{Color: "text"}}

func badBelow(value float64) []step { return []step{{Color: "red"}, {"green", &value}} }
func badFrom(value float64) []step  { return []step{{Color: "green"}, {"red", &value}} }

// The layout, in units of Grafana's grid.
const (
	gridWidth     = 24
	graphsPerLine = 3
	graphHeight   = 8
	statHeight    = 4
)

type object = map[string]any

var datasource = object{"type": "prometheus", "uid": "${datasource}"}

func (d dashboard) encode() ([]byte, error) {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	err := encoder.Encode(object{
		"uid": "pawl-" + d.name, "title": d.title, "description": d.description, "tags": []string{"pawl"},
		"schemaVersion": 39, "editable": true, "graphTooltip": 1, "timezone": "browser", "refresh": "30s",
		"time": object{"from": "now-1h", "to": "now"}, "annotations": object{},
		"links": []object{{
			"title": "Pawl", "type": "dashboards", "tags": []string{"pawl"}, "includeVars": true, "keepTime": true,
			"asDropdown": false, "targetBlank": false, "icon": "dashboard", "tooltip": "", "url": "",
		}},
		"templating": object{"list": d.variables()},
		"panels":     d.layOut(),
	})
	return out.Bytes(), err
}

func (d dashboard) variables() []object {
	labelValues := func(label, title, series string) object {
		const onTimeRangeChange, alphabetical = 2, 1
		return object{
			"name": label, "label": title, "type": "query", "datasource": datasource,
			"query": "label_values(" + series + ", " + label + ")", "refresh": onTimeRangeChange, "sort": alphabetical,
		}
	}
	list := []object{
		{"name": "datasource", "label": "Data source", "type": "datasource", "query": "prometheus"},
		labelValues("job", "Job", "pawl_build_info"),
	}
	for _, f := range d.filters {
		v := labelValues(f.label, f.title, scoped(f.metric, `job="$job"`))
		v["multi"], v["includeAll"], v["allValue"], v["current"] = true, true, ".*", object{"text": "All", "value": "$__all"}
		list = append(list, v)
	}
	return list
}

// layOut puts the stats of a row on one line, and its graphs on lines of up to graphsPerLine. Each line fills the width.
func (d dashboard) layOut() (panels []object) {
	y := 0
	add := func(p object, x, width, height int) {
		p["id"], p["gridPos"] = len(panels)+1, object{"x": x, "y": y, "w": width, "h": height}
		panels = append(panels, p)
	}
	for _, r := range d.rows {
		add(object{"type": "row", "title": r.title, "collapsed": false, "panels": []object{}}, 0, gridWidth, 1)
		y++
		for rest := r.panels; len(rest) > 0; {
			count, height := min(len(rest), graphsPerLine), graphHeight
			switch {
			case rest[0].isStat:
				count, height = len(rest), statHeight
			case len(rest) == graphsPerLine+1:
				count-- // avoids a last line with one graph
			}
			for i, p := range rest[:count] {
				add(p.encode(), i*gridWidth/count, (i+1)*gridWidth/count-i*gridWidth/count, height)
			}
			rest, y = rest[count:], y+height
		}
	}
	return panels
}

func (p panel) encode() object {
	var targets []object
	for i, q := range p.queries {
		targets = append(targets, object{
			"refId": string(rune('A' + i)), "datasource": datasource, "expr": scoped(q.expr, `job="$job"`), "legendFormat": q.legend,
			"instant": p.isStat, "range": !p.isStat,
		})
	}
	defaults := object{"unit": p.unit}
	out := object{
		"title": p.title, "description": p.description, "datasource": datasource, "targets": targets,
		"fieldConfig": object{"defaults": defaults, "overrides": []object{}},
	}
	if p.isStat {
		defaults["color"], defaults["thresholds"] = object{"mode": "thresholds"}, object{"mode": "absolute", "steps": p.steps}
		out["type"], out["options"] = "stat", object{
			"reduceOptions": object{"calcs": []string{"lastNotNull"}}, "colorMode": "value", "graphMode": "none", "justifyMode": "auto",
			"textMode": "value", "orientation": "auto", "wideLayout": true, "showPercentChange": false, "percentChangeColorMode": "standard",
		}
		return out
	}
	defaults["color"], defaults["custom"] = object{"mode": "palette-classic"}, object{"fillOpacity": 10, "showPoints": "never", "axisSoftMin": 0}
	out["type"], out["options"] = "timeseries", object{
		"legend":  object{"showLegend": true, "displayMode": "list", "placement": "bottom", "calcs": []string{}},
		"tooltip": object{"mode": "multi", "sort": "desc"},
	}
	return out
}
