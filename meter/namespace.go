package meter

import (
	"slices"
	"strings"

	dto "github.com/prometheus/client_model/go"
)

// NamespaceLabel names the namespace of a series. It is not "namespace", which Kubernetes uses for the target's own.
const NamespaceLabel = "pawl_namespace"

// InNamespace adds NamespaceLabel to samples, in place. The series of the default namespace do not have that label, so
// they do not change when another namespace is created.
func InNamespace(name string, all []Sample) []Sample {
	if name == "default" {
		return all
	}
	for i, x := range all {
		all[i] = namespacedSample{x, name}
	}
	return all
}

type namespacedSample struct {
	Sample
	namespace string
}

// Write implements prometheus.Metric.
func (x namespacedSample) Write(m *dto.Metric) error {
	if err := x.Sample.Write(m); err != nil {
		return err
	}
	name := NamespaceLabel
	m.Label = append(slices.Clip(m.Label), &dto.LabelPair{Name: &name, Value: &x.namespace})
	slices.SortFunc(m.Label, func(a, b *dto.LabelPair) int { return strings.Compare(a.GetName(), b.GetName()) })
	return nil
}
