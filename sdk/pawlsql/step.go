// Package pawlsql provides transactional steps for PostgreSQL and SQLite. The application supplies the driver.
//
// A step commits its writes, its idempotency key and its result in one transaction. A later attempt finds the key
// and returns the stored result. The writes therefore commit at most once, and exactly once if the call completes.
package pawlsql

import (
	"context"
	"crypto/rand"
	"database/sql"
	"fmt"
	"runtime"
	"slices"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/internal/stepbug"
	"github.com/pawlhq/pawl/sdk/internal/txcontext"
)

// DB starts transactions. *sql.DB implements it.
type DB interface {
	BeginTx(ctx context.Context, opts *sql.TxOptions) (*sql.Tx, error)
}

// Tx is the transaction of a step. It has no Commit or Rollback, because the step's outcome decides between them.
type Tx interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	PrepareContext(ctx context.Context, query string) (*sql.Stmt, error)
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// WithIsolation returns a DB whose transactions have the given isolation level instead of the database's default.
func WithIsolation(db DB, level sql.IsolationLevel) DB { return isolated{db, level} }

type isolated struct {
	db    DB
	level sql.IsolationLevel
}

func (i isolated) BeginTx(ctx context.Context, opts *sql.TxOptions) (*sql.Tx, error) {
	if opts == nil {
		opts = &sql.TxOptions{Isolation: i.level}
	}
	return i.db.BeginTx(ctx, opts)
}

// NewStep declares a step that runs f in a transaction of db. Call Install before the step runs.
//
// An error, a panic or a result that cannot be encoded rolls the transaction back. After a serialization failure or a
// deadlock, f runs again up to ten times in the same attempt. It must therefore have no effects outside tx, and must
// not modify its input.
//
// A call from another step fails, because it has no idempotency key of its own. A call outside a worker is not
// deduplicated. NewStep panics if db or f is nil.
func NewStep[In, Out any](db DB, name string, f func(ctx context.Context, tx Tx, in In) (Out, error), opts ...pawl.StepOption) *pawl.Step[In, Out] {
	if isNil(db) || f == nil {
		_, file, line, _ := runtime.Caller(1)
		panic(fmt.Sprintf("pawlsql: %s:%d: step %s needs a database and a body; call sql.Open before NewStep", file, line, name))
	}
	txcontext.DeclareTransactional(name)
	var step *pawl.Step[In, Out]
	step = pawl.NewStep(name, func(ctx context.Context, in In) (out Out, err error) {
		key, err := keyOf(ctx, step.Names())
		if err != nil {
			return out, err
		}
		var stored string
		err = retry(ctx, isConflict, func() (err error) {
			stored, err = runOnce(ctx, db, key, func(tx Tx) (string, error) {
				if out, err = f(txcontext.Mark(ctx), tx, in); err != nil {
					return "", err
				}
				return step.EncodeResult(out)
			})
			return err
		})
		if stored != "" {
			return step.DecodeResult(stored)
		}
		return out, err
	}, opts...)
	return step
}

func isNil(db DB) bool {
	if i, ok := db.(isolated); ok {
		return isNil(i.db)
	}
	return db == nil || db == (*sql.DB)(nil)
}

// keyOf returns the key that deduplicates a call of the step with these names.
func keyOf(ctx context.Context, names []string) (string, error) {
	attempt, _ := pawl.AttemptOf(ctx)
	leased := attempt.Lease != 0
	if txcontext.Active(ctx) || leased && !slices.Contains(names, attempt.Step) {
		return "", stepbug.Mark(stepbug.Retry, pawl.Terminal(fmt.Errorf("the transactional step %s cannot run inside another step; call it from a function", names[0])))
	}
	if !leased {
		return rand.Text(), nil
	}
	return attempt.IdempotencyKey, nil
}
