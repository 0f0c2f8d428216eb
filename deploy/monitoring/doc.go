// Package monitoring defines Pawl's Prometheus alerts and Grafana dashboards. Its tables generate the rule file,
// the runbook in docs/alerts.md, the dashboards, and their copies in the Helm chart. The output is committed; run
// "go test ./deploy/monitoring -rewrite" after a change. Only tests import this package.
package monitoring
