// Package grafana validates the shipped dashboards with the types of Grafana's Foundation SDK. It is a separate module,
// so that Pawl does not depend on the SDK.
package grafana
