package pawlsql

import (
	"context"
	"database/sql"
	"fmt"
	"time"
)

// pruneBatch limits the rows that one transaction deletes, so that it holds its locks only briefly.
const pruneBatch = 1000

// Prune deletes the keys that are older than olderThan, and returns their number. A call whose key was deleted can
// commit again, so olderThan must exceed the duration of the longest execution plus the retention period.
//
// Each transaction deletes at most 1,000 keys. After an error, Prune returns the number that it has already deleted.
func Prune(ctx context.Context, db *sql.DB, olderThan time.Duration) (int64, error) {
	if olderThan <= 0 {
		return 0, fmt.Errorf("prune pawl_steps: olderThan is %s; it must be positive", olderThan)
	}
	// PostgreSQL parses this literal as a time, and SQLite compares it as text.
	deleted, err := prune(ctx, db, "created < '"+time.Now().Add(-olderThan).UTC().Format(time.DateTime)+"+00'")
	if err != nil {
		return deleted, fmt.Errorf("prune pawl_steps: %w", err)
	}
	return deleted, nil
}

func prune(ctx context.Context, db *sql.DB, isOld string) (int64, error) {
	t, err := findExistingTable(ctx, db)
	if err != nil {
		return 0, err
	}
	if err := t.require("SELECT", "DELETE"); err != nil {
		return 0, err
	}
	query := "SELECT count(*) FROM sqlite_master WHERE tbl_name = $1 AND name = 'pawl_steps_created'"
	if t.postgres {
		query = `SELECT count(*) FROM pg_index JOIN pg_class ON oid = indexrelid
			WHERE indrelid = to_regclass($1) AND relname = 'pawl_steps_created' AND indisvalid`
	}
	var indexes int
	if err := db.QueryRowContext(ctx, query, t.name).Scan(&indexes); err != nil {
		return 0, err
	}
	if indexes == 0 {
		return pruneByKey(ctx, db, t.name, isOld)
	}
	return pruneByAge(ctx, db, t, isOld)
}

// pruneByAge reads only the old rows, through the index pawl_steps_created.
func pruneByAge(ctx context.Context, db *sql.DB, t table, isOld string) (total int64, err error) {
	oldest := fmt.Sprintf("SELECT key FROM %s WHERE %s ORDER BY created LIMIT %d", t.name, isOld, pruneBatch)
	statement := fmt.Sprintf("DELETE FROM %s WHERE key IN (%s)", t.name, oldest)
	if t.postgres { // With IN, PostgreSQL may scan the whole table for a hash join.
		statement = fmt.Sprintf("DELETE FROM %s WHERE key = ANY (ARRAY(%s))", t.name, oldest)
	}
	for {
		deleted, err := rowsAffected(db.ExecContext(ctx, statement))
		if total += deleted; err != nil || deleted == 0 {
			return total, err
		}
	}
}

// pruneByKey reads a table without that index once, in primary key order. pruneByAge would scan it for every batch.
func pruneByKey(ctx context.Context, db *sql.DB, table, isOld string) (total int64, err error) {
	findLast := fmt.Sprintf("SELECT coalesce(max(key), '') FROM (SELECT key FROM %s WHERE key > $1 ORDER BY key LIMIT %d) AS batch", table, pruneBatch)
	statement := fmt.Sprintf("DELETE FROM %s WHERE key > $1 AND key <= $2 AND %s", table, isOld)
	for after, last := "", ""; ; after = last {
		if err := db.QueryRowContext(ctx, findLast, after).Scan(&last); err != nil || last == "" {
			return total, err
		}
		deleted, err := rowsAffected(db.ExecContext(ctx, statement, after, last))
		if total += deleted; err != nil {
			return total, err
		}
	}
}

func rowsAffected(result sql.Result, err error) (int64, error) {
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}
