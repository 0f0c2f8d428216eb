package transport

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/transport/internal/gate"
)

var rewrite = flag.Bool("rewrite", false, "write docs/permissions.md from the operation table")

const (
	permissionsPage = "../docs/permissions.md"
	// generatedFrom is the heading from which the page is generated.
	generatedFrom = "\n## Permissions and built-in roles\n"
)

var permissionDescriptions = map[access.Permission]string{
	access.DefinitionRead:   "Read and validate definitions and all other documents; list variables, secret names, queues and workers",
	access.DefinitionWrite:  "Change definitions and all other documents, test them, and start inline definitions. An author can use every secret.",
	access.ExecutionRead:    "Read, search, watch and export executions, tasks, logs and streams",
	access.ExecutionStart:   "Start registered definitions, and wait for their status and output. Patterns match definition names.",
	access.ExecutionSignal:  "Send signals and messages, and finish WAIT, HUMAN and asynchronous tasks",
	access.ExecutionOperate: "Pause, cancel, terminate and repair executions, update any task, pause or run queues and schedules, and open or close circuit breakers",
	access.ExecutionDelete:  "Delete and erase executions, and change retention rules",
	access.EventPublish:     "Publish events. Patterns match event names.",
	access.TaskWork:         "Poll for, read and report on tasks, and register functions. Patterns match queue names.",
	access.SecretWrite:      "Set and delete secrets and variables",
	access.AccessManage:     "Manage accounts, tokens and bindings. A caller with it can give itself any role.",
	access.AuditRead:        "Read the audit log",
	access.ClusterRead:      "Read the full cluster status, activity, metrics and the details of health checks",
	access.ClusterAdmin:     "Manage members, leadership, backups, namespaces, roles, identity providers and the access mode. A caller with it has every permission in every namespace.",
}

func TestPermissionsPageMatchesTheTable(t *testing.T) {
	page, err := os.ReadFile(permissionsPage)
	if err != nil {
		t.Fatal(err)
	}
	introduction, _, _ := strings.Cut(string(page), generatedFrom)
	want := introduction + generatedFrom + permissionRows(t) + operationRows()
	switch {
	case string(page) == want:
	case *rewrite:
		if err := os.WriteFile(permissionsPage, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s is outdated; run go test ./transport -run PermissionsPage -rewrite", permissionsPage)
	}
}

func permissionRows(t *testing.T) string {
	text := "\nThe rest of this page is generated from the server's operation table.\n\n| Permission | Allows | Built-in roles |\n|---|---|---|\n"
	for _, p := range access.Permissions() {
		if permissionDescriptions[p] == "" {
			t.Errorf("%s has no description", p)
		}
		var roles []string
		for _, r := range access.BuiltInRoles() {
			if slices.Contains(r.Permissions, p) {
				roles = append(roles, r.Name)
			}
		}
		text += fmt.Sprintf("| `%s` | %s | %s |\n", p, permissionDescriptions[p], strings.Join(roles, ", "))
	}
	return text
}

func operationRows() string {
	const head = "\n\n| Operation | Scope | Permission | Size limit | Timeout |\n|---|---|---|---|---|\n"
	var rpcs, routes, others []string
	for _, op := range gate.Operations() {
		switch name, isRPC := strings.CutPrefix(op.Name, "/pawl.api.v1."); {
		case isRPC:
			rpcs = append(rpcs, operationRow(name, &op))
		case isRESTRow(name):
			routes = append(routes, operationRow(name, &op))
		default:
			others = append(others, operationRow(name, &op))
		}
	}
	slices.Sort(rpcs)
	byPath := func(a, b string) int {
		return strings.Compare(a[strings.IndexAny(a, "/("):], b[strings.IndexAny(b, "/("):])
	}
	slices.SortStableFunc(routes, byPath)
	slices.SortStableFunc(others, byPath)
	const scopes = "\nAn operation with the scope `namespace` acts in the request's [namespace](namespaces.md), and needs its permission there. " +
		"A `global` operation ignores the selected namespace, and needs its permission in `default`.\n"
	return scopes + "\n## RPCs\n\nThe size limit of a stream applies to each message. A caller may set its own deadline, up to 65 s." + head + strings.Join(rpcs, "") +
		"\n## REST routes\n\n`/health`, `/metrics`, `/api-docs`, `/actuator/…` and `/swagger-ui` are also served without the prefix `/api`." + head + strings.Join(routes, "") +
		"\n## Other paths\n\nOnly `pawl dev` serves `/dev/kill-leader`." + head + strings.Join(others, "")
}

func operationRow(name string, op *gate.Operation) string {
	var names []string
	for _, p := range op.AnyOf {
		names = append(names, "`"+string(p)+"`")
	}
	permission := strings.Join(names, " or ")
	switch {
	case op.Identifies:
		permission = "public; the details need `cluster.read`"
	case op.Public:
		permission = "public"
	case permission == "":
		permission = "any credential"
	case op.Also != "":
		permission += ", and `" + string(op.Also) + "`"
	}
	if op.ManagesAccess {
		permission += ", also in the open mode"
	}
	size, timeout := fmt.Sprint(op.MaxBytes>>20, " MiB"), fmt.Sprint(op.Timeout.Seconds(), " s")
	if op.MaxBytes < 1<<20 {
		size = fmt.Sprint(op.MaxBytes>>10, " KiB")
	}
	if op.Timeout == 0 {
		timeout = "none"
	}
	scope := "global"
	if op.Reach == gate.InNamespace {
		scope = "namespace"
	}
	return fmt.Sprintf("| `%s` | %s | %s | %s | %s |\n", name, scope, permission, size, timeout)
}
