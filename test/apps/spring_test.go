package apps

import (
	"context"
	"database/sql"
	"flag"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testwait"
	pawl "github.com/pawlhq/pawl/sdk"
)

var javaBinary = flag.String("java", "java", "the java command, version 21 or later")

func TestSpringServiceRunsAStepOnceThroughACrash(t *testing.T) {
	t.Parallel()
	a, db := newSpringApplication(t)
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
	_, err := result(checkout("A", 500))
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

func TestSpringCommandsOfTheManualRunAsPrinted(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/frameworks.md")
	check(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Spring Boot\n")
	_, commands, _ := strings.Cut(section, "```sh\n")
	commands, _, _ = strings.Cut(commands, "```")
	java, err := exec.LookPath(*javaBinary)
	check(t, err)
	a, db := newSpringApplication(t)
	a.environment = append(a.environment, "PATH="+filepath.Dir(installed(t, "pawl"))+":"+filepath.Dir(java)+":"+os.Getenv("PATH"))
	shell := a.start("bash", "-ec", "trap 'kill $(jobs -p)' EXIT\n"+commands)
	select {
	case <-shell.exited:
	case <-time.After(3 * testwait.Timeout): // includes the start of a JVM
		t.Fatal("the commands have not finished")
	}
	shell.mustSucceed()
	if got := count(t, db, "invoices WHERE order_id = 'A1' AND cents = 500"); got != 1 {
		t.Errorf("got %d invoices, want 1", got)
	}
}

func newSpringApplication(t *testing.T) (*application, *sql.DB) {
	db, source := startPostgres(t).newDatabase(t, "postgresql")
	u, err := url.Parse(source)
	check(t, err)
	password, _ := u.User.Password()
	a := newApplication(t, "spring", "SPRING_DATASOURCE_URL=jdbc:postgresql://"+u.Host+u.Path,
		"SPRING_DATASOURCE_USERNAME="+u.User.Username(), "SPRING_DATASOURCE_PASSWORD="+password)
	return a, db
}
