package manual

import (
	"fmt"
	"html/template"
	"maps"
	"slices"
	"strings"
)

// redirects maps the addresses of released pages and sections that no longer exist to their replacements.
var redirects = map[string]string{
	"/docs/contributing": "/docs/internals/contributing",
	"/docs/dependencies": "/docs/internals/dependencies",
	"/docs/protocol":     "/docs/internals/protocol",
	"/docs/writing":      "/docs/internals/writing",

	"/docs/quickstart/go":         "/docs/tutorial?language=Go",
	"/docs/quickstart/python":     "/docs/tutorial?language=Python",
	"/docs/quickstart/typescript": "/docs/tutorial?language=TypeScript",

	"/docs/concepts#execution-lifecycle":                 "/docs/reference/glossary#execution-statuses",
	"/docs/concepts#keys-and-tokens":                     "/docs/reference/glossary#keys-and-tokens",
	"/docs/concepts#signals-messages-events-and-streams": "/docs/reference/glossary#kinds-of-messages",
	"/docs/concepts#terminology":                         "/docs/reference/glossary#terminology",
	"/docs/from-temporal#trade-offs":                     "/docs/comparison#limitations",

	"/docs/examples/agent-json":             "/docs/examples/agent#in-json",
	"/docs/examples/approval-json":          "/docs/examples/approval#in-json",
	"/docs/examples/fanout-json":            "/docs/examples/fanout#in-json",
	"/docs/examples/saga-json":              "/docs/examples/saga#in-json",
	"/docs/quickstart/conductor-go":         "/docs/first-hour#go",
	"/docs/quickstart/conductor-java":       "/docs/first-hour#java",
	"/docs/quickstart/conductor-python":     "/docs/first-hour#python",
	"/docs/quickstart/conductor-typescript": "/docs/first-hour#typescript",
	"/docs/quickstart/go-json":              "/docs/first-hour#go",

	"/docs/alerts#testing":              "/docs/internals/monitoring#testing",
	"/docs/chaos#archived-history":      "/docs/internals/chaos#archived-history",
	"/docs/chaos#checked-guarantees":    "/docs/internals/chaos#checked-guarantees",
	"/docs/chaos#durable-functions":     "/docs/internals/chaos#durable-functions",
	"/docs/chaos#entities":              "/docs/internals/chaos#entities",
	"/docs/chaos#fault-schedule":        "/docs/internals/chaos#fault-schedule",
	"/docs/chaos#memory-pressure":       "/docs/internals/chaos#memory-pressure",
	"/docs/chaos#policies":              "/docs/internals/chaos#policies",
	"/docs/chaos#the-chaos-suite":       "/docs/internals/chaos#the-chaos-suite",
	"/docs/console#compensations":       "/docs/console#repair-or-stop-an-execution",
	"/docs/operations#support-bundles":  "/docs/troubleshooting#support-bundles",
	"/docs/operations#troubleshooting":  "/docs/troubleshooting",
	"/docs/reliability#injected-faults": "/docs/internals/chaos#injected-faults",
	"/docs/reliability#method":          "/docs/internals/chaos#test-suites",
	"/docs/tracing#delivery":            "/docs/tracing#missing-or-duplicate-spans",
	"/docs/tracing#tests":               "/docs/internals/tracing#tests",

	"/docs/performance#cost-counters":                    "/docs/internals/benchmarks#cost-counters",
	"/docs/performance#the-console":                      "/docs/internals/benchmarks#the-console",
	"/docs/performance#the-cost-of-security-and-tracing": "/docs/internals/benchmarks#the-cost-of-security-and-tracing",

	"/docs/operations#probes":           "/docs/operations#health-checks-and-kubernetes-probes",
	"/docs/operations#room":             "/docs/operations#disk-and-memory-limits",
	"/docs/operations#starts-and-stops": "/docs/operations#startup-time-and-snapshots",

	"/docs/capacity#the-nearest-limit":            "/docs/capacity#near-a-limit",
	"/docs/history#limits":                        "/docs/internals/history#detecting-gaps",
	"/docs/install#archives":                      "/docs/install#installing-the-binary",
	"/docs/install#test-coverage":                 "/docs/internals/deployment-tests#packages-and-the-image",
	"/docs/install#verifying-a-download":          "/docs/install#installing-the-binary",
	"/docs/kubernetes#docker-compose":             "/docs/production#docker-compose",
	"/docs/kubernetes#limits":                     "/docs/kubernetes#values",
	"/docs/kubernetes#test-coverage":              "/docs/internals/deployment-tests#kubernetes-and-compose",
	"/docs/members#bootstrap-with-auto-join":      "/docs/internals/membership#bootstrap-with-auto-join",
	"/docs/members#peer-authentication":           "/docs/internals/membership#peer-identity",
	"/docs/proxies#built-in-tasks-behind-a-proxy": "/docs/proxies#forward-proxies",
	"/docs/proxies#host-names":                    "/docs/http#host-name-checks",

	"/docs/encryption#data-keys":    "/docs/internals/security#data-keys",
	"/docs/encryption#key-rotation": "/docs/keys#rotating-the-key",
	"/docs/sso#client-certificates": "/docs/tls#client-certificates",
	"/docs/sso#regain-access":       "/docs/access#emergency-access-break-glass",
	"/docs/tls#the-key-directory":   "/docs/keys#the-key-directory",

	"/docs/#appendix":           "/docs/#reference",
	"/docs/#contribute":         "/docs/internals/",
	"/docs/#develop":            "/docs/#build",
	"/docs/#examples":           "/docs/examples/",
	"/docs/#getting-started":    "/docs/#start",
	"/docs/#json-workflows":     "/docs/#json-and-conductor",
	"/docs/#languages":          "/docs/#languages-and-frameworks",
	"/docs/#monitor-and-manage": "/docs/#monitor",
	"/docs/#operating":          "/docs/#operate",
	"/docs/#quick-starts":       "/docs/#start",
	"/docs/#writing-functions":  "/docs/#build",

	"/docs/examples/agent#the-workflow":            "/docs/examples/agent#in-json",
	"/docs/errors#api-errors":                      "/docs/codes#errors",
	"/docs/errors#when-an-operation-applies":       "/docs/internals/repair#when-an-operation-applies",
	"/docs/from-conductor#applications-and-grants": "/docs/conductor-compatibility#applications-and-grants",
	"/docs/from-conductor#configuration":           "/docs/from-conductor#feature-comparison",
	"/docs/versions#retrying-now":                  "/docs/repair#retrying-now",

	"/docs/python#clients":                     "/docs/clients?language=Python",
	"/docs/python#errors":                      "/docs/compensation?language=Python#errors",
	"/docs/python#exploring-faults":            "/docs/testing?language=Python#exploring-faults",
	"/docs/python#fastapi-and-forking-servers": "/docs/frameworks",
	"/docs/python#logging":                     "/docs/workers#logging",
	"/docs/python#testing":                     "/docs/testing?language=Python",
	"/docs/typescript#clients":                 "/docs/clients?language=TypeScript",
	"/docs/typescript#declarations":            "/docs/functions?language=TypeScript",
	"/docs/typescript#errors":                  "/docs/compensation?language=TypeScript#errors",
	"/docs/typescript#exploring-faults":        "/docs/testing?language=TypeScript#exploring-faults",
	"/docs/typescript#inside-a-function":       "/docs/functions?language=TypeScript",
	"/docs/typescript#testing":                 "/docs/testing?language=TypeScript",
	"/docs/testing#testing-go-functions":       "/docs/testing?language=Go#testing-functions",

	"/docs/compensation#fields":                            "/docs/reference/compensation#fields",
	"/docs/compensation#in-a-function":                     "/docs/compensation#undoing-a-step",
	"/docs/compensation#operations":                        "/docs/reference/compensation#operations",
	"/docs/compensation#rerunning-a-function":              "/docs/internals/repair-rules#rerunning-a-function",
	"/docs/compensation#retries":                           "/docs/reference/compensation#retries",
	"/docs/compensation#sequence":                          "/docs/reference/compensation#sequence",
	"/docs/compensation#which-steps-are-compensated":       "/docs/reference/compensation#which-steps-are-compensated",
	"/docs/functions#call-options":                         "/docs/children#call-options",
	"/docs/functions#calls":                                "/docs/reference/functions#calls",
	"/docs/functions#cancellation":                         "/docs/compensation#cancellation",
	"/docs/functions#changing-code":                        "/docs/changing-code",
	"/docs/functions#compensations":                        "/docs/compensation#undoing-a-step",
	"/docs/functions#errors":                               "/docs/compensation#errors",
	"/docs/functions#growing-arguments":                    "/docs/reference/functions#growing-arguments",
	"/docs/functions#limits":                               "/docs/limits",
	"/docs/functions#operations":                           "/docs/repair",
	"/docs/functions#permissions":                          "/docs/services#permissions",
	"/docs/functions#policies":                             "/docs/policies",
	"/docs/functions#secrets":                              "/docs/reference/functions#secrets",
	"/docs/functions#shielding-clean-up-calls":             "/docs/compensation#shielding-clean-up-calls",
	"/docs/requests#changing-code":                         "/docs/requests#changing-a-rule",
	"/docs/requests#lifecycle":                             "/docs/reference/messages#request-lifecycle",
	"/docs/requests#permissions":                           "/docs/requests#other-senders",
	"/docs/signals#results":                                "/docs/reference/messages#early-and-late-signals",
	"/docs/steps#steps-on-one-host":                        "/docs/services#steps-on-one-host",
	"/docs/steps#task-logs":                                "/docs/reference/functions#logs",
	"/docs/typescript#workers":                             "/docs/workers",
	"/docs/workers#domains":                                "/docs/services#domains",
	"/docs/workers#go-sdk":                                 "/docs/sdk/go#handle",
	"/docs/workers#idempotency-and-at-least-once-delivery": "/docs/idempotency#idempotency-and-at-least-once-delivery",
	"/docs/workers#one-client-one-cluster":                 "/docs/clients#connecting",

	"/docs/agent-data#message-histories":                   "/docs/agent-data#tool-results-and-errors",
	"/docs/agents#stored-data":                             "/docs/agent-data#stored-data",
	"/docs/policies#fairness-for-functions":                "/docs/internals/policies#fairness-for-functions",
	"/docs/policies#limits-that-several-task-types-share":  "/docs/internals/policies#limits-that-several-task-types-share",
	"/docs/policies#rules-for-each-way-to-start-or-resume": "/docs/reference/policies#rules-for-each-way-to-start-or-resume",
	"/docs/recordings#rerunning-with-a-result":             "/docs/repair#rerunning-with-a-result",

	"/docs/upgrades#differences-in-older-releases": "/docs/upgrades#upgrading-from-030-or-earlier",
	"/docs/upgrades#features-of-030":               "/docs/upgrades#upgrading-from-030-or-earlier",
	"/docs/upgrades#upgrading-from-010":            "/docs/upgrades#upgrading-from-030-or-earlier",
	"/docs/upgrades#upgrading-from-020-or-earlier": "/docs/upgrades#upgrading-from-030-or-earlier",

	"/docs/functions#rolling-back": "/docs/changing-code#rolling-back",

	"/docs/quickstart/json":         "/docs/first-hour",
	"/docs/first-hour#next":         "/docs/workflow-language",
	"/docs/first-hour#the-worker":   "/docs/first-hour#run-a-worker",
	"/docs/first-hour#the-workflow": "/docs/first-hour#write-a-workflow",

	"/docs/guarantees":                                "/docs/idempotency",
	"/docs/idempotency#how-this-is-tested":            "/docs/internals/sdk-checks#the-ledger-test",
	"/docs/idempotency#limits":                        "/docs/idempotency#mistakes-that-pawl-cannot-detect",
	"/docs/idempotency#rules":                         "/docs/idempotency#guarantees",
	"/docs/idempotency#underlying-rules":              "/docs/idempotency#guarantees",
	"/docs/idempotency#the-three-outcomes":            "/docs/idempotency#guarantees",
	"/docs/idempotency#steps-that-move-money":         "/docs/idempotency#guarantees",
	"/docs/idempotency#deployments":                   "/docs/builds#routing",
	"/docs/idempotency#retrying-parents-and-children": "/docs/repair#parents-and-children",

	"/docs/children#independent-items":         "/docs/batches",
	"/docs/compensation#earlier-rounds":        "/docs/classic#earlier-rounds",
	"/docs/console#parked-and-uncertain-calls": "/docs/repair#in-the-console",
	"/docs/console#repair-plans":               "/docs/repair#in-the-console",
	"/docs/draining":                           "/docs/builds#draining-a-build",
	"/docs/builds#scripts":                     "/docs/builds#draining-in-a-script",
	"/docs/python#branches-and-retries":        "/docs/classic#writing-code-that-can-be-retried",
	"/docs/steps#parking":                      "/docs/classic#parking",

	"/docs/from-temporal#porting-a-patch": "/docs/changing-code#adding-a-step",

	"/docs/reference/repair":                            "/docs/internals/repair-rules",
	"/docs/reference/compensation#forms-of-compensate":  "/docs/internals/repair-rules#forms-of-compensate",
	"/docs/reference/compensation#rerunning-a-function": "/docs/internals/repair-rules#rerunning-a-function",

	"/docs/changing-code#making-larger-changes":     "/docs/reference/functions#function-versions",
	"/docs/forward-only#stalls-and-remedies":        "/docs/reference/functions#stalls-and-remedies",
	"/docs/forward-only#the-clock":                  "/docs/reference/functions#the-system-clock",
	"/docs/idempotency#keys-of-refused-calls":       "/docs/reference/messages#refusals",
	"/docs/idempotency#uncertain-calls":             "/docs/unknown-outcomes#uncertain-calls",
	"/docs/retention#idempotency-keys":              "/docs/retention#execution-keys",
	"/docs/tasks/sub-workflow#idempotency-keys":     "/docs/tasks/sub-workflow#execution-keys",
	"/docs/internals/protocol#protocol-1":           "/docs/internals/classic-protocol#protocol-1",
	"/docs/internals/protocol#replay-after-a-retry": "/docs/internals/classic-protocol#replay-after-a-retry",
	"/docs/repair#entity-methods":                   "/docs/internals/repair-rules#entity-methods",
	"/docs/steps#step-keys":                         "/docs/unknown-outcomes#step-keys",
	"/docs/stuck#unknown-outcomes":                  "/docs/unknown-outcomes",

	// Browsers keep the anchor when they follow a redirect, so the target page needs the anchors of the old page.
	"/docs/recipes": "/docs/from-temporal",
	"/docs/from-temporal#large-or-confidential-payloads": "/docs/payload-encryption",
	"/docs/from-temporal#other-agent-frameworks":         "/docs/agents#other-agent-frameworks",
	"/docs/from-temporal#serverless-platforms":           "/docs/serverless",

	"/docs/#debug-and-repair":           "/docs/#debug",
	"/docs/#payments-and-other-effects": "/docs/idempotency",
	"/docs/#test-and-deploy":            "/docs/#go-live",
}

// movedSections returns a link for each section that has moved from a page. Browsers do not send the anchor, so the
// server cannot redirect them. The style sheet shows only the link that the anchor selects.
func movedSections(address string) template.HTML {
	var b strings.Builder
	for _, from := range slices.Sorted(maps.Keys(redirects)) {
		if anchor, ok := strings.CutPrefix(from, address+"#"); ok {
			fmt.Fprintf(&b, `<p class="moved" id="%s"><a href="%s">This section has moved.</a></p>`, anchor, redirects[from])
		}
	}
	return template.HTML(b.String())
}
