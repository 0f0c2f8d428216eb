package pawlsql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/internal/stepbug"
	"github.com/pawlhq/pawl/sdk/internal/txcontext"
)

// All SDKs share this table. The result is NULL while the step runs, and empty if a compensation has blocked the key.
const (
	createTable = `CREATE TABLE pawl_steps (key TEXT PRIMARY KEY, result TEXT, created TIMESTAMPTZ NOT NULL DEFAULT CURRENT_TIMESTAMP)`
	createIndex = `CREATE INDEX IF NOT EXISTS pawl_steps_created ON pawl_steps (created)`
	insertKey   = `INSERT INTO %s (key, result) VALUES ($1, $2) ON CONFLICT (key) DO NOTHING`
	// An UPDATE would take predicate locks, which make unrelated serializable steps conflict.
	storeResult = `INSERT INTO %s (key, result) VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET result = excluded.result`
	readResult  = `SELECT result FROM %s WHERE key = $1`
)

var (
	errEnded   = stepbug.Mark(stepbug.Park, pawl.Terminal(errors.New("the step ended its own transaction, so its writes may be incomplete; remove COMMIT and ROLLBACK from the step")))
	errBlocked = stepbug.Mark(stepbug.Park, pawl.Terminal(errors.New("the call cannot commit, because its compensation has already run")))
)

// Install creates the table pawl_steps if it does not exist, and checks that the role has the privileges that steps
// need. If the table is in the search_path, Install runs no DDL. Several processes may call it at the same time.
func Install(ctx context.Context, db *sql.DB) error {
	return retry(ctx, isConflict, func() error {
		t, err := findExistingTable(ctx, db)
		if err != nil {
			return err
		}
		// Even CREATE TABLE IF NOT EXISTS would need the CREATE privilege.
		if t.name != "" && !t.isForeign() {
			return t.require(stepPrivileges...)
		}
		// This error does not matter if another process has created the table.
		createErr := create(ctx, db)
		if t, err = findExistingTable(ctx, db); err != nil {
			return err
		}
		if t.name != "" || createErr == nil {
			return t.require(stepPrivileges...)
		}
		if t.postgres {
			return fmt.Errorf("%w (CREATE TABLE failed: %w)", t.require(), createErr)
		}
		return fmt.Errorf("create pawl_steps: %w", createErr)
	})
}

func create(ctx context.Context, db *sql.DB) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // It fails only if the transaction or the connection has already ended.
	for _, statement := range []string{createTable, createIndex} {
		if _, err := tx.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return tx.Commit()
}

// Committed reports whether the call that this compensation undoes has committed. If it has not, Committed blocks
// its key, so that a late attempt cannot commit. The compensation must be declared with pawl.CompensatedBy, on a
// transactional step of the same database.
//
// Only a transactional step stores its key. Committed therefore returns a terminal error instead of false unless the
// program declares such a step with this compensation, and no other kind of step with it.
//
// Committed uses the transaction's initial role. Do not run other statements on tx concurrently with it.
func Committed(ctx context.Context, tx Tx) (bool, error) {
	attempt, _ := pawl.AttemptOf(ctx)
	if attempt.CompensatedKey == "" {
		return false, stepbug.Mark(stepbug.Retry, pawl.Terminal(errors.New("pawlsql.Committed works only in a compensation that is declared with pawl.CompensatedBy")))
	}
	t := table{name: "pawl_steps"}
	if step, ok := tx.(stepTx); ok {
		t = step.table
	}
	var stored string
	err := t.withInitialRole(ctx, tx, func() (err error) {
		_, stored, err = claim(ctx, tx, t.name, attempt.CompensatedKey, sql.NullString{Valid: true})
		return err
	})
	if err != nil || stored != "" {
		return stored != "", err
	}
	if err := txcontext.CheckCompensation(attempt.Step); err != nil {
		return false, stepbug.Mark(stepbug.Retry, pawl.Terminal(fmt.Errorf("pawlsql.Committed cannot determine the outcome: %w", err)))
	}
	return false, nil
}

// runOnce commits body together with its result, unless the key already exists. In that case it returns the stored result.
func runOnce(ctx context.Context, db DB, key string, body func(Tx) (string, error)) (stored string, err error) {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return "", fmt.Errorf("begin the transaction: %w", err)
	}
	defer func() { _ = tx.Rollback() }() // It fails only if the transaction or the connection has already ended.
	t, err := findTable(ctx, tx)
	if err != nil {
		return "", err
	}
	if err := t.require(stepPrivileges...); err != nil {
		return "", err
	}
	claimed, stored, err := claim(ctx, tx, t.name, key, sql.NullString{})
	if err != nil || stored != "" {
		return stored, err
	}
	if !claimed {
		return "", errBlocked
	}
	// The savepoint disappears if the body runs COMMIT or ROLLBACK.
	if _, err := tx.ExecContext(ctx, "SAVEPOINT pawl_step"); err != nil {
		return "", fmt.Errorf("create a savepoint: %w", err)
	}
	result, err := body(stepTx{tx, t})
	if err != nil {
		return "", err
	}
	if _, err := tx.ExecContext(ctx, "RELEASE SAVEPOINT pawl_step"); err != nil {
		if state := sqlState(err); state == "25P01" || state == "3B001" || strings.Contains(err.Error(), "no such savepoint") {
			return "", errEnded
		}
		return "", fmt.Errorf("release the savepoint: %w", err)
	}
	err = t.withInitialRole(ctx, tx, func() error {
		_, err := tx.ExecContext(ctx, fmt.Sprintf(storeResult, t.name), key, result)
		return err
	})
	if err != nil {
		return "", fmt.Errorf("store the result: %w", err)
	}
	if err := tx.Commit(); err != nil {
		return "", fmt.Errorf("commit: %w", err)
	}
	return "", nil
}

// claim inserts a key, or returns its stored result. It waits while another open transaction holds the key.
func claim(ctx context.Context, tx Tx, table, key string, result sql.NullString) (claimed bool, stored string, err error) {
	inserted, err := tx.ExecContext(ctx, fmt.Sprintf(insertKey, table), key, result)
	if err != nil && isConflict(err) {
		return false, "", fmt.Errorf("insert into pawl_steps (with SQLite, set busy_timeout): %w", err)
	}
	if err != nil {
		return false, "", fmt.Errorf("insert into pawl_steps, which pawlsql.Install creates: %w", err)
	}
	if rows, err := inserted.RowsAffected(); err != nil || rows == 1 {
		return err == nil, "", err
	}
	if err := tx.QueryRowContext(ctx, fmt.Sprintf(readResult, table), key).Scan(&result); err != nil {
		return false, "", fmt.Errorf("read the stored result: %w", err)
	}
	if !result.Valid {
		return false, "", errEnded
	}
	return false, result.String, nil
}

// stepTx is the transaction that a body receives.
// The body may change search_path, so later statements use the qualified name of the table.
type stepTx struct {
	Tx
	table table
}
