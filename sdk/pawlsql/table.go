package pawlsql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/internal/txcontext"
)

// All SDKs share this table. The result is NULL while the step runs, and empty if a compensation has blocked the key.
const (
	createTable = `CREATE TABLE IF NOT EXISTS pawl_steps (key TEXT PRIMARY KEY, result TEXT, created TIMESTAMPTZ NOT NULL DEFAULT CURRENT_TIMESTAMP)`
	insertKey   = `INSERT INTO %s (key, result) VALUES ($1, $2) ON CONFLICT (key) DO NOTHING`
	// An UPDATE would take predicate locks, which make unrelated serializable steps conflict.
	storeResult = `INSERT INTO %s (key, result) VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET result = excluded.result`
	readResult  = `SELECT result FROM %s WHERE key = $1`
)

var (
	errEnded   = pawl.Terminal(errors.New("the step ended its own transaction, so its writes may be incomplete; remove COMMIT and ROLLBACK from the step"))
	errBlocked = pawl.Terminal(errors.New("the call cannot commit, because its compensation has already run"))
)

// Install creates the table pawl_steps if it does not exist. Several processes may call it at the same time.
func Install(ctx context.Context, db *sql.DB) error {
	// In PostgreSQL, the loser of two concurrent CREATE TABLE IF NOT EXISTS statements gets a duplicate error.
	lostRace := func(err error) bool {
		return isConflict(err) || slices.Contains([]string{"23505", "42P07", "42710"}, sqlState(err))
	}
	return retry(ctx, lostRace, func() error {
		if _, err := db.ExecContext(ctx, createTable); err != nil {
			return fmt.Errorf("create pawl_steps: %w", err)
		}
		return nil
	})
}

// Prune deletes the keys that are older than olderThan, and returns their number. A call whose key was deleted can
// commit again, so olderThan must exceed the duration of the longest execution plus the retention period.
func Prune(ctx context.Context, db *sql.DB, olderThan time.Duration) (int64, error) {
	if olderThan <= 0 {
		return 0, fmt.Errorf("prune pawl_steps: olderThan is %s; it must be positive", olderThan)
	}
	// PostgreSQL parses this literal as a time, and SQLite compares it as text.
	cutoff := time.Now().Add(-olderThan).UTC().Format(time.DateTime)
	result, err := db.ExecContext(ctx, "DELETE FROM pawl_steps WHERE created < '"+cutoff+"+00'")
	if err != nil {
		return 0, fmt.Errorf("prune pawl_steps: %w", err)
	}
	return result.RowsAffected()
}

// Committed reports whether the call that this compensation undoes has committed. If it has not, Committed blocks
// its key, so that a late attempt cannot commit. The compensation must be declared with pawl.CompensatedBy, on a
// transactional step of the same database.
//
// Only a transactional step stores its key. Committed therefore returns a terminal error instead of false unless the
// program declares such a step with this compensation, and no other kind of step with it.
func Committed(ctx context.Context, tx Tx) (bool, error) {
	attempt, _ := pawl.AttemptOf(ctx)
	if attempt.CompensatedKey == "" {
		return false, pawl.Terminal(errors.New("pawlsql.Committed works only in a compensation that is declared with pawl.CompensatedBy"))
	}
	_, stored, err := claim(ctx, tx, attempt.CompensatedKey, sql.NullString{Valid: true})
	if err != nil || stored != "" {
		return stored != "", err
	}
	if err := txcontext.CheckCompensation(attempt.Step); err != nil {
		return false, pawl.Terminal(fmt.Errorf("pawlsql.Committed cannot determine the outcome: %w", err))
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
	claimed, stored, err := claim(ctx, tx, key, sql.NullString{})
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
	table, err := findTable(ctx, tx)
	if err != nil {
		return "", fmt.Errorf("find the schema of pawl_steps: %w", err)
	}
	result, err := body(stepTx{tx, table})
	if err != nil {
		return "", err
	}
	if _, err := tx.ExecContext(ctx, "RELEASE SAVEPOINT pawl_step"); err != nil {
		if state := sqlState(err); state == "25P01" || state == "3B001" || strings.Contains(err.Error(), "no such savepoint") {
			return "", errEnded
		}
		return "", fmt.Errorf("release the savepoint: %w", err)
	}
	if _, err := tx.ExecContext(ctx, fmt.Sprintf(storeResult, table), key, result); err != nil {
		return "", fmt.Errorf("store the result: %w", err)
	}
	if err := tx.Commit(); err != nil {
		return "", fmt.Errorf("commit: %w", err)
	}
	return "", nil
}

// claim inserts a key, or returns its stored result. It waits while another open transaction holds the key.
func claim(ctx context.Context, tx Tx, key string, result sql.NullString) (claimed bool, stored string, err error) {
	table := "pawl_steps"
	if step, ok := tx.(stepTx); ok {
		table = step.table
	}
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
	table string
}

// findTable returns the name of pawl_steps, which includes the schema in PostgreSQL.
func findTable(ctx context.Context, tx Tx) (name string, err error) {
	// database/sql does not report the dialect. SQLite treats an unknown type as numeric, so this cast returns 0.
	if err := tx.QueryRowContext(ctx, "SELECT CAST('pawl_steps' AS regclass)").Scan(&name); err != nil || name == "0" {
		return "pawl_steps", err
	}
	err = tx.QueryRowContext(ctx, "SELECT relnamespace::regnamespace || '.pawl_steps' AS name FROM pg_class WHERE oid = 'pawl_steps'::regclass").Scan(&name)
	return name, err
}
