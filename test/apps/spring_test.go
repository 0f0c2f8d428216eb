package apps

import (
	"context"
	"flag"
	"net/url"
	"strings"
	"syscall"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
	pawl "github.com/pawlhq/pawl/sdk"
)

var javaBinary = flag.String("java", "java", "the java command, version 21 or later")

func TestSpringServiceRunsAStepOnceThroughACrash(t *testing.T) {
	t.Parallel()
	db, source := startPostgres(t).newDatabase(t, "postgresql")
	u, err := url.Parse(source)
	check(t, err)
	password, _ := u.User.Password()
	a := newApplication(t, "spring", "SPRING_DATASOURCE_URL=jdbc:postgresql://"+u.Host+u.Path,
		"SPRING_DATASOURCE_USERNAME="+u.User.Username(), "SPRING_DATASOURCE_PASSWORD="+password)
	a.start(installed(t, "pawl"), "definition", "apply", "create_invoice.json").mustSucceed()
	a.start(installed(t, "python"), "checkout.py")
	startService := func() *process { return a.start(*javaBinary, "-XX:TieredStopAtLevel=1", "-jar", "target/billing.jar") }
	service := startService()
	checkout := func(order string, cents int) (run *pawl.Execution[int]) {
		service.await(func() (err error) { // The function is unknown until its worker has registered it.
			run, err = pawl.RemoteFunction[any, int]("checkout").Start(t.Context(), a.client, map[string]any{"order": order, "cents": cents})
			return err
		})
		return run
	}
	result := func(run *pawl.Execution[int]) (int, error) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*testwait.Timeout) // includes the start of a JVM
		defer cancel()
		return run.Wait(ctx)
	}
	_, err = result(checkout("A", 500))
	check(t, err)
	if _, err := result(checkout("A", 600)); err == nil || !strings.Contains(err.Error(), "another amount") {
		t.Errorf("got %v, want the step's terminal error", err)
	}

	// The lock delays the INSERT until the service is dead, so the step cannot report its effect.
	lock, err := db.Begin()
	check(t, err)
	_, err = lock.Exec("LOCK invoices")
	check(t, err)
	run := checkout("B", 700)
	testwait.Until(t, "the step waits for the lock", func() bool { return count(t, db, "pg_locks WHERE NOT granted") > 0 })
	service.stop(syscall.SIGKILL)
	check(t, lock.Rollback())
	service = startService()
	number, err := result(run)
	check(t, err)
	if all := count(t, db, "invoices"); all != 2 || count(t, db, "invoices WHERE order_id = 'B' AND cents = 700 AND number = $1", number) != 1 {
		t.Errorf("got %d invoices and the number %d, want 2 invoices and the number of order B", all, number)
	}
	service.stop(syscall.SIGTERM)
}
