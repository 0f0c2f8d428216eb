// Command go is the remote-controlled Go worker. Package apps describes its protocol.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"io"
	"log"
	"math"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/pawlsql"
)

type none = struct{}

var book *pawl.Step[none, any]

func main() {
	ctx := context.Background()
	driver, source := "pgx", os.Getenv("DATABASE_URL")
	if path, ok := strings.CutPrefix(source, "sqlite:///"); ok {
		driver, source = "sqlite", path+"?_pragma=busy_timeout(5000)"
	}
	db, err := sql.Open(driver, source)
	check(err)
	check(pawlsql.Install(ctx, db))
	if slices.Contains(os.Args, "install") {
		return
	}

	body := func(ctx context.Context, tx pawlsql.Tx, _ none) (any, error) { return interpret(ctx, tx, "begin") }
	book = pawlsql.NewStep(db, "book", body, pawl.Was("old_book"))
	undo := pawlsql.NewStep(db, "undo", func(ctx context.Context, tx pawlsql.Tx, _ none) (any, error) {
		committed, err := pawlsql.Committed(ctx, tx)
		if err != nil {
			return nil, err
		}
		return interpret(ctx, tx, map[bool]string{true: "committed", false: "not committed"}[committed])
	})
	serializable := pawlsql.NewStep(pawlsql.WithIsolation(db, sql.LevelSerializable), "serializable", body, pawl.CompensatedBy(undo))
	pawl.NewStep("outer", book.Call)
	pawl.NewStep("prune", func(ctx context.Context, _ none) (int64, error) { return pawlsql.Prune(ctx, db, time.Hour) })
	pawl.NewFunction("transfer", func(c *pawl.Context, in none) (any, error) { return book.Call(c, in) })
	pawl.NewFunction("saga", func(c *pawl.Context, in none) (any, error) { return serializable.Call(c, in) })
	check(pawl.Serve(ctx, pawl.WithMiddleware(observe)))
}

func observe(ctx context.Context, next func(context.Context) error) error {
	attempt, _ := pawl.AttemptOf(ctx)
	check(pawl.Checkpoint(ctx, 1))
	report(ctx, "started "+attempt.IdempotencyKey)
	event, err := "returned", next(ctx)
	if err != nil {
		event = "failed " + err.Error()
	}
	if report(ctx, event) == "fail" {
		return pawl.Terminal(errors.New("injected failure"))
	}
	return err
}

func interpret(ctx context.Context, tx pawlsql.Tx, event string) (any, error) {
	for ; ; event = "ok" {
		switch command, argument, _ := strings.Cut(report(ctx, event), " "); command {
		case "sql", "ignore":
			if _, err := tx.ExecContext(ctx, argument); err != nil && command == "sql" {
				return nil, err
			}
		case "return":
			return json.RawMessage(argument), nil
		case "checkpoint":
			return nil, pawl.Checkpoint(ctx, 1)
		case "heartbeat":
			if _, found, _ := pawl.LastCheckpoint[any](ctx); found {
				return nil, errors.New("found a checkpoint")
			}
			check(pawl.Checkpoint(ctx, nil))
		case "committed":
			if committed, err := pawlsql.Committed(ctx, tx); !committed {
				return nil, errors.Join(errors.New("the call has not committed"), err)
			}
		case "invalid":
			return math.NaN(), nil
		case "recurse":
			return book.Call(ctx, none{})
		default:
			return nil, errors.New("injected failure")
		}
	}
}

func report(ctx context.Context, event string) string {
	attempt, _ := pawl.AttemptOf(ctx)
	response, err := http.Post(os.Getenv("SCRIPT_URL")+"/"+attempt.Execution, "text/plain", strings.NewReader(event))
	check(err)
	defer response.Body.Close()
	command, err := io.ReadAll(response.Body)
	check(err)
	return string(command)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
