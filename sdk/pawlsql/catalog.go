package pawlsql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// describeTable returns one row, also if the table is missing. It needs no privileges, so it cannot abort a transaction.
const describeTable = `SELECT
	coalesce((SELECT relnamespace::regnamespace || '.pawl_steps' FROM pg_class WHERE oid = t), '') AS name,
	concat_ws(' ',
		CASE WHEN NOT has_any_column_privilege(t, 'SELECT') THEN 'SELECT' END,
		CASE WHEN NOT has_any_column_privilege(t, 'INSERT') THEN 'INSERT' END,
		CASE WHEN NOT has_any_column_privilege(t, 'UPDATE') THEN 'UPDATE' END,
		CASE WHEN NOT has_table_privilege(t, 'DELETE') THEN 'DELETE' END) AS denied,
	quote_ident(current_user) AS grantee, current_setting('role') AS role, current_setting('search_path') AS search_path
	FROM to_regclass('pawl_steps') AS t`

var stepPrivileges = []string{"SELECT", "INSERT", "UPDATE"}

// rowQuerier is a database or a transaction.
type rowQuerier interface {
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// table describes pawl_steps as one connection sees it. Only name is set for SQLite.
type table struct {
	name       string // qualified with the schema in PostgreSQL; empty if the table is missing
	postgres   bool
	denied     string // the privileges that grantee lacks, separated by spaces
	grantee    string // the current user, as an SQL identifier
	role       string // the value of the setting "role", which is "none" for the login role
	searchPath string
}

// findTable looks for pawl_steps. For SQLite it assumes that the table exists, because a transaction that has read
// cannot wait for the write lock.
func findTable(ctx context.Context, db rowQuerier) (table, error) {
	// database/sql does not report the dialect. SQLite treats an unknown type as numeric, so this cast returns 0.
	var probe string
	err := db.QueryRowContext(ctx, "SELECT CAST('pg_class' AS regclass)").Scan(&probe)
	t := table{name: "pawl_steps", postgres: probe != "0"}
	if err == nil && t.postgres {
		err = db.QueryRowContext(ctx, describeTable).Scan(&t.name, &t.denied, &t.grantee, &t.role, &t.searchPath)
	}
	if err != nil {
		return table{}, fmt.Errorf("look up pawl_steps: %w", err)
	}
	return t, nil
}

// findExistingTable is findTable for use outside a transaction. It also detects a missing table in SQLite.
func findExistingTable(ctx context.Context, db *sql.DB) (table, error) {
	t, err := findTable(ctx, db)
	if err != nil || t.postgres {
		return t, err
	}
	const query = "SELECT coalesce(max(name), '') FROM sqlite_master WHERE name = 'pawl_steps'"
	if err := db.QueryRowContext(ctx, query).Scan(&t.name); err != nil {
		return table{}, fmt.Errorf("look up pawl_steps: %w", err)
	}
	return t, nil
}

// isForeign reports whether the role has no privileges on the table, which may then belong to another application.
func (t table) isForeign() bool { return t.denied == "SELECT INSERT UPDATE DELETE" }

// require returns an error that states the fix, unless the table exists and the role has these privileges.
func (t table) require(privileges ...string) error {
	if t.name == "" && !t.postgres {
		return errors.New("the table pawl_steps does not exist; call pawlsql.Install")
	}
	if t.name == "" {
		return fmt.Errorf("the table pawl_steps is not in the search_path (%s) of the role %s; "+
			`call pawlsql.Install with a role that can create tables, or run the SQL under "Table and privileges" in the manual; `+
			"if the table exists, add its schema to the search_path and grant USAGE on that schema", t.searchPath, t.grantee)
	}
	denied := slices.DeleteFunc(strings.Fields(t.denied), func(p string) bool { return !slices.Contains(privileges, p) })
	if len(denied) == 0 {
		return nil
	}
	return fmt.Errorf("the role %[1]s lacks privileges on %[2]s; as the table's owner, run: GRANT %[3]s ON %[2]s TO %[1]s",
		t.grantee, t.name, strings.Join(denied, ", "))
}

// withInitialRole calls f under the role that found the table. It then restores the role that the body has set,
// because later statements and deferred triggers must not gain the worker's privileges.
func (t table) withInitialRole(ctx context.Context, tx Tx, f func() error) error {
	if !t.postgres {
		return f()
	}
	var role string
	if err := tx.QueryRowContext(ctx, "SELECT current_setting('role')").Scan(&role); err != nil {
		return fmt.Errorf("read the current role: %w", err)
	}
	if role == t.role {
		return f()
	}
	if err := setLocalRole(ctx, tx, t.role); err != nil {
		return err
	}
	err := f()
	// The role is restored even if ctx is done, because the body may ignore the error and continue.
	if restoreErr := setLocalRole(context.WithoutCancel(ctx), tx, role); err == nil {
		return restoreErr
	}
	return err
}

func setLocalRole(ctx context.Context, tx Tx, role string) error {
	if _, err := tx.ExecContext(ctx, "SELECT set_config('role', $1, true)", role); err != nil {
		return fmt.Errorf("set the role %s: %w", role, err)
	}
	return nil
}
